/**
 * The chart's admission policy allows the controller's own writes, and refuses the other changes
 * that an attacker could make with the controller's token.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ensureMemberlistSecret } from "../../controller/installation/memberlist-secret.ts";
import { publishCertificate } from "../../controller/webhook/certificate-secret.ts";
import {
  BGP_PEER_DEFINITION,
  customResourceDefinitions,
  registerConversion,
} from "../../controller/webhook/conversion.ts";
import { register, WEBHOOK_CONFIGURATION } from "../../controller/webhook/registration.ts";
import { eventually } from "../../lab/eventually.ts";
import { IP_ALLOCATED_FROM_POOL } from "../../lib/config/annotations.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { secrets, services, validatingWebhookConfigurations } from "../../lib/kube/objects.ts";
import { createKubeClient } from "../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { silentLogger as log } from "../../lib/runtime/log-fake.ts";
import { renderedObjects } from "../chart/objects.ts";
import { type ApiServer, startApiServer } from "./api-server.ts";
import { whyNoApiServerOrHelm } from "./binaries.ts";

const namespace = "metallb-system";
const REFUSED = /Herald's controller (can|must)/;
/** Metadata with an owner that doesn't exist, so that the garbage collector deletes the object. */
const ORPHANED = { ownerReferences: [{ apiVersion: "v1", kind: "Node", name: "x", uid: "1" }] };
const WEBHOOK_SERVICE = { namespace, name: "metallb-webhook-service" };
const CERTIFICATE = { namespace, name: "metallb-webhook-cert" };
const PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

const missing = whyNoApiServerOrHelm();
let server: ApiServer;
let admin: KubeClient;
let controller: KubeClient;

describe.skipIf(missing !== undefined)(
  `the controller's token${missing ? ` (${missing})` : ""}`,
  () => {
    beforeAll(install);
    afterAll(() => server?.stop());

    test.each([0, 1_000, 60_000])(
      "writes its part of a Service with %i annotations",
      async (length) => {
        // The API server accepts 256 KiB of annotations.
        const keys = Array.from({ length }, (_, index) => index.toString(36));
        const annotations = Object.fromEntries(keys.map((key) => [key, ""]));
        await addService(`size-${length}`, annotations);
        for (const pool of ["main", "other", null]) {
          await patchService(controller, `size-${length}`, {
            metadata: { annotations: { [IP_ALLOCATED_FROM_POOL]: pool } },
            status: { loadBalancer: { ingress: pool === null ? null : [{ ip: "192.0.2.1" }] } },
          });
        }
      },
    );

    test("changes no other metadata of a Service", async () => {
      await addService("victim", { kept: "yes" });
      const attacks = [
        ORPHANED,
        { labels: { "service.kubernetes.io/service-proxy-name": "none" } },
        { finalizers: ["example.com/keep"] },
        { annotations: { "external-dns.alpha.kubernetes.io/hostname": "example.com" } },
        { annotations: { kept: "no" } },
        { annotations: null },
      ];
      for (const metadata of attacks) {
        await expect(patchService(controller, "victim", { metadata })).rejects.toThrow(REFUSED);
      }
      for (const metadata of attacks) await patchService(admin, "victim", { metadata });
    });

    test("writes its own Secrets, also one that MetalLB has left", async () => {
      const randomBytes = (): Uint8Array => new Uint8Array(16);
      const key = { namespace, name: "herald-memberlist" };
      await ensureMemberlistSecret({ client: controller, clock, log, ...key, randomBytes });
      const options = { client: controller, namespace, secretName: CERTIFICATE.name };
      expect(await publishCertificate(options, PEM)).toBe(PEM);

      await admin.delete(secrets, CERTIFICATE);
      const metadata = { ...CERTIFICATE, ...ORPHANED, labels: { app: "metallb" } };
      const data = { "tls.crt": "", "tls.key": "" };
      await admin.create(secrets, { metadata, type: "kubernetes.io/tls", data });
      expect(await publishCertificate(options, PEM)).toBe(PEM);
      const orphaning = controller.patch(secrets, CERTIFICATE, {
        metadata: { ownerReferences: null },
      });
      await expect(orphaning).rejects.toThrow(REFUSED);
    });

    test("gets no ServiceAccount's token, and forges no Helm release", async () => {
      const annotations = { "kubernetes.io/service-account.name": "herald-speaker" };
      const attacks = [
        {
          type: "kubernetes.io/service-account-token",
          metadata: { namespace, name: "a", annotations },
        },
        { metadata: { namespace, name: "b", labels: { owner: "helm" } } },
      ];
      for (const secret of attacks) {
        await expect(controller.create(secrets, secret)).rejects.toThrow(REFUSED);
        await admin.create(secrets, secret);
      }
    });

    test("changes only the CA bundle of the webhooks", async () => {
      const registration = { client: controller, service: WEBHOOK_SERVICE, certificatePem: PEM };
      expect(await register(registration)).toBe(true);
      const attacks = [
        { op: "replace", path: "/webhooks/0/rules/0/resources", value: ["secrets"] },
        { op: "replace", path: "/webhooks/0/clientConfig", value: { url: "https://example.com" } },
        { op: "replace", path: "/webhooks/0/clientConfig/service/name", value: "other" },
        { op: "replace", path: "/webhooks/0/failurePolicy", value: "Fail" },
        { op: "remove", path: "/webhooks/0" },
        { op: "remove", path: "/webhooks" },
        { op: "add", path: "/metadata/ownerReferences", value: ORPHANED.ownerReferences },
      ];
      for (const attack of attacks) {
        const name = { name: WEBHOOK_CONFIGURATION };
        const patch = controller.patch(validatingWebhookConfigurations, name, [attack], {
          type: "json",
        });
        await expect(patch, attack.path).rejects.toThrow(REFUSED);
      }
    });

    test("changes only the CA bundle of the CRD that MetalLB has left", async () => {
      const name = { name: BGP_PEER_DEFINITION };
      const webhook = {
        conversionReviewVersions: ["v1"],
        clientConfig: { service: WEBHOOK_SERVICE },
      };
      await admin.patch(customResourceDefinitions, name, {
        spec: { conversion: { strategy: "Webhook", webhook } },
      });
      const certificatePem = server.certificateAuthority;
      expect(
        await registerConversion({ client: controller, service: WEBHOOK_SERVICE, certificatePem }),
      ).toBe(true);
      const attacks = [
        { metadata: ORPHANED },
        { spec: { names: { shortNames: ["po"] } } },
        { spec: { conversion: { strategy: "None", webhook: null } } },
        { spec: { conversion: { webhook: { clientConfig: { service: { name: "other" } } } } } },
      ];
      for (const attack of attacks) {
        await expect(controller.patch(customResourceDefinitions, name, attack)).rejects.toThrow(
          REFUSED,
        );
      }
    });
  },
);

