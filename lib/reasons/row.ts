/** The shape of the rows in the table of reasons, which `reasons.ts` puts together. */

/** What code can ask about a reason, so that no file needs its own list of reasons. */
export type ReasonClass =
  /** In the condition metallb.io/Announced, it says that no node announces the VIP. */
  | "notAnnounced"
  /** In that condition, it doesn't say whether a node announces the VIP. */
  | "maybeAnnounced"
  /** Nodes may announce the VIP. If none does, that can end when the speakers elect a leader. */
  | "leaderless"
  /** The connection test hasn't reached the leader. */
  | "unanswered"
  /** The Service has no ready pod, which is normal while it's new. */
  | "lacksPods"
  /** The advice can change the addresses of a pool. */
  | "changesAddresses"
  /** A pool contains an address that it shouldn't. */
  | "wrongAddress"
  /** Another Service has the requested address, so a problem of a pool isn't the cause. */
  | "addressTaken"
  /** Herald ignores the resource. */
  | "ignoredResource"
  /** Each problem has its own cause, although the fixes read the same. */
  | "independent"
  /** A failed node is the cause if any affected pod is on that node. */
  | "ofAnyLostPod"
  /** Failed nodes are the cause only if all affected pods are on such nodes. */
  | "ofAllLostPods"
  /** The cause is in the state of the cluster, and not in the user's manifests. */
  | "notInManifests"
  /** An installation or upgrade isn't complete, so `status --wait` waits even for a warning. */
  | "unfinished"
  /** The order of two changes can decide the effect. */
  | "dependsOnOrder"
  /** The requests of other Services can decide the effect. */
  | "ofRequests"
  /** The effect concerns the IPs that Services get. */
  | "ofAddresses"
  /** The effect concerns whether and how Services are announced. */
  | "ofTraffic";

/** What holds for a reason wherever it's used. Only one of its rows states that. */
export interface Row {
  readonly classes?: readonly ReasonClass[];
  /** The reasons of other objects' problems that can cause this problem of a Service. */
  readonly causes?: readonly string[];
}

/** A row of a table in docs/reference/conditions-and-events.md. */
export interface DescribedRow extends Row {
  /** Markdown, without a final period. */
  readonly meaning: string;
}

/** A reason of a condition, with its usual status. */
export interface ConditionRow extends DescribedRow {
  readonly status: "True" | "False" | "Unknown";
}

/** A reason of a predicted effect, with its usual severity. */
export interface EffectRow extends DescribedRow {
  readonly severity: "Error" | "Unknown" | "Warning" | "Note";
}

/** Rows by their reason, in the order of the reference. */
export type Rows<T extends Row> = Readonly<Record<string, T>>;
