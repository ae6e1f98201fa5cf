/** Which node leads a Service's VIP, by the statuses and the moves of the speakers that run. */
import { type CustomResource, keyOf } from "../../kube/objects.ts";
import {
  leaderAmong,
  statusUpdaterOf,
  type UnreachableReportCounter,
  unreachableReportCounterOf,
} from "../../status/leader.ts";
import { leaderStatus, type LeaderStatus } from "../../status/parse-statuses.ts";
import type { ClusterParts } from "./cluster-info.ts";
import { isStillProxied, keepsVips, mayBeProxied } from "./restarts.ts";
import type { Snapshot } from "./snapshot.ts";

/** Finds the leaders of Services in one state of the cluster. */
export class Leaders {
  readonly #parts: ClusterParts;
  readonly #countUnreachableReports: UnreachableReportCounter;
  readonly #update: ReturnType<typeof statusUpdaterOf>;

  /** @param speakerStatuses have the moves. They can be newer than `parts` */
  constructor(
    parts: ClusterParts,
    speakerStatuses: readonly CustomResource[] = parts.speakerStatuses,
  ) {
    const { ready } = parts.speakers;
    this.#parts = parts;
    this.#countUnreachableReports = unreachableReportCounterOf(speakerStatuses, ready);
    this.#update = statusUpdaterOf(speakerStatuses, ready);
  }

  /**
   * The status of the Service's leader. A ServiceL2Status outlives its speaker, so it counts only
   * while the speaker runs, or while a proxy responder answers for it.
   *
   * @param service "namespace/name"
   * @param trustsProxy whether a proxy responder still answers, if the leader's speaker is away
   */
  of(
    service: string,
    statuses: readonly LeaderStatus[],
    trustsProxy: (node: string) => boolean = () => false,
  ): LeaderStatus | undefined {
    const counts = ({ node }: LeaderStatus): boolean =>
      keepsVips(node, this.#parts, this.#countUnreachableReports) ||
      (mayBeProxied(node, this.#parts) && trustsProxy(node));
    return leaderAmong(
      this.#update(service, statuses).filter(counts),
      this.#countUnreachableReports,
    );
  }
}

/**
 * Returns the ServiceL2Status of each Service's current leader, by "namespace/name". It leaves out
 * the statuses that a failed speaker has left behind.
 */
export function leadersIn(
  snapshot: Snapshot,
  parts: ClusterParts,
): ReadonlyMap<string, LeaderStatus> {
  const services = new Map(snapshot.services.map((service) => [keyOf(service), service]));
  const statuses = Map.groupBy(snapshot.l2Statuses.map(leaderStatus), ({ service }) => service);
  const leaders = new Leaders(parts);
  const found = [...new Set([...statuses.keys(), ...services.keys()])].flatMap((key) => {
    const trustsProxy = (node: string): boolean =>
      isStillProxied(node, services.get(key), snapshot);
    return leaders.of(key, statuses.get(key) ?? [], trustsProxy) ?? [];
  });
  return new Map(found.map((status) => [status.service, status]));
}
