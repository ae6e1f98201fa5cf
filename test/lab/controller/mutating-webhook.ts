import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { nsenterArgv } from "../../../lab/cluster/processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { NODE } from "../../../lab/programs.ts";
import { issueCertificate } from "../../../lib/server/certificates.ts";

const PORT = "8443";

/**
 * Starts a webhook that changes the metadata in each write of a Service's status. It's in force
 * until the test ends, or calls the result.
 */
export async function startMutatingWebhook(lab: Lab): Promise<() => Promise<void>> {
  const { certificatePem, privateKeyPem } = await issueCertificate({ names: ["127.0.0.1"] });
  const program = join(import.meta.dirname, "mutating-webhook-program.ts");
  const argv = [NODE, program, PORT, certificatePem, privateKeyPem];
  const server = spawn("nsenter", nsenterArgv(lab.namespace("control"), argv), { stdio: "ignore" });
  const input = `
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: { name: mutator }
webhooks:
  - name: mutator.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: { url: "https://127.0.0.1:${PORT}", caBundle: ${btoa(certificatePem)} }
    rules:
      - { apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [services/status] }
`;
  const stop = async (): Promise<void> => {
    server.kill();
    await lab.kubectl(["delete", "--ignore-not-found", "-f", "-"], { input });
  };
  onTestFinished(stop);
  await lab.apply(input);
  const trial = "patch service kubernetes --subresource=status --patch={} --dry-run=server -o json";
  await eventually(async () => assert.match(await lab.kubectl(trial.split(" ")), /mutated/), {
    ...WITHIN,
    what: "the webhook is in force",
  });
  return stop;
}
