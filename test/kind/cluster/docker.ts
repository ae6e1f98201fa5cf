/** The containers of the reference cluster, and the commands that manage them. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** Name of the kind cluster, of its Docker network, and of that network's bridge. */
export const NAME = "herald-test";

/** The nodes. All three run the control plane, although kind names two of them as workers. */
export const NODES = [`${NAME}-control-plane`, `${NAME}-worker`, `${NAME}-worker2`] as const;

/**
 * Runs a program, and returns its output. If the program fails, it rejects with the program's error
 * message.
 */
export const run = promisify(execFile);

/** Runs docker, and returns its output. */
export async function docker(...argv: readonly string[]): Promise<string> {
  return (await run("docker", argv)).stdout;
}

/** Runs kind for this cluster. */
export async function kind(...argv: readonly string[]): Promise<void> {
  await run("kind", [...argv, "--name", NAME], {
    env: { ...process.env, KIND_EXPERIMENTAL_DOCKER_NETWORK: NAME },
  });
}

/**
 * The IPv4 address or the MAC address of a running container. Docker can give a container another
 * MAC address at each start.
 */
export async function addressOf(
  container: string,
  field: "IPAddress" | "MacAddress",
): Promise<string> {
  const format = `{{(index .NetworkSettings.Networks "${NAME}").${field}}}`;
  return (await docker("inspect", "--format", format, container)).trim();
}
