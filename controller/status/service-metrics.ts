/**
 * The state of each Service as a metric. It's read from the conditions, so a replica that becomes
 * active reports what the previous one did, and an alert continues.
 */
import { Gauge, type Registry } from "@prometheus-io/client";
import { conditionOf } from "../../lib/assignment/conditions.ts";
import { ADDRESS_ASSIGNED, ANNOUNCED } from "../../lib/config/service-conditions.ts";
import { keyOf, type Service } from "../../lib/kube/objects.ts";
import { nonEmpty } from "../../lib/non-empty.ts";

/** Where the metrics about Services get their data at each scrape. */
export interface ServiceMetricsOptions {
  /** Class of the Services that Herald handles. Undefined for Services without a class. */
  readonly lbClass: string | undefined;
  /** Whether the controller has read the Services and the pools. */
  readonly isSynced: () => boolean;
  readonly services: () => readonly Service[];
  /** The pool with the addresses of a Service ("namespace/name"). */
  readonly poolOf: (service: string) => string | undefined;
  /** Whether another program keeps overwriting the addresses of a Service ("namespace/name"). */
  readonly isContested: (service: string) => boolean;
}

interface State {
  readonly state: "reachable" | "untested" | "uncertain" | "unreachable" | "pending";
  readonly reason: string;
}

/**
 * The state of a Service whose status another load balancer keeps overwriting. It can't be read
 * from the conditions, because that load balancer overwrites them too.
 */
const CONTESTED: State = { state: "unreachable", reason: "StatusContested" };

/**
 * Adds herald_service_state, with one series for each Service, and herald_controller_active. The
 * alerts use the second one to tell a deleted Service from a change of the active replica.
 */
export function registerServiceMetrics(registry: Registry, options: ServiceMetricsOptions): void {
  const { lbClass, isSynced, services, poolOf, isContested } = options;
  const isOwn = ({ spec }: Service): boolean =>
    spec.type === "LoadBalancer" && nonEmpty(spec.loadBalancerClass) === lbClass;
  registry.registerMetric(
    new Gauge({
      name: "herald_service_state",
      help:
        "1 for each Service, with the reason of its conditions. " +
        "The state is reachable, untested, uncertain, unreachable, or pending.",
      labelNames: ["service", "pool", "state", "reason"],
      registers: [],
      collect() {
        this.reset();
        if (!isSynced()) return;
        for (const object of services().filter(isOwn)) {
          const service = keyOf(object);
          const state = isContested(service) ? CONTESTED : stateOf(object);
          this.set({ service, pool: poolOf(service) ?? "", ...state }, 1);
        }
      },
    }),
  );
  registry.registerMetric(
    new Gauge({
      name: "herald_controller_active",
      help: "1 once the active controller has read the Services.",
      registers: [],
      collect() {
        this.set(isSynced() ? 1 : 0);
      },
    }),
  );
}

function stateOf({ status }: Service): State {
  if ((status?.loadBalancer?.ingress ?? []).length === 0) {
    const assigned = conditionOf(status?.conditions, ADDRESS_ASSIGNED);
    const reason = assigned?.status === "False" ? assigned.reason : "NotAssignedYet";
    return { state: "pending", reason };
  }
  const announced = conditionOf(status?.conditions, ANNOUNCED);
  if (announced === undefined) return { state: "uncertain", reason: "NotAnnouncedYet" };
  const { reason } = announced;
  if (announced.status === "False") return { state: "unreachable", reason };
  if (announced.status !== "True") return { state: "uncertain", reason };
  return { state: reason === "Reachable" ? "reachable" : "untested", reason };
}
