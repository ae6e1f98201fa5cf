/** The image's nft shares the kernel's rule set with the node's own nft, which can be newer. */
import { execSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { systemNftables } from "../../speaker/main-thread/nftables/nftables.ts";
import { withSkipReason } from "../skip-reason.ts";
import { ADD_FOREIGN_SET, CURRENT_NFT, whyNoCurrentNft } from "./current-nft.ts";
import { expectRulesRoundTrip } from "./nft-round-trip.ts";
import { makeVethPair, whyNoNamespaces } from "./veth-pair.ts";

const reason = whyNoCurrentNft() ?? whyNoNamespaces();

test.skipIf(reason).each(["IPv4", "IPv6"] as const)(
  withSkipReason("for %s, a speaker shares a node with a newer nft", reason),
  async (family) => {
    const pair = makeVethPair("nft");
    onTestFinished(() => pair.remove());
    const node = pair.speaker;
    const run = (command: string, input = ""): string =>
      inNetworkNamespace(node, () => execSync(command, { input, encoding: "utf8" }));

    await expectRulesRoundTrip(node, family);
    // The node saves its rules, and restores them after a boot.
    const saved = run(`${CURRENT_NFT} list ruleset`).replace("packets 0", "packets 7");
    run(`${CURRENT_NFT} --file -`, `flush ruleset\n${saved}`);
    // An older nft, as in kube-proxy's image, reads all sets.
    expect(run("nft list ruleset")).toContain("set led");

    run(ADD_FOREIGN_SET);
    await expectRulesRoundTrip(node, family);
    expect(await inNetworkNamespace(node, () => systemNftables.readCounter(family))).toBe(7);
  },
);
