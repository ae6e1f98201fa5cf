import { networkInterfaces } from "node:os";

/** Whether an interface with a carrier has the address (canonical text), even if it's `lo`. */
export function hasOwnAddress(address: string): boolean {
  return Object.values(networkInterfaces()).some((addresses = []) =>
    addresses.some((own) => own.address === address),
  );
}
