/** A host behind the lab's client, which is its router. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import type { ConnectionsSeen } from "./connections-program.ts";
import { expectMembers } from "./scene.ts";

const run = promisify(execFile);
/** Longer than a connection may be silent. */
const SETTLED_MS = 15_000;
/**
 * Packets between namespaces keep the sender's flow hash, which changes at each retransmission
 * timeout. This ECMP hash policy ignores it.
 */
export const HASH_POLICY =
  "sysctl -w net.ipv4.fib_multipath_hash_policy=3 net.ipv4.fib_multipath_hash_fields=55";

/** Adds the host to the lab. */
export async function addOutside(lab: Lab): Promise<void> {
  const client = lab.namespace(CLIENT);
  const outside = outsideOf(lab);
  // A test that failed can have left one.
  for (const command of [`-n ${client} link delete out0`, `netns delete ${outside}`]) {
    await run("ip", command.split(" ")).catch(() => undefined);
  }
  await lab.exec(CLIENT, ["nft", "flush", "ruleset"]);
  await run("ip", ["netns", "add", outside]);
  for (const command of [
    `-n ${client} link add out0 type veth peer name eth0 netns ${outside}`,
    `-n ${client} address add 172.22.0.1/24 dev out0`,
    `-n ${client} link set out0 up`,
    `-n ${outside} address add 172.22.0.2/24 dev eth0`,
    `-n ${outside} link set eth0 up`,
    `-n ${outside} route add default via 172.22.0.1`,
  ]) {
    await run("ip", command.split(" "));
  }
}

export function outsideOf(lab: Lab): string {
  return `${lab.namespace(CLIENT)}-outside`;
}

/** Opens TCP connections from the outside host to a Service. Returns when all are open. */
export async function connectFromOutside(
  lab: Lab,
  address: string,
  count: number,
): Promise<ClientProgram<ConnectionsSeen>> {
  const program = await ClientProgram.start<ConnectionsSeen>(
    lab,
    join(import.meta.dirname, "connections-program.ts"),
    [address, "80", String(count)],
    outsideOf(lab),
  );
  await program.until((lines) => sumOf(lines.at(-1)?.open) === count, 120_000);
  return program;
}

/**
 * Waits until silent connections count as broken. Returns the number of broken ones by the address
 * of the node that forwarded them.
 */
export async function brokenOf(
  connections: ClientProgram<ConnectionsSeen>,
): Promise<Readonly<Record<string, number>>> {
  await setTimeout(SETTLED_MS);
  return connections.lines.at(-1)?.broken ?? {};
}

/** Gives the node its power back, and waits until its speaker takes part again. */
export async function restoreNode(lab: Lab, node: string): Promise<void> {
  await lab.restore(node);
  await lab.waitForNode(node, "True");
  await expectMembers(lab);
}

/** The host's address, as servers see it. */
export async function addressOf(lab: Lab, host: string): Promise<string> {
  return (
    /inet ([\d.]+)/.exec(
      (await lab.exec(host, ["ip", "-4", "address", "show", "dev", "eth0"])).stdout,
    )?.[1] ?? ""
  );
}

export function sumOf(counts: Readonly<Record<string, number>> = {}): number {
  return Object.values(counts).reduce((sum, each) => sum + each, 0);
}
