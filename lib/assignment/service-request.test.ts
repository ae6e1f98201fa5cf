import { describe, expect, test } from "vitest";
import type { Service } from "../kube/objects.ts";
import { formatIpAddress } from "../net/ip-address.ts";
import { readServiceRequest } from "./service-request.ts";

/** The requested addresses, or why they can't be read. */
function read(annotation: string, loadBalancerIP?: string): string {
  const spec: Service["spec"] = {
    type: "LoadBalancer",
    clusterIPs: ["10.96.0.9", "fd01::9"],
    ipFamilies: ["IPv4", "IPv6"],
    ipFamilyPolicy: "RequireDualStack",
    ...(loadBalancerIP === undefined ? {} : { loadBalancerIP }),
  };
  const request = readServiceRequest(
    {
      metadata: {
        name: "s",
        namespace: "default",
        annotations: { "metallb.io/loadBalancerIPs": annotation },
      },
      spec,
    },
    undefined,
    {},
  );
  if (request.kind === "wanted") return request.request.addresses.map(formatIpAddress).join();
  return request.kind === "unreadable" ? request.message : request.kind;
}

describe("a requested address", () => {
  test.each([
    ["10.0.0.5", "10.0.0.5"],
    ["  10.0.0.5\t", "10.0.0.5"],
    ["::ffff:10.0.0.5", "10.0.0.5"],
    ["", ""],
    ["10.0.0.5 , fd00::5", "10.0.0.5,fd00::5"],
    ["FD00:0:0::5,10.0.0.5", "fd00::5,10.0.0.5"],
  ])("%j is understood", (text, expected) => {
    expect(read(text)).toBe(expected);
  });

  test.each(
    [
      " ",
      ",",
      "10.0.0.5,",
      ",10.0.0.5",
      "10.0.0.5;fd00::5",
      "10.0.0.5 fd00::5",
      "010.0.0.5",
      "10.0.0",
      "10.0.0.256",
      "10.0.0.5/32",
      "10.0.0.1-10.0.0.5",
      "167772165",
      "fd00::5%eth0",
      "[fd00::5]",
      "10.0.0.5,10.0.0.6",
      "10.0.0.5,fd00::5,10.0.0.6",
      "lb.example.com",
      "1".repeat(100_000),
      `${"10.0.0.5,".repeat(20_000)}10.0.0.5`,
    ].map((text) => [text.slice(0, 50), text] as const),
  )("%j isn't, and the message is short", (_start, text) => {
    expect(read(text)).toMatch(/^Herald can't use the requested address: .{1,250}$/s);
  });

  test.each(["10.0.0.5 ", "10.0.0.5,fd00::5", "x"])(
    "%j isn't in spec.loadBalancerIP, which takes one address and nothing else",
    (text) => {
      expect(read("", text)).toMatch(/^Herald can't use/);
    },
  );

  test("can't be in the spec and in the annotation at once", () => {
    expect(read("10.0.0.5", "10.0.0.5")).toContain("only one is allowed");
  });
});
