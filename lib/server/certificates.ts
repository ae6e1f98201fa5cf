/**
 * Creates X.509 certificates in a short-lived child process, which runs for about 0.15 s. The
 * library that does the work would otherwise keep 15 MB of memory in each program.
 */
import { CHECK_POD_LIMITS } from "../child-process-advice.ts";
import { runNodeProgram } from "../runtime/child-process.ts";

/** A certificate and its private key, both PEM. */
export interface IssuedCertificate {
  readonly certificatePem: string;
  /** PKCS #8, not encrypted. Never log it. */
  readonly privateKeyPem: string;
}

/**
 * What `issueCertificate` should create: a self-signed server certificate, which clients must trust
 * explicitly.
 */
export interface CertificateRequest {
  /** DNS names and IP addresses as text. */
  readonly names: readonly [string, ...string[]];
  /** ECDSA on P-256 (the default), or RSA of 2,048 bits. */
  readonly key?: "ecdsa" | "rsa";
}

/**
 * Timeout of the child process. It needs half a second of CPU time, which a starting container with
 * a CPU limit gets slowly.
 */
const MAKE_TIMEOUT_MS = 300_000;

/**
 * Creates a key and its certificate.
 *
 * @throws Error with advice when the process fails, or takes longer than five minutes
 */
export async function issueCertificate(request: CertificateRequest): Promise<IssuedCertificate> {
  const text = await runNodeProgram({
    entry: programEntry(),
    input: JSON.stringify(request),
    timeoutMs: MAKE_TIMEOUT_MS,
  }).catch((cause: Error) => {
    const what = `the process that creates certificates failed (${cause.message})`;
    throw new Error(`${what}. ${CHECK_POD_LIMITS}`, { cause });
  });
  // certificate-program.ts writes an object of this type.
  return JSON.parse(text) as IssuedCertificate;
}

/**
 * The child's entry point: the bundled file next to a bundled program, and otherwise the source
 * file.
 */
function programEntry(): URL {
  return new URL(
    import.meta.url.endsWith(".mjs") ? "./certificate-program.mjs" : "./certificate-program.ts",
    import.meta.url,
  );
}
