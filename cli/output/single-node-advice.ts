/** The advice that `doctor` and `simulate drain` give about pods that are all on one node. */

import { countOf, listOf } from "../../lib/wording.ts";
import type { SingleNodeControllers } from "../diagnosis/reports/single-node-controllers.ts";
import {
  SINGLE_NODE_ADVICE,
  type SingleNodeService,
} from "../diagnosis/reports/single-node-services.ts";
import { type Block, command, paragraph, toned } from "./blocks.ts";

const INDENT = "  ";

/** Shows the advice about Services whose pods are all on one node. Empty if there are none. */
export function describeSingleNodeServices(services: readonly SingleNodeService[]): Block[] {
  if (services.length === 0) return [];
  const subject = countOf(services.length, "Service");
  const title = `${subject} ${services.length === 1 ? "has" : "have"} pods on only one node`;
  const lines = [...Map.groupBy(services, ({ node }) => node)].map(([node, ofNode]) => {
    const names = ofNode.map(({ service }) => service);
    return paragraph(`${node}: ${listOf(names, Infinity)}`, INDENT + INDENT);
  });
  return [
    heading(title),
    ...lines,
    paragraph(SINGLE_NODE_ADVICE.message, INDENT),
    paragraph(SINGLE_NODE_ADVICE.nextStep, INDENT),
  ];
}

/** Shows the advice about controller replicas that all run on one node. Empty if there is none. */
export function describeSingleNodeControllers(advice: SingleNodeControllers | undefined): Block[] {
  if (advice === undefined) return [];
  return [
    heading(`All replicas of Herald's controller are on ${advice.node}`),
    paragraph(advice.message, INDENT),
    paragraph(advice.nextStep, INDENT),
    command(advice.command, INDENT + INDENT),
  ];
}

function heading(title: string): Block {
  return paragraph([toned("faint", "ADVICE"), "  ", toned("strong", title)]);
}
