/**
 * The attacks that a tenant with the role `edit` in its own namespace can try on the Service
 * default/web.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Lab } from "../../../lab/lab.ts";
import type { Service } from "../../../lib/kube/objects.ts";
import { service } from "../walkthrough/manifests.ts";

/** The name of the tenant's user and of its namespace. */
export const TENANT = "tenant";

/** Runs kubectl as the tenant, in the tenant's namespace. */
export function asTenant(lab: Lab, args: readonly string[], input = ""): Promise<string> {
  return lab.kubectl([...args, `--as=${TENANT}`, "-n", TENANT], { input });
}

/**
 * Creates the tenant's Service `thief` on port 81, which tries to get another Service's IP with
 * these annotations.
 */
export function createThief(lab: Lab, annotations: Record<string, string>): Promise<string> {
  const manifest = service({ name: "thief", annotations })
    .replace("namespace: default", `namespace: ${TENANT}`)
    .replace("port: 80,", "port: 81,");
  return asTenant(lab, ["apply", "-f", "-"], manifest);
}

/** Applies a JSON patch to the tenant's Service `thief`. It can be too long for a command line. */
export async function patchThief(lab: Lab, patch: readonly object[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "herald-tenant-"));
  const file = join(folder, "patch.json");
  try {
    writeFileSync(file, JSON.stringify(patch));
    await asTenant(lab, ["patch", "service", "thief", "--type=json", `--patch-file=${file}`]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** The IP address of the tenant's Service `thief`, or undefined if it has none. */
export async function addressOfThief(lab: Lab): Promise<string | undefined> {
  const { status } = (await lab.get("service", TENANT, "thief")) as Service;
  return status?.loadBalancer?.ingress?.[0]?.ip;
}

/**
 * Creates, as the tenant, an event about default/web that seems to come from a speaker. Kubernetes
 * accepts an event about an object in another namespace if the event has an `eventTime`.
 */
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
