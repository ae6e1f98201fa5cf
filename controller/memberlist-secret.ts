/** The Secret that encrypts the traffic between speakers. The first controller creates it. */
import { KubeError, type KubeClient } from "../lib/kube/client.ts";
import { deployments, secrets } from "../lib/kube/objects.ts";
import { type Clock, sleep } from "../lib/runtime/clock.ts";
import type { Logger } from "../lib/runtime/log.ts";
import { ownerReference } from "./owner-reference.ts";

/** Bytes of the key. */
export const SECRET_BYTES = 16;

const RETRY_MS = 5_000;

export interface MemberlistSecretOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly namespace: string;
  readonly name: string;
  /** Deployment that owns the Secret, for garbage collection. Empty means no owner. */
  readonly deployment: string;
  /** `SECRET_BYTES` unpredictable bytes. */
  readonly randomBytes: () => Uint8Array;
}

/**
 * Creates the Secret when it is missing. Its key `secretkey` has the random bytes as base64 text
 * without padding. Tries until it succeeds, because speakers can't start without the Secret, and
 * never rejects.
 */
export async function ensureMemberlistSecret(options: MemberlistSecretOptions): Promise<void> {
  const { clock, log, name } = options;
  let logged = "";
  for (;;) {
    try {
      return await ensureOnce(options);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      if (reason !== logged) {
        log.error("memberlistSecretNotCreated", {
          msg:
            `Speakers can't start, because the controller can't create Secret ${name}: ` +
            `${reason}. Retrying every ${RETRY_MS / 1000} seconds`,
          name,
          error,
        });
      }
      logged = reason;
      await sleep(clock, RETRY_MS);
    }
  }
}

/** @throws KubeError */
async function ensureOnce(options: MemberlistSecretOptions): Promise<void> {
  const { client, log, namespace, name, deployment } = options;
  try {
    await client.get(secrets, { namespace, name });
    return;
  } catch (error) {
    if (!(error instanceof KubeError && error.code === 404)) throw error;
  }
  const owner =
    deployment === ""
      ? undefined
      : await ownerReference(client, deployments, { namespace, name: deployment });
  if (owner === undefined) {
    log.warn("memberlistSecretWithoutOwner", {
      msg:
        `Secret ${name} will stay when Herald is uninstalled, ` +
        "because --deployment doesn't name a Deployment that the controller can read",
      name,
      deployment,
    });
  }
  const text = Buffer.from(options.randomBytes()).toString("base64").replace(/=+$/, "");
  try {
    await client.create(secrets, {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { namespace, name, ...(owner === undefined ? {} : { ownerReferences: [owner] }) },
      // A Secret's data is base64, so the text is encoded again.
      data: { secretkey: Buffer.from(text).toString("base64") },
    });
    log.info("memberlistSecretCreated", {
      msg: "Created the Secret that encrypts traffic between speakers",
      name,
    });
  } catch (error) {
    // Another replica was faster.
    if (!(error instanceof KubeError && error.reason === "AlreadyExists")) throw error;
  }
}
