/** `kubectl herald version`: the versions of the plugin and of Herald in the cluster. */
import { buildCommand } from "@stricli/core";
import { KubeError } from "../../lib/kube/client.ts";
import type { Pod } from "../../lib/kube/objects.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { heraldPodsOf } from "../../lib/status/herald-pods.ts";
import { listOf } from "../../lib/wording.ts";
import { openCluster } from "../cluster/open-cluster.ts";
import { adviceFor } from "../cluster/read-snapshot.ts";
import { type CliContext, CliError } from "../context.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { paragraph } from "../output/blocks.ts";
import { note, print } from "../output/print.ts";

/** The command `version`, which prints the plugin's version and the images of Herald's pods. */
export const versionCommand = buildCommand<ClusterFlags, [], CliContext>({
  async func(flags) {
    const pods = await readPods(this, flags);
    const controller = imagesOf(heraldPodsOf(pods, "controller"));
    const speaker = imagesOf(heraldPodsOf(pods, "speaker"));
    print(this, flags, {
      data: { plugin: heraldVersion, controller, speaker },
      blocks: [
        paragraph(heraldVersion, "Plugin:     "),
        ...(controller.length === 0 ? [] : [paragraph(listOf(controller), "Controller: ")]),
        ...(speaker.length === 0 ? [] : [paragraph(listOf(speaker), "Speaker:    ")]),
      ],
    });
  },
  parameters: {
    flags: clusterWideFlags,
    aliases: clusterAliases,
  },
  docs: { brief: "Show the versions of the plugin and of Herald in the cluster" },
});

/**
 * Herald's pods. If the cluster can't be read, this prints why and returns none, because the
 * version of the plugin is useful without a cluster too.
 */
async function readPods(context: CliContext, flags: ClusterFlags): Promise<readonly Pod[]> {
  try {
    const { view } = await openCluster(context, flags);
    return view.snapshot.pods;
  } catch (error) {
    if (error instanceof KubeError) note(context, adviceFor(error));
    else if (error instanceof CliError) note(context, error.message);
    else throw error;
    return [];
  }
}

/** The distinct images of the pods. There are two during an upgrade. */
function imagesOf(pods: readonly Pod[]): string[] {
  return [...new Set(pods.flatMap(({ spec }) => spec?.containers?.[0]?.image ?? []))].toSorted();
}
