/** A server's TLS certificate: loaded from a directory, or self-signed. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { messageOf } from "../error-message.ts";
import { type Clock, sleep } from "../runtime/clock.ts";
import { readTextFileIfPresent } from "../runtime/files.ts";
import type { Logger } from "../runtime/log.ts";
import { issueCertificate, type IssuedCertificate } from "./certificates.ts";

/**
 * How often to read the files, and to retry after a failure. After the files are renewed, clients
 * get the old certificate for up to this long.
 */
const POLL_INTERVAL_MS = 10_000;

/** Where `watchCertificate` gets the certificate from, and whom it tells. */
export interface ServingCertificateOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** Directory with tls.crt and tls.key. Undefined for a self-signed certificate. */
  readonly folder: string | undefined;
  /** Names in a self-signed certificate, and the kind of its key. */
  readonly names: readonly [string, ...string[]];
  readonly key: "ecdsa" | "rsa";
  /** A self-signed certificate isn't made before this resolves. */
  readonly selfSignsAfter?: Promise<unknown> | undefined;
  /** Called with the first certificate, and with each that replaces it. */
  readonly onCertificate: (certificate: IssuedCertificate) => void;
  /** Stops the polling. */
  readonly signal: AbortSignal;
}

/**
 * Calls `onCertificate` with a self-signed certificate, or with the one in `folder`, and then again
 * after each rotation of those files. Logs errors and retries, and never rejects.
 */
export async function watchCertificate({
  clock,
  log,
  folder,
  names,
  key,
  selfSignsAfter,
  onCertificate,
  signal,
}: ServingCertificateOptions): Promise<void> {
  if (folder === undefined) await selfSignsAfter;
  let served: string | undefined;
  let problem: string | undefined;
  while (!signal.aborted) {
    try {
      const certificate =
        folder === undefined ? await issueCertificate({ names, key }) : readCertificate(folder);
      if (certificate.certificatePem !== served && !signal.aborted) onCertificate(certificate);
      served = certificate.certificatePem;
      problem = undefined;
      if (folder === undefined) return;
    } catch (error) {
      const reason = messageOf(error);
      // A failure that repeats is logged only once. The last good certificate stays in use.
      if (reason !== problem) {
        const effect =
          served === undefined ? "Metrics stay off" : "Herald keeps using the last one";
        const until = folder === undefined ? "Herald has created another one" : "you replace it";
        log.error("servingCertificateUnusable", {
          msg: `The certificate can't be used: ${reason}. ${effect} until ${until}`,
          folder,
          reason,
        });
      }
      problem = reason;
    }
    await sleep(clock, POLL_INTERVAL_MS, signal);
  }
}

/**
 * The certificate in a directory.
 *
 * @throws Error when a file is missing, or the two don't belong together
 */
export function readCertificate(folder: string): IssuedCertificate {
  const certificatePem = readRequiredFile(`${folder}/tls.crt`);
  const privateKeyPem = readRequiredFile(`${folder}/tls.key`);
  if (!new X509Certificate(certificatePem).checkPrivateKey(createPrivateKey(privateKeyPem))) {
    throw new Error(`the key in ${folder}/tls.key doesn't belong to tls.crt`);
  }
  return { certificatePem, privateKeyPem };
}

function readRequiredFile(path: string): string {
  const text = readTextFileIfPresent(path);
  if (text === undefined) throw new Error(`${path} is missing`);
  return text;
}
