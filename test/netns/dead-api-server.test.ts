/** A new connection to the cluster IP can lead to an API server whose node has just died. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { withSkipReason } from "../skip-reason.ts";
import { makeVethPair, whyNoNamespaces } from "./veth-pair.ts";

/**
 * nftables rules that drop all packets of the first connection, and none of later ones. That's the
 * effect of a conntrack entry that still points to a dead API server.
 */
const RULES = `table inet dead {
  set first { type inet_service; size 1; flags dynamic; }
  chain in {
    type filter hook input priority 0;
    tcp dport 6443 add @first { tcp sport }
    tcp dport 6443 tcp sport @first drop
  }
}`;

const reason = whyNoNamespaces();
test.skipIf(reason !== undefined)(
  withSkipReason("the API client gives up a connection that gets no answer", reason),
  () => {
    const pair = makeVethPair("api");
    onTestFinished(() => pair.remove());
    pair.ip(pair.client, "link", "set", "lo", "up");
    const run = (argv: readonly string[], input = ""): string =>
      execFileSync("ip", ["netns", "exec", pair.client, ...argv], { input, encoding: "utf8" });
    run(["nft", "-f", "-"], RULES);
    const program = join(import.meta.dirname, "api-client-program.ts");
    expect(run([process.execPath, program])).toBe("answered\n");
    expect(run(["nft", "list", "set", "inet", "dead", "first"])).toMatch(/elements = \{ \d+ \}/);
  },
);
