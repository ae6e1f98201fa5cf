/**
 * The Services whose status another program keeps overwriting. The controller can't report this in
 * the status of those Services, so it lists them in its ConfigurationState.
 */
import { IP_ALLOCATED_FROM_POOL } from "../config/annotations.ts";
import type { Fault } from "./network-faults.ts";

/** Name of the controller's ConfigurationState. */
export const CONTROLLER_STATE = "controller";
/**
 * The maximum number of entries in `status.contestedServices`. One cause affects all Services, so a
 * few are enough to find it.
 */
export const MAX_CONTESTED_SERVICES = 100;
/**
 * While another program keeps overwriting a Service's status, the controller rewrites that status,
 * and renews the Service's entry in the list, at least this often (milliseconds).
 */
export const MAX_REWRITE_INTERVAL_MS = 40_000;
/**
 * How long an entry of `status.contestedServices` stays valid (milliseconds). If it wasn't renewed
 * in this time, the overwriting has stopped.
 */
export const CONTESTED_ENTRY_TTL_MS = MAX_REWRITE_INTERVAL_MS + 10_000;

/** What the other program overwrites: the addresses, or only an annotation or a condition. */
export type OverwriteReason = "StatusContested" | "MetadataContested";

/** An entry of `status.contestedServices`: a Service whose status another program overwrites. */
export interface ContestedService {
  /** The Service's key, "namespace/name". */
  readonly service: string;
  readonly reason: OverwriteReason;
  /** When the controller last noticed an overwrite (RFC 3339). */
  readonly at: string;
}

/** The message and the advice for each kind of overwrite, for events and for `kubectl herald`. */
export const OVERWRITE_FAULTS: Readonly<Record<OverwriteReason, Fault>> = {
  StatusContested: {
    reason: "StatusContested",
    message:
      "Another program keeps overwriting the IP addresses in the status of this Service. " +
      "This usually means that two load balancers are active.",
    nextStep:
      "Turn off the other one. On k3s, use --disable servicelb. " +
      "With Cilium, delete each CiliumLoadBalancerIPPool that selects this Service.",
  },
  MetadataContested: {
    reason: "MetadataContested",
    message:
      "Another program keeps undoing what Herald records on this Service: the annotation " +
      `${IP_ALLOCATED_FROM_POOL}, or a condition. The Service keeps its IP addresses.`,
    nextStep: "Configure the operator or the tool that manages the Service to leave them alone.",
  },
};
