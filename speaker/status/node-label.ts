/** A Node's name as the value of a label. */
import { createHash } from "node:crypto";

const maxLabelLength = 63;
const digestLength = 8;

/**
 * The name of a Node can have 253 characters, but the value of a label only 63. A longer name is
 * cut, and gets a digest to keep it unique.
 */
export function nodeLabelValue(node: string): string {
  if (node.length <= maxLabelLength) return node;
  const digest = createHash("sha256").update(node).digest("hex").slice(0, digestLength);
  return `${node.slice(0, maxLabelLength - digestLength - 1)}-${digest}`;
}
