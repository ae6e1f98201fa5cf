/**
 * Decides which addresses this node announces, and on which interfaces, without membership. Every
 * candidate counts as alive, and the first in rank announces. With membership, the agreement does
 * the same with claims.
 */

import { rank } from "../../lib/placement/rank.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import type {
  AddressRow,
  LostReason,
  LeadershipOutput,
  LeadReason,
} from "./claims/claims-protocol.ts";
import { sameInterfaces } from "./claims/group-table.ts";
import type { ElectionInput, ElectionOutput, Elector } from "./election-protocol.ts";

interface Known {
  readonly row: AddressRow;
  readonly isFirst: boolean;
  /**
   * Where this node announces the address. "blocked": it is first, but has no usable interface.
   * Undefined: another node is first.
   */
  announced: readonly NetworkInterface[] | "blocked" | undefined;
}

export class FirstInRank implements Elector {
  readonly #node: string;
  readonly #known = new Map<string, Known>();
  #usable: readonly NetworkInterface[] = [];

  /** @param node name of this node, as in the candidates */
  constructor(node: string) {
    this.#node = node;
  }

  /**
   * An address that this node leads, and whose interfaces went away, is first `lost` and then
   * `blocked`.
   */
  handle(input: ElectionInput): ElectionOutput[] {
    switch (input.kind) {
      case "row": {
        const { row } = input;
        const before = this.#known.get(row.address);
        // Reports a blocked address again if other interfaces are missing now.
        const announced =
          before?.announced === "blocked" &&
          String(before.row.interfaces) !== String(row.interfaces)
            ? undefined
            : before?.announced;
        const known = {
          row,
          isFirst: rank(row.group, row.candidates)[0] === this.#node,
          announced,
        };
        this.#known.set(row.address, known);
        return this.#settle(known, "FirstInRank");
      }
      case "removeRow":
        return this.#remove(input.address, "Removed");
      case "interfaces": {
        const usable = input.interfaces.filter((candidate) => candidate.usable);
        // Most interfaces that come and go on a node aren't usable. They must not cause a check of
        // all addresses.
        if (sameInterfaces(usable, this.#usable)) return [];
        this.#usable = usable;
        return [...this.#known.values()].flatMap((known) =>
          this.#settle(known, "InterfacesChanged"),
        );
      }
      case "stop":
        return [
          ...[...this.#known.keys()].flatMap((address) => this.#remove(address, "Stopping")),
          { kind: "stopped" },
        ];
      default:
        return [];
    }
  }

  nextTimeout(): undefined {
    return undefined;
  }

  #remove(address: string, reason: LostReason): LeadershipOutput[] {
    const announced = this.#known.get(address)?.announced;
    this.#known.delete(address);
    return announced === undefined ? [] : [{ kind: "lost", address, reason }];
  }

  /** Updates what this node announces of an address. */
  #settle(known: Known, cause: LeadReason): LeadershipOutput[] {
    const { address, interfaces: wanted } = known.row;
    const before = known.announced;
    const isLed = before !== undefined && before !== "blocked";
    if (!known.isFirst) {
      known.announced = undefined;
      return before === undefined ? [] : [{ kind: "lost", address, reason: "NotFirstInRank" }];
    }
    const interfaces = this.#usable.filter(({ name }) => wanted === "all" || wanted.includes(name));
    if (interfaces.length > 0) {
      known.announced = interfaces;
      if (isLed && sameInterfaces(before, interfaces)) return [];
      return [
        {
          kind: "leads",
          address,
          reason: isLed ? "InterfacesChanged" : cause,
          interfaces,
          taken: !isLed,
        },
      ];
    }
    known.announced = "blocked";
    const lost: LeadershipOutput[] = isLed
      ? [{ kind: "lost", address, reason: "NoUsableInterface" }]
      : [];
    return before === "blocked" ? [] : [...lost, { kind: "blocked", address, wanted }];
  }
}
