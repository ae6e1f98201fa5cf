/** `kubectl herald simulate`: which addresses a planned change moves. It changes nothing. */
import { buildCommand, buildRouteMap } from "@stricli/core";
import { loadAll } from "js-yaml";
import type { Move, Simulation } from "../../lib/diagnosis/planning/move.ts";
import { simulateChange } from "../../lib/diagnosis/planning/simulate-change.ts";
import { simulateDrain } from "../../lib/diagnosis/planning/simulate-drain.ts";
import { singleNodeServicesOf } from "../../lib/diagnosis/reports/single-node-services.ts";
import type { CustomResource } from "../../lib/kube/objects.ts";
import { CliError, type CliContext, PROBLEMS_FOUND, messageOf } from "../context.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { checkNode, nodeArgument } from "../input/node-argument.ts";
import { openCluster } from "../open-cluster.ts";
import { type Block, paragraph, sections, table, toned } from "../output/blocks.ts";
import { print, type Result } from "../output/print.ts";
import { describeSingleNodeServices } from "../output/single-node-advice.ts";

const EXIT_CODES =
  "Exit codes: 0 if every address stays reachable, 1 if not, 2 if the cluster can't be read.";

const drain = buildCommand<ClusterFlags, [node: string], CliContext>({
  async func(flags, node) {
    const { view } = await openCluster(this, flags);
    checkNode(node, view);
    const simulation = simulateDrain(view.snapshot, node);
    const singleNodeServices = singleNodeServicesOf(view).filter((each) => each.node === node);
    print(this, flags.output, {
      ...resultOf(simulation),
      data: { ...simulation, singleNodeServices },
      blocks: sections(describe(simulation), describeSingleNodeServices(singleNodeServices)),
    });
  },
  parameters: {
    flags: clusterWideFlags,
    aliases: clusterAliases,
    positional: { kind: "tuple", parameters: [nodeArgument] },
  },
  docs: {
    brief: "Show which addresses move when you drain a node and stop it",
    fullDescription:
      "Shows which addresses move when you drain a node and stop it. Changes nothing.\n" +
      EXIT_CODES,
  },
});

interface ChangeFlags extends ClusterFlags {
  readonly filename: string;
}

const change = buildCommand<ChangeFlags, [], CliContext>({
  async func(flags) {
    const changed = readResources(this.readText(flags.filename));
    const { view } = await openCluster(this, flags);
    print(this, flags.output, resultOf(simulateChange(view.snapshot, changed)));
  },
  parameters: {
    flags: {
      ...clusterWideFlags,
      filename: {
        kind: "parsed",
        parse: String,
        placeholder: "file",
        brief: "YAML file with the changed resources, or - for standard input",
      },
    },
    aliases: { ...clusterAliases, f: "filename" },
  },
  docs: {
    brief: "Show which addresses move when you apply a file",
    fullDescription:
      "Shows which addresses move when you apply a file with Herald resources. " +
      `Changes nothing.\n${EXIT_CODES}`,
  },
});

export const simulateCommands = buildRouteMap({
  routes: { drain, change },
  docs: {
    brief:
      "Show which addresses a planned change moves: 'simulate drain NODE' or 'simulate -f FILE'",
  },
});

function resultOf(simulation: Simulation): Result {
  const fails = simulation.errors.length > 0 || simulation.moves.some(({ to }) => to === undefined);
  return { data: simulation, blocks: describe(simulation), exitCode: fails ? PROBLEMS_FOUND : 0 };
}

function describe({ moves, errors }: Simulation): Block[] {
  if (errors.length > 0) {
    const heading = paragraph(toned("error", "This change has no effect:"));
    return [heading, ...errors.map((error) => paragraph(error, "  "))];
  }
  if (moves.length === 0) return [paragraph("No address moves.")];
  return [
    table(
      ["SERVICE", "ADDRESS", "FROM", "TO", "WHAT HAPPENS"],
      moves.map(({ service, addresses, from = "-", to, message }: Move) => [
        service,
        addresses.join(","),
        from,
        to ?? toned("error", "-"),
        message,
      ]),
    ),
  ];
}

/** @throws CliError */
function readResources(text: string): CustomResource[] {
  let documents: readonly unknown[];
  try {
    documents = loadAll(text);
  } catch (error) {
    throw new CliError(`The file isn't valid YAML: ${messageOf(error).split("\n", 1).join()}`);
  }
  const resources = documents
    .filter((document) => document !== null && document !== undefined)
    .flatMap((document) =>
      isRecord(document) && Array.isArray(document["items"])
        ? (document["items"] as unknown[])
        : [document],
    );
  if (resources.length === 0) throw new CliError("The file has no resources.");
  if (!resources.every(isResource)) {
    throw new CliError(
      "A document in the file isn't a Kubernetes resource: it has no metadata.name.",
    );
  }
  return resources;
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

function isResource(value: unknown): value is CustomResource {
  return (
    isRecord(value) && isRecord(value["metadata"]) && typeof value["metadata"]["name"] === "string"
  );
}
