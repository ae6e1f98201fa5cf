import { networkInterfaces } from "node:os";
import { withLastResult } from "../last-result.ts";

/** The addresses of each interface with a carrier. If they can't be read, the last known ones. */
export const ownAddresses = withLastResult(networkInterfaces, {});

/** Whether an interface with a carrier has the address (canonical text), even if it's `lo`. */
export function hasOwnAddress(address: string): boolean {
  return Object.values(ownAddresses()).some((addresses = []) =>
    addresses.some((own) => own.address === address),
  );
}
