/** The state of the whole cluster in one line, and problems without repetitions. */
import { isError, type Problem } from "../../../lib/diagnosis/problem.ts";
import { countStates } from "../../../lib/diagnosis/summary/headline.ts";
import { countOf, listOf } from "../../../lib/diagnosis/wording.ts";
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
 * that are down, and then the rest.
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
  if (broken > 0) return { tone: "error", title: sentences.join(" ") };

  sentences.push(describeServices(services));
  if (down.length === 0 && problems.length > 0) {
    sentences.push(`${countOf(problems.length, "problem")} found.`);
  }
  const title = sentences.join(" ");
  if (down.length > 0 || problems.length > 0) return { tone: "warning", title };
  return { tone: services.some(({ health }) => health === "works") ? "good" : "untested", title };
}

function describeServices(services: PageReport["services"]): string {
  if (services.length === 0) return "There is no Service of type LoadBalancer yet.";
  return `${listOf(countStates(services), Infinity)}.`;
}

/**
 * Returns the latest move of a VIP, if the headline may show it. Beside an error, a move reads as
 * the cause, so every error must be about the node that the VIPs have left.
 */
export function incidentForHeadline({ incidents, problems }: PageReport): Incident | undefined {
  const [latest] = incidents;
  const isRelated = ({ reason, subject }: Problem): boolean =>
    reason === "NodeDown" && subject.name === latest?.from;
  return problems.filter(isError).every(isRelated) ? latest : undefined;
}

/** Describes a problem for the headline, with its next step. A command would be too long there. */
export function describeProblem(problem: Problem): string {
  const { message, nextStep, command } = problem;
  const where = command === undefined ? "" : " The command is under Problems.";
  const name = subjectName(problem);
  const prefix = message.startsWith(`${name} `) ? "" : `${name}: `;
  return `${prefix}${message} ${nextStep}${where}`;
}

/** Returns the color of a Service. It's green only if a connection test has reached the Service. */
export function toneOfService({ severity, health }: MapService): Tone {
  return severity ?? (health === "works" ? "good" : "untested");
}

/** Problems with the same severity, reason, and kind of subject. A group is never empty. */
export type ProblemGroup = [Problem, ...Problem[]];

/** Groups similar problems, in the order of their first appearance. */
export function groupProblems(problems: readonly Problem[]): ProblemGroup[] {
  const groups = Map.groupBy(
    problems,
    ({ severity, reason, subject }) => `${severity} ${reason} ${subject.kind}`,
  );
  // The cast is safe, because `Map.groupBy` makes no empty group.
  return [...groups.values()] as ProblemGroup[];
}

/**
 * Returns the name of a problem's subject: "namespace/name" for a Service, and the plain name for
 * anything else.
 */
export function subjectName({ subject: { kind, namespace, name } }: Problem): string {
  return kind === "Service" ? `${namespace}/${name}` : name;
}

/** Returns the label and the color that the page shows for a node, such as "Down" in red. */
export function nodeStateOf(node: MapNode): { readonly tone: Tone; readonly label: string } {
  if (node.isDown) return { tone: "error", label: "Down" };
  if (node.speaker !== "ready") return { tone: "warning", label: "No speaker" };
  if (node.hasBrokenSession) return { tone: "warning", label: "BGP down" };
  if (!node.ready) return { tone: "warning", label: "Not ready" };
  return { tone: "good", label: node.obstacle === undefined ? "Up" : "Excluded" };
}
