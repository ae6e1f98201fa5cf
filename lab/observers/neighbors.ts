/** Finds the nodes that answer NDP for an IPv6 address, as `arping` does for IPv4. */
import assert from "node:assert/strict";
import { eventually } from "../eventually.ts";
import { CLIENT, type Lab } from "../lab.ts";
import { WITHIN } from "./observe.ts";

/**
 * Sends neighbor solicitations for an address from the lab's client, and returns the MACs in the
 * answers, in lower case. Empty if there was no answer.
 */
export async function solicitNeighbors(lab: Lab, address: string): Promise<string[]> {
  // With -m, ndisc6 waits for all answers, and not only for the first.
  const { stdout } = await lab.exec(CLIENT, [
    "ndisc6",
    "-m",
    "-q",
    "-r",
    "3",
    "-w",
    "500",
    address,
    "eth0",
  ]);
  return stdout
    .split("\n")
    .map((line) => line.trim().toLowerCase())
    .filter((line) => line !== "");
}

/** Waits until this node, and no other, answers NDP for the address. */
export async function expectNdpAnswerFrom(lab: Lab, address: string, node: string): Promise<void> {
  const mac = await lab.nodeMac(node);
  await eventually(
    async () => {
      const macs = [...new Set(await solicitNeighbors(lab, address))];
      assert.deepEqual(
        macs,
        [mac],
        `for ${address} answers ${macs.join(" and ") || "nobody"} instead of ${mac} of ${node}`,
      );
    },
    { ...WITHIN, what: `${node} answers for ${address}` },
  );
}
