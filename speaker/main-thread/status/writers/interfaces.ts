/** Reports this node's interfaces, so that the plugin can predict which node leads a VIP. */
import type { FromPacketThread } from "../../../both-threads/thread-protocol.ts";
import { describeInterfaces } from "../../../election/vip/interfaces.ts";
import type { SpeakerStatusWriter } from "./speaker-status.ts";

/** Copies what the other speakers learn about this node's interfaces to its SpeakerStatus. */
export function reportInterfaces(
  message: FromPacketThread,
  reports: Pick<SpeakerStatusWriter, "update">,
): void {
  if (message.kind !== "started" && message.kind !== "interfaces") return;
  const interfaces = describeInterfaces(message.interfaces).interfaces.map(
    ({ name, addresses, hasIpv6, isSecondary, isHostOnly }) => ({
      name,
      addresses: addresses.map(({ address, prefixLength }) => `${address}/${prefixLength}`),
      ...(hasIpv6 && { hasIpv6 }),
      ...(isSecondary && { isSecondary }),
      ...(isHostOnly && { isHostOnly }),
    }),
  );
  reports.update({ interfaces });
}
