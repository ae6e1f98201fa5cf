/**
 * The Services whose status another program keeps overwriting. The controller can't say that in
 * their own status, so it lists them in its ConfigurationState.
 */

/** Name of the controller's ConfigurationState. */
export const CONTROLLER_STATE = "controller";
/** Most entries. One cause affects all Services, so a few are enough to find it. */
export const MAX_CONTESTED = 100;
/** An entry counts for this long (milliseconds). The controller renews it every 10 seconds. */
export const CONTESTED_MS = 30_000;

export interface ContestedService {
  /** "namespace/name". */
  readonly service: string;
  /** When the controller noticed it last (RFC 3339). */
  readonly at: string;
}

export const STATUS_CONTESTED = {
  reason: "StatusContested",
  message:
    "Another program keeps overwriting the status of this Service. " +
    "This usually means that two load balancers are active.",
  nextStep: "Turn off the other one (on k3s: --disable servicelb), or set a loadBalancerClass.",
} as const;
