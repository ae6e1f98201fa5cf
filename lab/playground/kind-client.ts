/**
 * The client of `make demo`, in a container on kind's network. It prints `unplug NODE`, and
 * scripts/demo answers with the time at which it did that (Unix milliseconds).
 *
 * Usage: `node kind-client.ts VIP MAC=NODE...`
 */
import { once } from "node:events";
import { styleText } from "node:util";
import { Client } from "./client.ts";
import { resultOf, showFailover } from "./failover.ts";

const [vip = "", ...nodes] = process.argv.slice(2);

const failover = await showFailover({
  client: new Client(vip),
  nodes: new Map(nodes.map((pair) => pair.split("=") as [string, string])),
  async unplug(node) {
    console.log(`unplug ${node}`);
    const [time] = (await once(process.stdin, "data")) as [Buffer];
    return Number(time.toString());
  },
});
process.stdout.write(`\n${styleText("bold", resultOf(failover))}\n`, () => process.exit());
