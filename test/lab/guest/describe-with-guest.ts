import { describe } from "vitest";
import type { Lab } from "../../../lab/lab.ts";
import { withSkipReason } from "../../skip-reason.ts";
import { type OnLabOptions, describeOnLab } from "../describe-on-lab.ts";
import { Guest, heraldWithGuest, whyNoGuest } from "./guest.ts";

/**
 * Declares a group of tests with its own lab, in which node1 is a guest: a QEMU virtual machine
 * with Debian's kernel. At first, the guest has one network card, and no kube-proxy. The group is
 * skipped if this machine can't run a guest.
 */
export function describeWithGuest(
  title: string,
  options: Pick<OnLabOptions, "name" | "nodes"> & { readonly usesNftables?: true },
  define: (lab: () => Lab, guest: () => Guest) => void,
): void {
  const prepare = (lab: Lab): Promise<void> => new Guest(lab).boot();
  const herald = heraldWithGuest(options.usesNftables);
  const reason = whyNoGuest();
  describe.skipIf(reason)(withSkipReason("on Debian's kernel", reason), () => {
    describeOnLab(title, { ...options, herald, prepare }, (lab) =>
      define(lab, () => new Guest(lab())),
    );
  });
}
