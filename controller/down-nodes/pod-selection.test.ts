import { describe, expect, test } from "vitest";
import { type EndpointSlice, SLICE_SERVICE_LABEL, type Service } from "../../lib/kube/objects.ts";
import {
  interleaveNamespaces,
  MAX_PODS,
  MAX_PODS_OF_NAMESPACE,
  selectPodsToMarkNotReady,
} from "./pod-selection.ts";
import type { Announcer } from "./workloads.ts";

/** Each endpoint is "pod@node". One that isn't ready ends with "!". */
function slice(key: string, ...endpoints: string[]): EndpointSlice {
  const [namespace = "", name = ""] = key.includes("/") ? key.split("/") : ["default", key];
  return {
    metadata: { namespace, name, labels: { [SLICE_SERVICE_LABEL]: name } },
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

interface Options {
  /** Fields of the spec of the Service "web". */
  readonly spec?: Service["spec"];
  readonly nodesNotUp?: string;
  readonly announcers?: readonly Announcer[];
}

/** Selects the pods of node a from these slices. It adds a Service for each slice. */
function select(
  slices: EndpointSlice[],
  options: Options = {},
): ReturnType<typeof selectPodsToMarkNotReady> {
  const { spec = {}, nodesNotUp = "a", announcers = [] } = options;
  const services = slices.map(({ metadata }) => ({
    metadata,
    spec: metadata.name === "web" ? spec : {},
  }));
  return selectPodsToMarkNotReady("a", {
    services,
    slices,
    nodesNotUp: new Set(nodesNotUp),
    announcers,
  });
}

function markedNotReady(slices: EndpointSlice[], options?: Options): string[] {
  const ready = select(slices, options).allowed.filter(({ isReady }) => isReady);
  return interleaveNamespaces(ready).map(({ name }) => name);
}

describe("the pods to mark as not ready when node a is down", () => {
  test("are its endpoints, in the namespace of the slice", () => {
    expect(select([slice("web", "2@a!", "1@a", "3@b")]).allowed).toEqual([
      { namespace: "default", name: "1", uid: "uid-1", node: "a", isReady: true },
      { namespace: "default", name: "2", uid: "uid-2", node: "a", isReady: false },
    ]);
  });

  test.each<[string, Service["spec"]]>([
    ["is headless", { clusterIP: "None" }],
    ["ignores readiness", { publishNotReadyAddresses: true }],
  ])("exclude those whose only Service %s", (_, spec) => {
    const web = slice("web", "1@a", "2@a", "3@b");
    expect(markedNotReady([web, slice("other", "2@a", "3@b")], { spec })).toEqual(["2"]);
    expect(select([web], { spec }).exempt).toHaveLength(2);
  });

  const udp = (...ports: number[]): Service["spec"] => ({
    ports: ports.map((port) => ({ port, protocol: "UDP" })),
  });

  test.each<[string, Service["spec"], string[]]>([
    ["session affinity", { sessionAffinity: "ClientIP" }, []],
    ["a UDP port", udp(53, 51_820), []],
    ["only the UDP ports of DNS and QUIC", udp(53, 443), ["1"]],
    ["no cluster IP, and no host names", { clusterIP: "None" }, ["1"]],
  ])("if one of their Services has %s", (_, spec, expected) => {
    // Only the Service's port counts, and not the target port of its pods.
    const ports = [{ name: "dns", port: 5353, protocol: "UDP" }];
    const web = { ...slice("web", "1@a", "2@b"), ports };
    expect(markedNotReady([slice("other", "1@a", "2@b"), web], { spec })).toEqual(expected);
  });

  test("exclude those with a host name in a headless Service", () => {
    const web = slice("web", "2@b", "1@a");
    Object.assign(web.endpoints?.[1] ?? {}, { hostname: "db-0" });
    const slices = [web, slice("read", "1@a", "2@b")];
    expect(select(slices, { spec: { clusterIP: "None" } })).toMatchObject({
      allowed: [],
      stateful: ["default/web"],
    });
  });

  test("exclude those of a Service with internalTrafficPolicy: Local", () => {
    const slices = [slice("web", "1@a", "2@b"), slice("other", "1@a", "2@b")];
    const spec = { internalTrafficPolicy: "Local", externalTrafficPolicy: "Local" } as const;
    const announcers = [{ service: "default/web", node: "b", protocol: "layer2" }] as const;
    expect(select(slices, { spec, announcers })).toMatchObject({
      allowed: [],
      withoutReadyPodElsewhere: ["default/web"],
    });
  });

  test.each([
    ["the VIP has moved to the other pod's node", { layer2: "b" }, ["1"]],
    ["the other pod's node announces it over BGP", { bgp: "ab" }, []],
    ["the VIP has moved, and also has BGP routes", { layer2: "b", bgp: "ab" }, []],
    ["the VIP hasn't moved", { layer2: "a" }, []],
    ["only routers reach the other pod's node", { layer2: "a", bgp: "b" }, []],
    ["routers don't reach the other pod's node", { layer2: "b", bgp: "a" }, []],
    ["a node without a ready pod announces it", { layer2: "c" }, []],
    ["Herald doesn't announce it", {}, []],
  ])("with externalTrafficPolicy: Local, if %s", (_, nodes, expected) => {
    const announcers = Object.entries(nodes).flatMap(([protocol, names]) =>
      Array.from(names, (node) => ({ service: "default/web", node, protocol }) as Announcer),
    );
    announcers.push({ service: "default/other", node: "b", protocol: "bgp" });
    const spec = { externalTrafficPolicy: "Local" } as const;
    expect(markedNotReady([slice("web", "1@a", "2@b", "3@c!")], { spec, announcers })).toEqual(
      expected,
    );
  });

  test("exclude those that a Local Service with BGP shares with another Service", () => {
    const slices = [slice("web", "1@a", "3@b"), slice("other", "1@a", "2@a", "3@b")];
    const announcers = [{ service: "default/web", node: "b", protocol: "bgp" }] as const;
    const spec = { externalTrafficPolicy: "Local" } as const;
    expect(markedNotReady(slices, { spec, announcers })).toEqual(["2"]);
  });

  test("never leave the Service without a ready endpoint", () => {
    expect(markedNotReady([slice("web", "1@a", "2@a", "3@b!")])).toEqual([]);
    expect(markedNotReady([slice("web", "1@a", "2@b")], { nodesNotUp: "ab" })).toEqual([]);
    expect(markedNotReady([slice("web", "1@a"), slice("web", "2@b")])).toEqual(["1"]);
  });

  test("never leave another Service without a ready endpoint", () => {
    expect(markedNotReady([slice("web", "1@a", "2@a", "3@b"), slice("primary", "1@a")])).toEqual([
      "2",
    ]);
  });

  test("never leave a headless Service without a DNS record", () => {
    const slices = [slice("web", "1@a"), slice("other", "1@a", "2@b")];
    expect(markedNotReady(slices, { spec: { clusterIP: "None" } })).toEqual([]);
  });

  test("never leave an IP family without a ready endpoint", () => {
    const ipv6: EndpointSlice = { ...slice("web", "1@a"), addressType: "IPv6" };
    expect(markedNotReady([slice("web", "1@a", "2@b"), ipv6])).toEqual([]);
  });

  test("never leave a port without a ready endpoint", () => {
    const tcp = { ...slice("web", "1@a", "2@b"), ports: [{ name: "tcp", port: 53 }] };
    const udp = { ...slice("web", "3@a"), ports: [{ name: "udp", port: 53 }] };
    expect(markedNotReady([tcp, udp])).toEqual(["1"]);
    const otherNumber = { ...slice("web", "4@b"), ports: [{ name: "udp", port: 5353 }] };
    expect(markedNotReady([tcp, udp, otherNumber])).toEqual(["1", "3"]);
  });

  test("never leave a port without a ready endpoint in one IP family", () => {
    const on = (addressType: "IPv4" | "IPv6", name: string, endpoint: string): EndpointSlice => ({
      ...slice("web", endpoint),
      addressType,
      ports: [{ name, port: 53 }],
    });
    const slices = [on("IPv6", "udp", "1@a"), on("IPv6", "tcp", "2@b"), on("IPv4", "udp", "3@b")];
    expect(markedNotReady(slices)).toEqual([]);
  });

  test("exclude those in a later slice of a Service that binds its clients", () => {
    const slices = [slice("web", "2@b"), slice("web", "1@a"), slice("other", "1@a", "2@b")];
    expect(markedNotReady(slices, { spec: { sessionAffinity: "ClientIP" } })).toEqual([]);
  });

  test.each([
    { kind: "Node", name: "1", uid: "1" },
    { kind: "Pod", name: "1" },
    { kind: "Pod", uid: "1" },
  ])("exclude an endpoint that refers to %j", (targetRef) => {
    const web = slice("web", "1@a", "2@b");
    Object.assign(web.endpoints?.[0] ?? {}, { targetRef });
    expect(markedNotReady([web])).toEqual([]);
  });

  test("are limited, however many namespaces forge endpoints", () => {
    const slices = Array.from({ length: MAX_PODS + 1 }, (_, index) =>
      slice(`tenant${index}/web`, "1@a", "2@b"),
    );
    expect(markedNotReady(slices)).toHaveLength(MAX_PODS);
  });

  test("can't be protected or displaced by another namespace", () => {
    const forged = Array.from({ length: 2 * MAX_PODS }, (_, index) => `x${index}@a`);
    const slices = [
      slice("tenant/web", "y@b", ...forged),
      slice("tenant/primary", "1@a"),
      slice("web", "1@a", "2@b"),
    ];
    const names = markedNotReady(slices);
    expect(names).toHaveLength(MAX_PODS_OF_NAMESPACE + 1);
    expect(names[1]).toBe("1");
  });
});
