/** Counts the endpoints of a Service on each node. */

/** Which nodes have usable endpoints of a Service. */
export interface ServingEndpoints {
  /** The cluster has at least one usable endpoint, even if its node is unknown. */
  readonly any: boolean;
  /** Number of usable endpoints, by the name of their node. */
  readonly nodes: ReadonlyMap<string, number>;
  /**
   * Number of terminating endpoints that still serve, by node. Empty if no endpoint is ready,
   * because `nodes` then counts the terminating ones.
   */
  readonly terminating: ReadonlyMap<string, number>;
  /** The nodes whose ready pods all belong to a ReplicaSet that has a terminating pod. */
  readonly outdated?: ReadonlySet<string>;
}

/** An endpoint of an EndpointSlice. Each of its conditions can be absent. */
export interface EndpointInfo {
  readonly nodeName?: string | undefined;
  readonly ready?: boolean | undefined;
  readonly serving?: boolean | undefined;
  readonly terminating?: boolean | undefined;
  /** The pod's name without its random suffix. For a Deployment, that names the ReplicaSet. */
  readonly replicaSet?: string | undefined;
}

/**
 * Counts the usable endpoints of a Service on each node. Those are the ready endpoints, and
 * Kubernetes defines an unknown readiness as ready. If none is ready, the terminating endpoints
 * that still serve are used.
 */
export function servingEndpointsOf(endpoints: Iterable<EndpointInfo>): ServingEndpoints {
  const all = [...endpoints];
  const ready = all.filter((endpoint) => endpoint.ready ?? true);
  const terminating = all.filter(
    (endpoint) => endpoint.ready === false && endpoint.serving === true,
  );
  if (ready.length === 0) {
    return { any: terminating.length > 0, nodes: countByNode(terminating), terminating: new Map() };
  }
  const serving = { any: true, nodes: countByNode(ready), terminating: countByNode(terminating) };
  const shrinking = new Set(
    all.flatMap((each) => (each.terminating ? (each.replicaSet ?? []) : [])),
  );
  const current = ready.filter(
    ({ replicaSet }) => replicaSet === undefined || !shrinking.has(replicaSet),
  );
  if (current.length === 0 || current.length === ready.length) return serving;
  const updated = countByNode(current);
  const outdated = [...serving.nodes.keys()].filter((node) => !updated.has(node));
  return { ...serving, outdated: new Set(outdated) };
}

function countByNode(endpoints: readonly EndpointInfo[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { nodeName } of endpoints) {
    if (nodeName !== undefined) counts.set(nodeName, (counts.get(nodeName) ?? 0) + 1);
  }
  return counts;
}
