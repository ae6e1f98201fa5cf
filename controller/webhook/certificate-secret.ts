/**
 * The webhooks' certificates. Each replica has its own, and its private key never leaves its
 * memory, because speakers can read the Secrets of Herald's namespace. The replicas collect their
 * certificates in a Secret, and the API server trusts exactly the certificates in that Secret.
 */
import { isConflict, type KubeClient, undefinedIfNotFound } from "../../lib/kube/client.ts";
import { secrets } from "../../lib/kube/objects.ts";

/**
 * The Secret's key for the certificates. MetalLB's `ca.crt` and `tls.crt` aren't trusted, because
 * their private keys are in the same Secret.
 */
const BUNDLE = "trusted.crt";
/**
 * The maximum number of certificates in the Secret. Each start of a replica adds one, and beyond
 * this number the oldest is dropped. If that is a running replica's, the replica adds it again.
 */
export const MAX_CERTIFICATES = 16;
/**
 * The maximum number of attempts to write the Secret, if other replicas keep writing it first.
 * Replicas that start together can need one attempt for each replica.
 */
const MAX_ATTEMPTS = 5;
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** The Secret in which the replicas collect their certificates, and a client to write it. */
export interface CertificateSecretOptions {
  readonly client: KubeClient;
  readonly namespace: string;
  readonly secretName: string;
}

/**
 * Adds the certificate to the Secret if it's missing. Returns the certificates of all replicas, in
 * PEM format.
 *
 * @throws KubeError
 */
export async function publishCertificate(
  options: CertificateSecretOptions,
  certificatePem: string,
  attemptsLeft = MAX_ATTEMPTS,
): Promise<string> {
  const { client, namespace, secretName: name } = options;
  const secret = await client.get(secrets, { namespace, name }).catch(undefinedIfNotFound);
  const stored = Buffer.from(secret?.data?.[BUNDLE] ?? "", "base64").toString();
  const certificates: string[] = stored.match(PEM) ?? [];
  const own = certificatePem.trim();
  if (certificates.includes(own)) return stored;
  const bundle = `${[...certificates, own].slice(-MAX_CERTIFICATES).join("\n")}\n`;
  const data = { [BUNDLE]: Buffer.from(bundle).toString("base64") };
  try {
    if (secret === undefined) {
      await client.create(secrets, { metadata: { namespace, name }, type: "Opaque", data });
    } else {
      const metadata = { resourceVersion: secret.metadata.resourceVersion };
      await client.patch(secrets, { namespace, name }, { metadata, data });
    }
    return bundle;
  } catch (error) {
    // Another replica wrote first.
    if (!isConflict(error) || attemptsLeft <= 1) throw error;
    return publishCertificate(options, certificatePem, attemptsLeft - 1);
  }
}
