import { execSync, spawnSync } from "node:child_process";
import { describe, expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../../lab/network-namespace.ts";
import { messageOf } from "../../../lib/error-message.ts";
import { runProgram } from "../../../lib/runtime/child-process.ts";
import { describeFirewallProblem } from "../../../lib/status/firewall-problems.ts";
import { ADD_FOREIGN_SET, CURRENT_NFT, whyNoCurrentNft } from "../../../test/netns/current-nft.ts";
import { makeVethPair, whyNoNamespaces } from "../../../test/netns/veth-pair.ts";
import { withSkipReason } from "../../../test/skip-reason.ts";
import { systemNftables } from "./nftables.ts";
import { drainingRules, pingRules } from "./rules.ts";

const canRun = whyNoNamespaces() === undefined && spawnSync("nft", ["--version"]).status === 0;

describe.runIf(canRun).each([
  ["IPv4", "192.0.2.1", "192.0.2.2"],
  ["IPv6", "2001:db8::1", "2001:db8::2"],
] as const)("for %s, a speaker", (family, vip, address) => {
  /** Each call must start its program before it returns, so that it runs in the namespace. */
  type Inside = <T>(call: () => T) => T;

  function makeNode(): Inside {
    const pair = makeVethPair("nft");
    onTestFinished(() => pair.remove());
    return (call) => inNetworkNamespace(pair.speaker, call);
  }

  async function writeAndRead(inside: Inside): Promise<void> {
    const maps = { latest: [{ vip, interfaceIndex: 1, address }], predecessor: [] };
    await inside(() => systemNftables.apply(family, drainingRules(family, maps)));
    await inside(() => systemNftables.apply(family, pingRules(family, [vip])));
    const latest = await inside(() => systemNftables.readMap(family, "latest"));
    expect([...latest]).toEqual([[vip, address]]);
    expect(await inside(() => systemNftables.readLed(family))).toEqual([vip]);
  }

  test("reads what an earlier one has written", () => writeAndRead(makeNode()));

  const reason = whyNoCurrentNft();
  test.skipIf(reason)(withSkipReason("shares a node with a newer nft", reason), async () => {
    const inside = makeNode();
    const run = (command: string): string => inside(() => execSync(command, { encoding: "utf8" }));
    await writeAndRead(inside);
    // The node saves its rules, and restores them after a boot.
    const saved = run(`${CURRENT_NFT} list ruleset`).replace("packets 0", "packets 7");
    inside(() => execSync(`${CURRENT_NFT} --file -`, { input: `flush ruleset\n${saved}` }));
    // An older nft, as in kube-proxy's image, reads all sets.
    expect(run("nft list ruleset")).toContain("set led");

    run(ADD_FOREIGN_SET);
    await writeAndRead(inside);
    expect(await inside(() => systemNftables.readCounter(family))).toBe(7);
  });
});

test.each([
  ["SEGV", /report this crash/],
  ["KILL", /enough memory/],
])(
  "if SIG%s ends nft, the warning names it, and doesn't blame NET_ADMIN",
  async (signal, advice) => {
    const args = ["-c", `ulimit -c 0; kill -${signal} $$`];
    const detail = await runProgram({ command: "sh", args, timeoutMs: 60_000 }).catch(messageOf);
    const problem = { feature: "answerPing", reason: "NftablesFailed", detail } as const;
    const { message, nextStep } = describeFirewallProblem("node1", problem);
    expect(message).toContain(`nft failed: ended by SIG${signal}.`);
    expect(nextStep).toMatch(advice);
    expect(nextStep).not.toContain("NET_ADMIN");
  },
);
