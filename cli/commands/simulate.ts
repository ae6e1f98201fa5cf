/** `kubectl herald simulate`: which addresses a planned change moves. It changes nothing. */
import { buildCommand, buildRouteMap } from "@stricli/core";
import { loadAll } from "js-yaml";
import type { Move, Simulation } from "../../lib/diagnosis/planning/move.ts";
import { simulateChange } from "../../lib/diagnosis/planning/simulate-change.ts";
import { simulateDrain } from "../../lib/diagnosis/planning/simulate-drain.ts";
import type { CustomResource } from "../../lib/kube/objects.ts";
import { clusterAliases, type ClusterFlags, clusterFlags, type Output } from "../cluster-flags.ts";
import { CliError, type CliContext, PROBLEMS_FOUND, messageOf } from "../context.ts";
import { print, tableOf } from "../layout.ts";
import { nodeArgument } from "../node-argument.ts";
import { readSnapshot } from "../read-snapshot.ts";

const EXIT_CODES =
  "Exit codes: 0 if every address stays reachable, 1 if not, 2 if the cluster can't be read.";

const drain = buildCommand<ClusterFlags, [node: string], CliContext>({
  async func({ output, heraldNamespace, ...connection }, node) {
    const { client } = this.connect(connection);
    const snapshot = await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace });
    if (!snapshot.nodes.some(({ metadata }) => metadata.name === node)) {
      throw new CliError(`There is no node ${node}. To list nodes, run 'kubectl get nodes'.`);
    }
    show(this, output, simulateDrain(snapshot, node));
  },
  parameters: {
    flags: clusterFlags,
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
  async func({ output, heraldNamespace, filename, ...connection }) {
    const changed = readResources(this.readText(filename));
    const { client } = this.connect(connection);
    const snapshot = await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace });
    show(this, output, simulateChange(snapshot, changed));
  },
  parameters: {
    flags: {
      ...clusterFlags,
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

/**
 * 'simulate -f FILE' means 'simulate change -f FILE'. The library's default commands would turn off
 * the completion of the others.
 */
export function withDefaultCommand(words: readonly string[]): readonly string[] {
  const [command = "", next = "", ...rest] = words;
  return command === "simulate" && next.startsWith("-") && !["-h", "--help"].includes(next)
    ? [command, "change", next, ...rest]
    : words;
}

function show(context: CliContext, output: Output, simulation: Simulation): void {
  print(context, output, { data: simulation, text: () => describe(simulation) });
  if (simulation.errors.length > 0 || simulation.moves.some(({ to }) => to === undefined)) {
    context.process.exitCode = PROBLEMS_FOUND;
  }
}

function describe({ moves, errors }: Simulation): string {
  if (errors.length > 0) {
    return `This change has no effect:\n${errors.map((error) => `  ${error}\n`).join("")}`;
  }
  if (moves.length === 0) return "No address moves.\n";
  return tableOf(
    ["SERVICE", "ADDRESS", "FROM", "TO", "WHAT HAPPENS"],
    moves.map(({ service, addresses, from = "-", to = "-", message }: Move) => [
      service,
      addresses.join(","),
      from,
      to,
      message,
    ]),
  );
}

/** @throws CliError */
function readResources(text: string): CustomResource[] {
  let documents: readonly unknown[];
  try {
    documents = loadAll(text);
  } catch (error) {
    throw new CliError(`The file isn't valid YAML: ${messageOf(error)}`);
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
