/** The state of the whole cluster in one line, and the words and colors of each state. */
import { isError, type Problem } from "../../../lib/diagnosis/problem.ts";
import { countOf, listOf } from "../../../lib/wording.ts";
import { countStates, headlineOf } from "../../diagnosis/summary/headline.ts";
import type { Incident } from "./incidents.ts";
import type { MapNode, MapService, PageReport } from "./page-report.ts";

/** The color of a state. */
export type Tone = "good" | "untested" | "warning" | "error";

/** The text and the color of the page's headline. */
export interface Summary {
  readonly tone: Tone;
  readonly title: string;
}

/**
 * Sums up the cluster for the page's headline. Services with an error are named first, then nodes
 * that are down, and then the rest. The count and the color are those of `doctor`.
 */
export function summaryOf({ services, nodes, problems }: PageReport): Summary {
  const broken = services.filter(({ severity }) => severity === "error").length;
  const down = nodes.filter(({ isDown }) => isDown).map(({ name }) => name);
  const sentences: string[] = [];
  if (broken > 0) {
    const verb = broken === 1 ? "has" : "have";
    sentences.push(`${broken} of ${countOf(services.length, "Service")} ${verb} an error.`);
  }
  if (down.length > 0) sentences.push(`${listOf(down)} ${down.length === 1 ? "is" : "are"} down.`);
  if (broken === 0) sentences.push(describeServices(services));
  if (problems.length > 0) sentences.push(headlineOf(problems));
  const withoutProblems = services.some(({ health }) => health === "works") ? "good" : "untested";
  return { tone: problems[0]?.severity ?? withoutProblems, title: sentences.join(" ") };
}

function describeServices(services: PageReport["services"]): string {
  if (services.length === 0) return "There is no Service of type LoadBalancer yet.";
  return `${listOf(countStates(services), Infinity)}.`;
}

/**
 * Returns the latest move of a VIP, if the headline may show it instead of a problem. That's so
 * only if nothing else is wrong than that the node which the VIPs have left is down.
 */
export function incidentForHeadline({ incidents, problems }: PageReport): Incident | undefined {
  const [latest] = incidents;
  const isToldByMove = (problem: Problem): boolean =>
    !isError(problem) && problem.reason === "NodeDown" && problem.subject.name === latest?.from;
  return problems.every(isToldByMove) ? latest : undefined;
}

/** Describes a problem for the headline, with its next step. A command would be too long there. */
export function describeProblem(problem: Problem): string {
  const { message, nextStep, command } = problem;
  const where = command === undefined ? "" : " The command is under Problems.";
  const name = subjectName(problem);
  const isNamed = message.startsWith(`${name} `) || problem.reason === "NodeNotReady";
  const prefix = isNamed ? "" : `${name}: `;
  return `${prefix}${message} ${nextStep}${where}`;
}

/** Returns the color of a Service. It's green only if a connection test has reached the Service. */
export function toneOfService({ severity, health }: MapService): Tone {
  return severity ?? (health === "works" ? "good" : "untested");
}

/** The name that the page shows for each state of a Service. */
export const STATE_LABELS = {
  reachable: "Reachable",
  untested: "Not tested",
  uncertain: "Uncertain",
  degraded: "Degraded",
  unreachable: "Unreachable",
  starting: "Starting",
  pending: "No address",
} as const;

/** Whether the problem is about this object. A problem can be about a list of nodes. */
export function concerns(problem: Problem, kind: string, name: string): boolean {
  const { subject } = problem;
  if (subject.kind === `${kind}s`) return subject.name.split(/,? /).includes(name);
  return subject.kind === kind && subjectName(problem) === name;
}

/**
 * Returns the name of a problem's subject: "namespace/name" for a Service, and the plain name for
 * anything else.
 */
export function subjectName({ subject: { kind, namespace, name } }: Problem): string {
  return kind === "Service" ? `${namespace}/${name}` : name;
}

/** The name of a node without its domain. A name that is an IP address stays whole. */
export function hostName(name: string): string {
  return name.replace(/\.[a-z].*/, "");
}

/** Returns the label and the color that the page shows for a node, such as "Down" in red. */
export function nodeStateOf(node: MapNode): { readonly tone: Tone; readonly label: string } {
  if (node.isDown) return { tone: "error", label: "Down" };
  if (node.speaker !== "ready") return { tone: "warning", label: "No speaker" };
  if (node.hasBrokenSession) return { tone: "warning", label: "BGP down" };
  if (!node.ready) return { tone: "warning", label: "Not ready" };
  return { tone: "good", label: node.obstacle === undefined ? "Up" : "Excluded" };
}
