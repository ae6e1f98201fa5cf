/**
 * The event that a speaker records when conflict detection (an ARP probe, RFC 5227) finds another
 * machine with the VIP of a Service. The controller and `kubectl herald` parse its message, so its
 * first two sentences must not change.
 */

/** Reason of the event. */
export const ADDRESS_CONFLICT = "AddressConflict";

/** Another machine, and the address that it uses. */
export interface AddressConflict {
  readonly address: string;
  readonly mac: string;
}

export function describeConflict({ address, mac }: AddressConflict): string {
  return (
    `Another machine uses ${address}. Its MAC address is ${mac}. ` +
    "Remove the address from that machine, or from the pool."
  );
}

/** Undefined if the text isn't from `describeConflict`. */
export function readConflict(message: string): AddressConflict | undefined {
  const [, address, mac] =
    /^Another machine uses (\S+)\. Its MAC address is ([\da-f:]+)\./.exec(message) ?? [];
  return address === undefined || mac === undefined ? undefined : { address, mac };
}
