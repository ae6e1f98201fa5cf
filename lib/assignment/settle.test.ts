import { expect, test } from "vitest";
import { parseConfig } from "../config/parse-config.ts";
import type { Service } from "../kube/objects.ts";
import { type AssignmentInput, settle } from "./settle.ts";

function cluster(services: readonly Service[], range?: string): AssignmentInput {
  const pools = range ? [{ metadata: { name: "lan" }, spec: { addresses: [range] } }] : [];
  const { config } = parseConfig({ pools, l2Advertisements: [] });
  return { pools: config.pools, services, namespaces: [], nodes: [], speakerStatuses: [] };
}

function afterChange(services: readonly Service[], from?: string, to?: string): Service[] {
  const options = {
    lbClass: undefined,
    at: "2026-01-01T00:00:00Z",
    changed: cluster(services, to),
  };
  return [...settle(cluster(services, from), options).services.values()].map(
    ({ object }) => object,
  );
}

test("a pool of thousands that returns one address short leaves only its owner waiting", () => {
  const services = Array.from({ length: 5120 }, (_, index): Service => {
    const ingress = [{ ip: `10.1.${index >> 8}.${index & 255}` }];
    return {
      metadata: { namespace: "default", name: `s${String(index).padStart(4, "0")}` },
      spec: { type: "LoadBalancer", clusterIPs: ["10.96.0.1"] },
      status: { loadBalancer: { ingress } },
    };
  });
  const ipsOf = (all: readonly Service[]): unknown[] =>
    all.map(({ status }) => status?.loadBalancer?.ingress?.[0]?.ip);
  const pending = afterChange(services, "10.1.0.0/19");
  const returned = afterChange(pending, undefined, "10.1.0.1-10.1.19.255");
  expect(ipsOf(returned)).toEqual([undefined, ...ipsOf(services).slice(1)]);
});
