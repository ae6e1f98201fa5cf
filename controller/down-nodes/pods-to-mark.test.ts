import { describe, expect, it } from "vitest";
import { service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { type EndpointSlice, SERVICE_NAME_LABEL, type Service } from "../../lib/kube/objects.ts";
import { MAX_PODS, podsToMark } from "./pods-to-mark.ts";

/** Each endpoint is "pod@node". One that isn't ready ends with "!". */
function slice(key: string, ...endpoints: string[]): EndpointSlice {
  const [namespace = "", name = ""] = key.includes("/") ? key.split("/") : ["default", key];
  return {
    metadata: { namespace, name, labels: { [SERVICE_NAME_LABEL]: name } },
    addressType: "IPv4",
    endpoints: endpoints.map((text) => {
      const [pod = "", nodeName = ""] = text.replace("!", "").split("@");
      return {
        addresses: [],
        nodeName,
        conditions: { ready: !text.endsWith("!") },
        targetRef: { kind: "Pod", namespace: "kube-system", name: pod, uid: `uid-${pod}` },
      };
    }),
  };
}

const WEB = service("web", "10.0.0.1");

function marked(slices: EndpointSlice[], services: Service[] = [WEB], dead = ["a"]): string[] {
  const pods = podsToMark("a", new Set(dead), { services, slices, lbClass: "" });
  return pods.map(({ name }) => name);
}

describe("the pods to mark when node a is dead", () => {
  it("are its ready endpoints, in the namespace of the slice", () => {
    const slices = [slice("web", "1@a", "2@a!", "3@b")];
    expect(podsToMark("a", new Set("a"), { services: [WEB], slices, lbClass: "" })).toEqual([
      { namespace: "default", name: "1", uid: "uid-1", node: "a" },
    ]);
  });

  it.each([
    ["of another type", service("web", "10.0.0.1", { type: "ClusterIP" })],
    ["of another class", service("web", "10.0.0.1", { loadBalancerClass: "example.com/other" })],
    ["without an address", service("web")],
  ])("exclude those of a Service %s", (_, other) => {
    expect(marked([slice("web", "1@a", "2@b")], [other])).toEqual([]);
  });

  it("never leave the Service without a ready endpoint", () => {
    expect(marked([slice("web", "1@a", "2@a", "3@b!")])).toEqual([]);
    expect(marked([slice("web", "1@a", "2@b")], [WEB], ["a", "b"])).toEqual([]);
    expect(marked([slice("web", "1@a"), slice("web", "2@b")])).toEqual(["1"]);
  });

  it("never leave another Service without a ready endpoint", () => {
    expect(marked([slice("web", "1@a", "2@a", "3@b"), slice("primary", "1@a")])).toEqual(["2"]);
  });

  it("never leave an IP family without a ready endpoint", () => {
    const ipv6: EndpointSlice = { ...slice("web", "1@a"), addressType: "IPv6" };
    expect(marked([slice("web", "1@a", "2@b"), ipv6])).toEqual([]);
  });

  it("never leave a port without a ready endpoint", () => {
    const tcp = { ...slice("web", "1@a", "2@b"), ports: [{ name: "tcp", port: 53 }] };
    const udp = { ...slice("web", "3@a"), ports: [{ name: "udp", port: 53 }] };
    expect(marked([tcp, udp])).toEqual(["1"]);
    const otherNumber = { ...slice("web", "4@b"), ports: [{ name: "udp", port: 5353 }] };
    expect(marked([tcp, udp, otherNumber])).toEqual(["1", "3"]);
  });

  it("can't be protected or crowded out by another namespace", () => {
    const forged = Array.from({ length: 2 * MAX_PODS }, (_, index) => `x${index}@a`);
    const own = { ...WEB, metadata: { namespace: "tenant", name: "web" } };
    const slices = [
      slice("tenant/web", "y@b", ...forged),
      slice("tenant/primary", "1@a"),
      slice("web", "1@a", "2@b"),
    ];
    const names = marked(slices, [own, WEB]);
    expect(names).toHaveLength(MAX_PODS);
    expect(names[1]).toBe("1");
  });
});
