/** What a tenant with the role `edit` in one namespace can do to default/web. */

import type { Lab } from "../../../lab/lab.ts";
import type { Service } from "../../../lib/kube/objects.ts";
import { service } from "../walkthrough/manifests.ts";

export const TENANT = "tenant";

export function asTenant(lab: Lab, args: readonly string[], input = ""): Promise<string> {
  return lab.kubectl([...args, `--as=${TENANT}`, "-n", TENANT], { input });
}

export function createThief(lab: Lab, annotations: Record<string, string>): Promise<string> {
  const manifest = service({ name: "thief", annotations })
    .replace("namespace: default", `namespace: ${TENANT}`)
    .replace("port: 80,", "port: 81,");
  return asTenant(lab, ["apply", "-f", "-"], manifest);
}

export async function addressOfThief(lab: Lab): Promise<string | undefined> {
  const { status } = (await lab.get("service", TENANT, "thief")) as Service;
  return status?.loadBalancer?.ingress?.[0]?.ip;
}

/** Kubernetes accepts an event about another namespace if it has an `eventTime`. */
export function forgeEvent(lab: Lab, reason: string, message: string): Promise<string> {
  const event = {
    apiVersion: "v1",
    kind: "Event",
    metadata: { generateName: "forged-" },
    involvedObject: { kind: "Service", namespace: "default", name: "web" },
    type: "Warning",
    reason,
    message,
    eventTime: new Date().toISOString().replace("Z", "000Z"),
    source: { component: "metallb-speaker" },
    reportingComponent: "metallb-speaker",
    reportingInstance: "node1",
    action: "Announce",
  };
  return asTenant(lab, ["create", "-f", "-"], JSON.stringify(event));
}
