/**
 * Gets the key that encrypts the messages between speakers. On a new installation, speakers start
 * before the controller has created the Secret with that key. The kubelet then takes up to a minute
 * to fill the volume, so the speakers read the Secret from the API server instead.
 */
import { basename, join } from "node:path";
import { type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { secrets } from "../../lib/kube/objects.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { type MembershipSystem, SECRET_KEY_FILE } from "./membership-settings.ts";

/** Longest wait for the Secret (milliseconds). The chart's startup probe waits as long. */
export const SECRET_WAIT_MS = 60_000;
/**
 * Time between two requests for the Secret. It's short, because the speaker can't start without the
 * key, and the requests end after `SECRET_WAIT_MS`.
 */
const POLL_MS = 200;

type ReadFile = MembershipSystem["readFile"];

/** Where to find the Secret with the speakers' key, and the means to read it. */
export interface MembershipSecretOptions {
  readonly client: Pick<KubeClient, "get">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly namespace: string;
  /** Name of the Secret. Without a name, the key is only read from the volume. */
  readonly name: string | undefined;
  /** Where the Secret is mounted. Undefined without encryption. */
  readonly directory: string | undefined;
  readonly readFile: ReadFile;
}

/**
 * Returns a function that reads the Secret's files: from the volume if the key is there, and
 * otherwise from the API server. If the Secret doesn't appear within SECRET_WAIT_MS, the function
 * reads the volume, and finds no key there.
 */
export async function openMembershipSecret(options: MembershipSecretOptions): Promise<ReadFile> {
  const { client, clock, log, namespace, name, directory, readFile } = options;
  if (name === undefined || directory === undefined || isMounted(directory, readFile)) {
    return readFile;
  }
  log.info("waitingForKey", { msg: `Waiting for the controller to create Secret ${name}`, name });
  let reason = "it has no secretkey";
  for (const end = clock.now() + SECRET_WAIT_MS; clock.now() < end; await sleep(clock, POLL_MS)) {
    try {
      const { data = {} } = await client.get(secrets, { namespace, name });
      if (data[SECRET_KEY_FILE] === undefined) continue;
      return (path) => Buffer.from(data[basename(path)] ?? "", "base64").toString();
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      reason = error.message;
    }
  }
  log.error("keyMissing", {
    msg: `Couldn't read the key from Secret ${name}. Restart the controller, which creates it`,
    reason,
  });
  return readFile;
}

function isMounted(directory: string, readFile: ReadFile): boolean {
  try {
    return readFile(join(directory, SECRET_KEY_FILE)) !== undefined;
  } catch {
    // The file exists but can't be read. Don't wait: `parseMembership` reports the error.
    return true;
  }
}
