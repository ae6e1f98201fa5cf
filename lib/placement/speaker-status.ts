/**
 * The content of a SpeakerStatus (crds/speakerstatus.yaml): what the speaker of one node observes.
 * The object has the name of that node. The API server enforces the types and the limits.
 */
import type { CustomResource } from "../kube/objects.ts";

/** Most entries of `deadNodes`. */
export const MAX_DEAD_NODES = 100;

export interface SpeakerStatus {
  /** The nodes that this speaker's failure detector has declared dead, and that still are. */
  readonly deadNodes?: readonly DeadNode[];
}

export interface DeadNode {
  readonly node: string;
  /** When it stopped answering (RFC 3339), by the reporter's clock. */
  readonly since: string;
}

export function speakerStatusOf({ status }: CustomResource): SpeakerStatus {
  // The CRD's schema guarantees the shape.
  return (status ?? {}) as SpeakerStatus;
}
