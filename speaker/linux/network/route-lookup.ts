/** Asks the kernel for the route to an address, as `ip route get` does. Needs no capability. */

import type { IpAddress } from "../../../lib/net/ip-address.ts";
import { DecodeError } from "../../wire/decode-error.ts";
import { close, hostByteOrder, openNetlinkDescriptor, receive, sendToKernel } from "../libc.ts";
import { SysError } from "../sys-error.ts";
import { decodeNetlinkMessages, encodeRouteRequest } from "./netlink-message.ts";

/** The buffer for the kernel's answer, which has a few hundred bytes. */
const buffer = new Uint8Array(4096);

/** The index of the interface that leads to the address. Undefined without a route or an answer. */
export function interfaceTo(address: IpAddress): number | undefined {
  try {
    return lookUp(address);
  } catch (error) {
    // Give up on this lookup. It's for a client's ARP or NDP request, which the client repeats.
    if (error instanceof SysError || error instanceof DecodeError) return undefined;
    throw error;
  }
}

function lookUp(address: IpAddress): number | undefined {
  const fd = openNetlinkDescriptor();
  try {
    // The kernel answers during this call.
    sendToKernel(fd, encodeRouteRequest(address, hostByteOrder));
    const length = receive(fd, buffer) ?? 0;
    const [answer] = decodeNetlinkMessages(buffer.subarray(0, length), hostByteOrder);
    return answer?.kind === "route" ? answer.interfaceIndex : undefined;
  } finally {
    close(fd);
  }
}
