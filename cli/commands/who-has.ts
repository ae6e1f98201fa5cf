/**
 * `kubectl herald who-has ADDRESS`: the hosts that answer for an address (ARP or NDP), and the
 * node that should.
 */
import { buildCommand } from "@stricli/core";
import {
  type AddressReport,
  type HostAnswer,
  planProbe,
  readAnswers,
} from "../../lib/diagnosis/reachability/who-has.ts";
import { AddressError, parseIpAddress } from "../../lib/net/ip-address.ts";
import {
  type CliContext,
  CliError,
  COULD_NOT_FIND_OUT,
  PROBLEMS_FOUND,
  messageOf,
} from "../context.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { serviceAddresses } from "../input/completions.ts";
import { openCluster } from "../open-cluster.ts";
import { type Block, paragraph, sections, table } from "../output/blocks.ts";
import { print, withProgress } from "../output/print.ts";

/** In Herald's image. The speaker's container has the capability to send probes. */
const PROGRAM = ["node", "/opt/herald/who-has.mjs"];

export const whoHasCommand = buildCommand<ClusterFlags, [address: string], CliContext>({
  async func(flags, address) {
    checkAddress(address);
    const { view } = await openCluster(this, flags);
    const probe = planProbe(view, address);
    if (probe === undefined) {
      throw new CliError(
        "No speaker is ready, so Herald can't send a probe. " +
          "Run 'kubectl herald status' to find the cause.",
      );
    }
    const { prober, nodes } = probe;
    const { namespace } = view.snapshot;
    const exec = ["exec", "--namespace", namespace, prober.pod, "--container", "speaker"];
    const command = [...PROGRAM, probe.address, ...nodes.keys()];
    const answers = await withProgress(this, `Probing from ${prober.node}`, () =>
      this.kubectl(flags, [...exec, "--", ...command]),
    ).catch((error: unknown) => {
      throw new CliError(
        `The speaker on ${prober.node} couldn't send the probe: ${messageOf(error).trim()} ` +
          "Check that 'kubectl exec' works for you in the namespace " +
          `${namespace}. The plugin and the speaker must have the same version.`,
      );
    });
    // The program prints a list of this type.
    const report = readAnswers(probe, JSON.parse(answers) as HostAnswer[], view);
    const failure = report.isRight === undefined ? COULD_NOT_FIND_OUT : PROBLEMS_FOUND;
    const exitCode = report.isRight === true ? 0 : failure;
    print(this, flags.output, { data: report, blocks: describe(report), exitCode });
  },
  parameters: {
    flags: clusterWideFlags,
    aliases: clusterAliases,
    positional: {
      kind: "tuple",
      parameters: [
        {
          parse: String,
          placeholder: "address",
          brief: "IPv4 or IPv6 address",
          proposeCompletions: serviceAddresses,
        },
      ],
    },
  },
  docs: {
    brief: "Find out which hosts answer ARP or NDP for an address",
    fullDescription:
      "Sends an ARP or NDP probe from a speaker, and checks that only the leader answers.\n" +
      "Requires RBAC permission to run 'kubectl exec' in Herald's namespace.\n" +
      "Exit codes: 0 if only the right node answers, 1 if not, 2 if the probe couldn't be sent.",
  },
});

/** @throws CliError */
function checkAddress(text: string): void {
  try {
    parseIpAddress(text);
  } catch (error) {
    if (error instanceof AddressError) {
      throw new CliError(
        `"${text}" isn't an IP address. ` +
          "To list the addresses of your Services, run 'kubectl get services'.",
      );
    }
    throw error;
  }
}

function describe({ answers, message, nextStep, askedFrom }: AddressReport): Block[] {
  const rows = answers.map(({ mac, node = "not a known node" }) => [mac, node]);
  return sections(
    [message, nextStep].filter((text) => text !== "").map((text) => paragraph(text)),
    rows.length === 0 ? [] : table(["MAC ADDRESS", "HOST"], rows),
    paragraph(`Probed from ${askedFrom} for 1 second.`),
  );
}
