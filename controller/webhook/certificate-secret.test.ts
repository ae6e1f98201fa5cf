import { describe, expect, test } from "vitest";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { secrets } from "../../lib/kube/objects.ts";
import { MAX_CERTIFICATES, publishCertificate } from "./certificate-secret.ts";

const NAME = { namespace: "metallb-system", name: "metallb-webhook-cert" };

function pem(content: string | number): string {
  return `-----BEGIN CERTIFICATE-----\n${content}\n-----END CERTIFICATE-----\n`;
}

function publish(client: FakeKubeClient, content: string | number): Promise<string> {
  const options = { client, namespace: NAME.namespace, secretName: NAME.name };
  return publishCertificate(options, pem(content));
}

describe("the webhooks' certificates", () => {
  test.each([
    ["missing", undefined],
    ["empty", {}],
    ["damaged", { "trusted.crt": btoa("damaged") }],
    ["MetalLB's", { "ca.crt": btoa(pem("old")), "tls.crt": btoa(pem("old")) }],
  ])("are those of replicas that start at once, if the Secret is %s", async (_, data) => {
    const client = new FakeKubeClient();
    if (data !== undefined) client.put(secrets, { metadata: NAME, type: "Opaque", data });
    await Promise.all([publish(client, "a"), publish(client, "b")]);
    const written = client.peek(secrets, NAME);
    expect(await publish(client, "a")).toBe(pem("a") + pem("b"));
    expect(client.peek(secrets, NAME)).toEqual(written);
  });

  test("are limited in number, and a running replica adds its own again", async () => {
    const client = new FakeKubeClient();
    await publish(client, "running");
    for (let start = 0; start < MAX_CERTIFICATES; start++) await publish(client, start);
    expect(await publish(client, MAX_CERTIFICATES - 1)).not.toContain("running");
    expect(await publish(client, "running")).toContain("running");
  });
});
