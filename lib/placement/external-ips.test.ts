import { expect, test } from "vitest";
import type { Service } from "../kube/objects.ts";
import { externalIpUsers } from "./external-ips.ts";

function service(name: string, spec: Service["spec"]): Service {
  return {
    metadata: { namespace: "shop", name },
    spec: { externalIPs: ["x", "FD00::1"], ...spec },
  };
}

test("an external IP is in use by each Service that kube-proxy forwards", () => {
  const users = externalIpUsers(
    [
      service("web", { ports: [{ port: 80 }, { port: 443 }] }),
      service("dns", { ports: [{ port: 53, protocol: "UDP" }] }),
      service("headless", { clusterIP: "None" }),
      service("alias", { type: "ExternalName" }),
    ],
    undefined,
  );
  expect(Object.fromEntries(users)).toMatchObject({
    "fd00::1": [
      { service: "shop/web", ports: ["80/TCP", "443/TCP"] },
      { service: "shop/dns", ports: ["53/UDP"] },
    ],
  });
});
