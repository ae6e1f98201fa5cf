/** `kubectl herald simulate switch-back`: what going back to MetalLB will do. */
import { buildCommand } from "@stricli/core";
import { readWith } from "../cluster/open-cluster.ts";
import { readForWayBack } from "../cluster/read-for-switch.ts";
import { type CliContext, CliError } from "../context.ts";
import {
  isBefore,
  type MetalLbRelease,
  type Mode,
  MODES,
  SINCE,
} from "../diagnosis/switch/metallb-release.ts";
import { simulateSwitchBack } from "../diagnosis/switch/simulate-switch-back.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { parseMetalLbVersion } from "../input/metallb-version.ts";
import { predictionResult } from "../output/effects.ts";
import { print } from "../output/print.ts";

/** The release against which the tests on kind run this command. */
const TESTED: MetalLbRelease = { version: "0.15.2", mode: "native" };

interface SwitchBackFlags extends ClusterFlags {
  readonly metallbVersion: string;
  readonly metallbMode: Mode;
}

/** The command `simulate switch-back`. */
export const switchBackCommand = buildCommand<SwitchBackFlags, [], CliContext>({
  async func(flags) {
    const metalLb = { version: parseMetalLbVersion(flags.metallbVersion), mode: flags.metallbMode };
    if (isBefore(metalLb, SINCE.supported)) {
      throw new CliError(`This check knows only MetalLB ${SINCE.supported} and later.`);
    }
    const snapshot = await readWith(this, flags, readForWayBack);
    const effects = simulateSwitchBack(snapshot, metalLb);
    const tested = nameOf(metalLb) === nameOf(TESTED);
    const notChecked = [
      "MetalLB's Helm values",
      ...(snapshot.bgpPeers.length > 0 ? ["the Secrets with BGP passwords", "the routers"] : []),
      "any other reason for MetalLB to refuse a resource (see its log)",
    ];
    const summary = tested
      ? `Checked for MetalLB ${nameOf(metalLb)}.`
      : `MetalLB ${nameOf(metalLb)} is untested: this check is tested with ${nameOf(TESTED)}.`;
    const data = { metalLb: { ...metalLb, tested }, effects, notChecked };
    print(this, flags, predictionResult(data, summary));
  },
  parameters: {
    flags: {
      metallbVersion: {
        kind: "parsed",
        parse: String,
        placeholder: "version",
        brief: "Version of the MetalLB that you go back to, such as 0.15.2",
      },
      metallbMode: {
        kind: "enum",
        values: MODES,
        brief: "Its BGP mode. Its chart's default is frr, and frr-k8s since 0.16",
      },
      ...clusterWideFlags,
    },
    aliases: clusterAliases,
  },
  docs: {
    brief: "Check a cluster before you go back to MetalLB",
    fullDescription:
      "Names what MetalLB would refuse or treat differently, as far as that is known. " +
      "Works while Herald's pods are down. Changes nothing.\n" +
      "Exit codes: 0 if there are no errors, 1 if there are, 2 if the cluster can't be read.",
  },
});

function nameOf({ version, mode }: MetalLbRelease): string {
  return `${version} in ${mode} mode`;
}
