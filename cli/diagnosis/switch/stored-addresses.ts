/** Compares the IPs in the statuses with those that the other load balancer would leave there. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { namespacedNameOf } from "../../../lib/kube/objects.ts";
import { familyOf } from "../../../lib/net/ip-address.ts";
import { listOf } from "../../../lib/wording.ts";
import { describeAddresses, type ServiceEffect } from "../change/address-effects.ts";
import { type AssignedService, type ClusterOutcome, outcomeOf } from "../change/cluster-outcome.ts";
import type { Effect } from "../change/effect.ts";
import { type AssumedSpeakers, viewWithSpeakers } from "../view/cluster-view.ts";

/** The outcome of the stored objects, once a controller and these speakers have started. */
export function outcomeWith(snapshot: Snapshot, speakers: AssumedSpeakers): ClusterOutcome {
  // Placing the Services at today's IPs takes a fifth of the time, and nothing would read it.
  const view = viewWithSpeakers({ ...snapshot, services: [] }, speakers);
  return outcomeOf({ ...view, snapshot: { ...view.snapshot, services: snapshot.services } });
}

/** The IPs that the Service has today, and wouldn't keep. */
export function lostBy({ stored, addresses }: AssignedService): string[] {
  return stored.filter((address) => !addresses.includes(address));
}

/** The error that says which IPs the Service would lose, and why. */
export function addressLossOf(service: AssignedService): Omit<ServiceEffect, "nextStep"> {
  const lost = lostBy(service);
  const why = lost.flatMap((address) => service.whyLost.get(address) ?? [])[0];
  const what = `Would lose ${listOf(lost)}, and have ${describeAddresses(service)}.`;
  const families = service.addresses.map(familyOf);
  const isReplaced = lost.every((address) => families.includes(familyOf(address)));
  return {
    severity: "error",
    reason: isReplaced ? "ChangesAddress" : "LosesAddress",
    message: `${what} ${why ?? service.unmet?.message ?? ""}`.trim(),
  };
}

/** For each IP, the Services that have it today. */
export function holdersOf(
  services: readonly AssignedService[],
): ReadonlyMap<string, readonly AssignedService[]> {
  const uses = services.flatMap((service) => service.stored.map((ip) => ({ ip, service })));
  const byIp = [...Map.groupBy(uses, ({ ip }) => ip)];
  return new Map(byIp.map(([ip, same]) => [ip, same.map(({ service }) => service)]));
}

/** Gives the effects that exist the Service as their subject. */
export function aboutService(
  { object }: AssignedService,
  effects: readonly (ServiceEffect | undefined)[],
): Effect[] {
  const subject = { kind: "Service", ...namespacedNameOf(object.metadata) };
  return effects.flatMap((effect) => (effect === undefined ? [] : { ...effect, subject }));
}