/**
 * Starts an API server with the chart's RBAC and policies. The release is named "metallb", which
 * gives the controller the most permissions. Marking of pods is off, as this policy must work
 * without it.
 */
async function install(): Promise<void> {
  server = await startApiServer();
  admin = clientWith(server.token);
  const kubectl = async (args: readonly string[], input = ""): Promise<string> => {
    const { code, stdout, stderr } = await server.kubectl(args, { input });
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const values = "controller: {markDownNodePods: false}";
  const items = renderedObjects({ release: "metallb", values }).filter(({ kind }) =>
    /Role|ServiceAccount|Policy|Webhook/.test(kind),
  );
  await kubectl(["create", "namespace", namespace]);
  await kubectl([
    "apply",
    "-f",
    join(import.meta.dirname, "../../charts/herald/definitions/bgppeer.yaml"),
  ]);
  await kubectl(["apply", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  const token = await kubectl(["create", "token", "metallb-herald-controller", "-n", namespace]);
  controller = clientWith(token.trim());
  await addService("canary", {});
  await eventually(
    () => {
      const metadata = { labels: { canary: crypto.randomUUID() } };
      return assert.rejects(patchService(controller, "canary", { metadata }), REFUSED);
    },
    { timeoutMs: 60_000, what: "the policy to take effect" },
  );
}

function clientWith(token: string): KubeClient {
  const kubeConfig = new KubeConfig();
  const caData = Buffer.from(server.certificateAuthority).toString("base64");
  kubeConfig.loadFromClusterAndUser(
    { name: "test", server: server.url, caData, skipTLSVerify: false },
    { name: "test", token },
  );
  return createKubeClient({ kubeConfig, userAgent: "test", clock, requestTimeoutMs: 60_000 });
}

async function addService(name: string, annotations: Record<string, string>): Promise<void> {
  await admin.create(services, {
    metadata: { namespace: "default", name, annotations },
    spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
  });
}

async function patchService(client: KubeClient, name: string, patch: object): Promise<void> {
  await client.patch(services, { namespace: "default", name }, patch, { subresource: "status" });
}
