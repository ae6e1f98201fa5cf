/** A Node's name as the value of a label. */
import { hash } from "node:crypto";

/** Kubernetes' limit for the value of a label. */
const MAX_LABEL_LENGTH = 63;
/** Hex digits of the digest. With fewer, two long names are more likely to get the same value. */
const DIGEST_LENGTH = 8;

/**
 * Returns a label value for a Node's name. The name can have 253 characters, but a label value only
 * 63. A longer name is truncated, and gets a digest to keep it unique.
 */
export function nodeLabelValue(node: string): string {
  if (node.length <= MAX_LABEL_LENGTH) return node;
  const digest = hash("sha256", node, "hex").slice(0, DIGEST_LENGTH);
  return `${node.slice(0, MAX_LABEL_LENGTH - DIGEST_LENGTH - 1)}-${digest}`;
}
