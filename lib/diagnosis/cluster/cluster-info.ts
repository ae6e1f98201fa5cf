/** What the answer for every Service depends on, apart from the Service itself. */
import type { Config } from "../../config/config.ts";
import type { BgpConfig } from "../../config/parse-bgp.ts";
import { Coverage, type NodeInfo } from "../../placement/eligibility.ts";
import type { NextHop } from "../reachability/next-hops.ts";
import type { Speakers } from "./speaker-settings.ts";
import type { SessionStatus } from "./speaker-statuses.ts";

export interface ClusterParts {
  /** Herald's own namespace. */
  readonly namespace: string;
  readonly nodes: readonly NodeInfo[];
  /** Names of the nodes that Kubernetes reports as not ready. */
  readonly notReady: ReadonlySet<string>;
  /** Without the resources that have errors. */
  readonly config: Config;
  readonly bgp: BgpConfig;
  readonly sessions: readonly SessionStatus[];
  readonly speakers: Speakers;
  readonly nextHops: readonly NextHop[];
}

/** Build it once, and again after a change of one of its parts. */
export class ClusterInfo {
  readonly parts: ClusterParts;
  /** The speakers decide with the same class. */
  readonly coverage: Coverage;

  constructor(parts: ClusterParts) {
    this.parts = parts;
    // Only the interfaces depend on the own node, and the model doesn't use them.
    this.coverage = new Coverage(parts.config, parts.nodes, {
      ...parts.speakers.settings,
      node: "",
    });
  }
}
