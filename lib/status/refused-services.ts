/**
 * The Services whose status the API server refuses to update. The controller lists them in its
 * ConfigurationState, because it can't write a condition, and because tenants can forge events.
 */
import type { CustomResource } from "../kube/objects.ts";
import { CONTROLLER_STATE } from "./contested-services.ts";
import type { Fault } from "./network-faults.ts";
import { fieldsOf } from "./parse-statuses.ts";

/** An entry of `status.refusedServices`. */
export interface RefusedService {
  /** The Service's key, "namespace/name". */
  readonly service: string;
  /** The API server's message. It can quote what a tenant has written into the Service. */
  readonly message: string;
}

/** The starts of the API server's messages. What follows them is free text. */
const BY_WEBHOOK = /^(admission webhook "\S+") denied the request/;
const BY_POLICY =
  /^services \S+ is forbidden: (ValidatingAdmissionPolicy '\S+')(?: with binding \S+)? denied /;
/** The messages for the limit of 256 KiB on annotations, and for etcd's limits on an object. */
const TOO_LARGE = [
  /^Service \S+ is invalid: \[?metadata\.annotations: Too long/,
  /^etcdserver: request is too large/,
  /^rpc error: code = ResourceExhausted desc = .* message larger than max/,
];

/** Reads the refused Services from the controller's ConfigurationState, among all `states`. */
export function refusedServicesOf(states: readonly CustomResource[]): readonly RefusedService[] {
  const state = states.find(({ metadata }) => metadata.name === CONTROLLER_STATE);
  // The cast is safe, because the CRD's schema guarantees the shape of this field.
  return (fieldsOf(state?.status)["refusedServices"] ?? []) as RefusedService[];
}

/** The webhook or the policy that has denied a request, if the API server's message names one. */
export function deniedBy(message: string): string | undefined {
  return (BY_WEBHOOK.exec(message) ?? BY_POLICY.exec(message))?.[1];
}

/** Whether the API server's message says that the Service has no room for Herald's update. */
export function isTooLarge(message: string): boolean {
  return TOO_LARGE.some((pattern) => pattern.test(message));
}

/** Explains the API server's message, for events and for `kubectl herald`. */
export function describeRefusedStatus(message: string): Fault {
  const advice = adviceFor(message);
  const quote = message.replace(/\.$/, "");
  return {
    reason: "StatusRefused",
    message: `Herald can't update the status of this Service. The API server said: "${quote}".`,
    nextStep: `${advice} Herald keeps trying, and tries at once when the Service changes.`,
  };
}

function adviceFor(message: string): string {
  if (isTooLarge(message)) {
    return (
      "The Service is so large that Herald's annotation or status doesn't fit. " +
      "Make it smaller, for example by shortening its annotations."
    );
  }
  // Herald's own policy is recognized by its messages, because its name depends on the release.
  const isOwnPolicy = message.replace(BY_POLICY, "").startsWith("request: Herald's controller ");
  return isOwnPolicy
    ? "That is Herald's own policy, so a mutating webhook probably adds a label or an annotation " +
        "to Herald's request. Exclude the resource services/status from that webhook. " +
        "If there is none, remove any invalid UTF-8 from the Service's metadata."
    : `Change the ${deniedBy(message) ?? "webhook or policy that causes this"}, ` +
        "so that Herald's controller can update the resource services/status.";
}
