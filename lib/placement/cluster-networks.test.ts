import { expect, test } from "vitest";
import { clusterNetworkOf } from "./cluster-networks.ts";

const metadata = { name: "a" };
const NETWORKS = {
  nodes: [{ metadata }, { metadata, spec: { podCIDRs: ["x", "10.244.1.0/24"] } }],
  serviceCidrs: [
    { metadata, spec: { cidrs: ["10.95.0.0/16"] } },
    { metadata, spec: { cidrs: ["fd00::/112", "10.96.0.0/16"] } },
  ],
};

test.each([
  ["10.244.1.255-10.244.2.9", /10\.244\.1\.0\/24.* pods/],
  ["10.96.5.0/24", /10\.96\.0\.0\/16.* cluster IPs/],
  ["10.244.2.0/24", /^$/],
])("the warning about a pool with %s matches %s", (range, expected) => {
  const pool = { metadata, spec: { addresses: ["192.0.2.0/24", range] } };
  expect(clusterNetworkOf(pool, NETWORKS)?.message ?? "").toMatch(expected);
});
