/** `kubectl herald simulate switch`: what a switch from MetalLB will do. It changes nothing. */
import { buildCommand } from "@stricli/core";
import { readWith } from "../cluster/open-cluster.ts";
import { readMetalLbCluster } from "../cluster/read-for-switch.ts";
import { type CliContext, CliError } from "../context.ts";
import { installationOf } from "../diagnosis/switch/installation.ts";
import { simulateSwitch } from "../diagnosis/switch/simulate-switch.ts";
import {
  clusterAliases,
  type ClusterFlags,
  clusterWideFlags,
  ownNamespaceFlag,
} from "../input/cluster-flags.ts";
import { optionalText } from "../input/flags.ts";
import { parseMetalLbVersion } from "../input/metallb-version.ts";
import { paragraph, sections } from "../output/blocks.ts";
import { predictionResult } from "../output/effects.ts";
import { print, type Result } from "../output/print.ts";

interface SwitchFlags extends ClusterFlags {
  readonly metallbVersion?: string;
}

/** The command `simulate switch`. */
export const switchCommand = buildCommand<SwitchFlags, [], CliContext>({
  async func(flags) {
    print(this, flags, await predictSwitch(this, flags));
  },
  parameters: {
    flags: {
      metallbVersion: optionalText("version", "Version of MetalLB, if its image has no such tag"),
      ...clusterWideFlags,
      heraldNamespace: ownNamespaceFlag("Namespace of MetalLB, if the plugin can't find it"),
    },
    aliases: clusterAliases,
  },
  docs: {
    brief: "Check a cluster with MetalLB before you switch to Herald",
    fullDescription:
      "Names each Service that would lose its IP or its traffic in a switch from MetalLB, " +
      "each missing prerequisite, and the guide for this cluster. Changes nothing.\n" +
      "Exit codes: 0 if there are no errors, 1 if there are, 2 if the cluster can't be read.",
  },
});

/**
 * Reads the cluster, and predicts the switch.
 *
 * @throws CliError if MetalLB isn't found, or its version is unknown
 */
export async function predictSwitch(context: CliContext, flags: SwitchFlags): Promise<Result> {
  const { metallbVersion } = flags;
  const given = metallbVersion === undefined ? undefined : parseMetalLbVersion(metallbVersion);
  const { snapshot, surroundings, forbidden } = await readWith(context, flags, readMetalLbCluster);
  const metalLb = installationOf(snapshot, given);
  if (metalLb === undefined) {
    throw new CliError(
      `This cluster runs MetalLB in the namespace ${snapshot.namespace}, but the tags of its ` +
        "images have no version. Run 'kubectl herald simulate switch --metallb-version VERSION'.",
    );
  }
  const { effects, procedure, services } = simulateSwitch({ snapshot, metalLb, surroundings });
  const notChecked = [
    "the firewall",
    "Helm's version",
    "the nodes' interfaces and subnets",
    ...(snapshot.bgpPeers.length > 0
      ? ["the Secrets with BGP passwords", "the routers and their static route"]
      : []),
    ...(procedure.name === "ArgoCD" ? ["the Helm value crds.enabled"] : []),
    ...forbidden.map((what) => `${what} (no RBAC permission)`),
  ];
  const { version, mode } = metalLb;
  const { namespace } = snapshot;
  const data = { metalLb: { namespace, version, mode }, procedure, services, effects, notChecked };
  const result = predictionResult(
    data,
    `${services.keepAddress} of ${services.withAddress} Services would keep their IPs.`,
  );
  const opening = paragraph(
    `This cluster runs MetalLB ${version} in ${mode} mode, in the namespace ${namespace}. ` +
      "Don't uninstall it, because that deletes your address pools.",
  );
  const first = result.exitCode === 0 ? "" : "Repair the errors before you switch. ";
  const closing = paragraph(`${first}${procedure.because}, so follow ${procedure.url}`);
  return { ...result, blocks: sections(opening, result.blocks, closing) };
}
