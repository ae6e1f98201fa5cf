/**
 * The Secret that encrypts the traffic between speakers. The first controller creates it. It has no
 * owner and no labels, so it outlives workloads that are pruned or recreated.
 */

import { messageOf } from "../../lib/error-message.ts";
import { RetryBackoff } from "../../lib/kube/backoff.ts";
import {
  isUnanswered,
  type KubeClient,
  KubeError,
  undefinedIfNotFound,
} from "../../lib/kube/client.ts";
import { type Secret, secrets } from "../../lib/kube/objects.ts";
import { pollPauseMs } from "../../lib/kube/poll-pause.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";

/** The number of random bytes in the speakers' encryption key. */
export const SECRET_BYTES = 16;

/**
 * The shortest time between two attempts to create or check the Secret. Speakers can't start
 * without it, so a longer time delays them after a failed attempt.
 */
const RETRY_MS = 5_000;

/** The name of the Secret with the speakers' key, and what is needed to create it. */
export interface MemberlistSecretOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly namespace: string;
  readonly name: string;
  /** Returns `SECRET_BYTES` unpredictable bytes for a new key. */
  readonly randomBytes: () => Uint8Array;
}

/**
 * Creates the Secret when it is missing. Its key `secretkey` has the random bytes as base64 text
 * without padding. Tries until it succeeds, because speakers can't start without the Secret, and
 * never rejects.
 *
 * MetalLB's Deployment owns the Secret that it has created. If Herald uses the same one, the
 * garbage collector deletes it after the switch. So this function waits for the deletion, and then
 * creates the Secret again with the same key.
 */
export async function ensureMemberlistSecret(options: MemberlistSecretOptions): Promise<void> {
  const { clock, log, name } = options;
  let logged: string | undefined;
  let data: Secret["data"];
  let foundAt: number | undefined;
  const retries = new RetryBackoff(clock, RETRY_MS);
  for (;;) {
    let pauseMs: number;
    try {
      const found = await ensureOnce(options, data);
      if (found?.metadata.ownerReferences?.[0]?.kind !== "Deployment") return;
      data = found.data;
      retries.succeeded();
      foundAt ??= clock.now();
      pauseMs = pollPauseMs({ waitedMs: clock.now() - foundAt, shortestMs: RETRY_MS });
    } catch (error) {
      const reason = messageOf(error);
      // Other parts of the controller report an API server that doesn't answer.
      if (reason !== logged && !isUnanswered(error)) {
        log.error("memberlistSecretNotCreated", {
          msg:
            `Speakers can't start, because the controller can't create Secret ${name}: ` +
            `${reason}. Herald keeps trying`,
          name,
          error,
        });
        logged = reason;
      }
      pauseMs = retries.failed(error);
    }
    await sleep(clock, pauseMs);
  }
}

/**
 * Returns the Secret if it exists. Otherwise, creates it with `data`, or with a new key.
 *
 * @throws KubeError
 */
async function ensureOnce(
  options: MemberlistSecretOptions,
  data: Secret["data"],
): Promise<Secret | undefined> {
  const { client, log, namespace, name } = options;
  const found = await client.get(secrets, { namespace, name }).catch(undefinedIfNotFound);
  if (found !== undefined) return found;
  const text = Buffer.from(options.randomBytes()).toString("base64").replace(/=+$/, "");
  try {
    await client.create(secrets, {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { namespace, name },
      // A Secret's data is base64, so the text is encoded again.
      data: data ?? { secretkey: Buffer.from(text).toString("base64") },
    });
    log.info("memberlistSecretCreated", {
      msg: "Created the Secret that encrypts traffic between speakers",
      name,
    });
  } catch (error) {
    // AlreadyExists means that another replica has just created the Secret, which is fine.
    if (!(error instanceof KubeError && error.reason === "AlreadyExists")) throw error;
  }
  return undefined;
}
