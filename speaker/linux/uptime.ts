import { uptime } from "node:os";

/** Time since this node's kernel has booted. */
export function uptimeMs(): number {
  return uptime() * 1000;
}
