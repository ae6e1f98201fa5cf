/**
 * The webhooks' certificate, in a Secret that all replicas share. It's self-signed, so the API
 * server trusts only this one.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { secrets } from "../../lib/kube/objects.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { type IssuedCertificate, issueCertificate } from "../../lib/server/certificates.ts";

/** As in MetalLB. */
const DAYS = 3650;

export interface CertificateSecretOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly namespace: string;
  readonly secretName: string;
  /** Names in the certificate. */
  readonly names: readonly [string, ...string[]];
  readonly key: "ecdsa" | "rsa";
  /** Tests pass a faster implementation. */
  readonly issue?: typeof issueCertificate | undefined;
}

/**
 * Reads the certificate. Issues a new one if it's missing, expired, or for other names.
 *
 * @throws KubeError, or the error of `issue`
 */
export async function currentCertificate(
  options: CertificateSecretOptions,
): Promise<IssuedCertificate> {
  const {
    client,
    clock,
    log,
    namespace,
    secretName,
    names,
    key,
    issue = issueCertificate,
  } = options;
  const secret = await client
    .get(secrets, { namespace, name: secretName })
    .catch((error: unknown) => {
      if (error instanceof KubeError && error.code === 404) return undefined;
      throw error;
    });
  // Both are missing in the empty Secret that an installation creates.
  const text = (part: string): string =>
    Buffer.from(secret?.data?.[part] ?? "", "base64").toString();
  const stored = { certificatePem: text("tls.crt"), privateKeyPem: text("tls.key") };
  if (isUsable(stored, names, clock.wallMs())) return stored;
  const made = await issue({ names, wallMs: clock.wallMs(), days: DAYS, key });
  const data = {
    "tls.crt": Buffer.from(made.certificatePem).toString("base64"),
    "tls.key": Buffer.from(made.privateKeyPem).toString("base64"),
  };
  try {
    if (secret === undefined) {
      await client.create(secrets, {
        metadata: { namespace, name: secretName },
        type: "Opaque",
        data,
      });
    } else {
      await client.patch(
        secrets,
        { namespace, name: secretName },
        { metadata: { resourceVersion: secret.metadata.resourceVersion }, data },
      );
    }
  } catch (error) {
    // Another replica wrote first: its certificate is as good.
    if (error instanceof KubeError && error.code === 409) return currentCertificate(options);
    throw error;
  }
  log.info("webhookCertificateMade", {
    msg: "Created a webhook certificate",
    secret: secretName,
    names,
  });
  return made;
}

/** Whether a client that trusts only this certificate accepts it. */
function isUsable(
  { certificatePem, privateKeyPem }: IssuedCertificate,
  names: readonly string[],
  wallMs: number,
): boolean {
  try {
    const certificate = new X509Certificate(certificatePem);
    const found = (certificate.subjectAltName ?? "").split(", ");
    const isForAll = names.every(
      (name) => found.includes(`DNS:${name}`) || found.includes(`IP Address:${name}`),
    );
    return (
      isForAll &&
      certificate.validFromDate.getTime() <= wallMs &&
      wallMs < certificate.validToDate.getTime() &&
      certificate.verify(certificate.publicKey) &&
      certificate.checkPrivateKey(createPrivateKey(privateKeyPem))
    );
  } catch {
    return false;
  }
}
