import { spawnSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../lib/error-message.ts";
import { runProgram } from "../../../lib/runtime/child-process.ts";
import { describeNftablesProblem } from "../../../lib/status/nftables-problems.ts";
import { expectRulesRoundTrip } from "../../../test/netns/nft-round-trip.ts";
import { makeVethPair, whyNoNamespaces } from "../../../test/netns/veth-pair.ts";
import { withoutNewFiles } from "../../../test/refusals.ts";
import { systemNftables } from "./nftables.ts";

const canRun = whyNoNamespaces() === undefined && spawnSync("nft", ["--version"]).status === 0;

test.runIf(canRun).each(["IPv4", "IPv6"] as const)(
  "for %s, a speaker reads what an earlier one has written",
  async (family) => {
    const pair = makeVethPair("nft");
    onTestFinished(() => pair.remove());
    await expectRulesRoundTrip(pair.speaker, family);
  },
);

test.runIf(process.platform === "linux")(
  "if nft can't start, the warning doesn't blame NET_ADMIN",
  async () => {
    const detail = await withoutNewFiles(() => systemNftables.apply("IPv4", "")).catch(messageOf);
    const problem = {
      feature: "answerPing",
      reason: "NftablesFailed",
      detail: String(detail),
    } as const;
    const { message, nextStep } = describeNftablesProblem("node1", problem);
    expect(message).toContain("nft failed: spawn nft EMFILE.");
    expect(nextStep).toMatch(/PIDs.*AppArmor/);
  },
);

test("if nft runs out of files, the warning doesn't blame NET_ADMIN", () => {
  const detail = "Unable to initialize Netlink socket: Too many open files in system";
  const problem = { feature: "answerPing", reason: "NftablesFailed", detail } as const;
  expect(describeNftablesProblem("node1", problem).nextStep).toContain("file descriptors");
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
    const { message, nextStep } = describeNftablesProblem("node1", problem);
    expect(message).toContain(`nft failed: ended by SIG${signal}.`);
    expect(nextStep).toMatch(advice);
    expect(nextStep).not.toContain("NET_ADMIN");
  },
);
