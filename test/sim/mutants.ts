/**
 * Mutation testing for the checkers. A mutant is the election with one deliberate defect, which is
 * added from outside. It must violate the invariant that it names. Otherwise, the checker of that
 * invariant could pass whatever the election does.
 */

import type { ElectionOutput, Elector } from "../../speaker/election/election-protocol.ts";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import type { ElectorFactory } from "./cluster.ts";
import { electors } from "./electors.ts";
import { intercept } from "./intercept.ts";
import { returningNode } from "./scenarios/deaths.ts";
import { deadGateway } from "./scenarios/isolation.ts";

/** An election with one deliberate defect, and the invariant whose checker must detect it. */
export interface Mutant {
  readonly name: string;
  /** What is wrong with this election. */
  readonly defect: string;
  /** The invariant that the defect must violate, in the words of its checker. */
  readonly invariant: string;
  /** The scenario or the case of the search that triggers the defect, instead of random seeds. */
  readonly scenario?: string;
  readonly elector: ElectorFactory;
}

function election(...[options, random, wallMs]: Parameters<ElectorFactory>): Elector {
  const factory = electors["election"];
  if (factory === undefined) throw new Error("no election");
  return factory(options, random, wallMs);
}

/** Whether an output of the election is a datagram that says which VIPs a node leads. */
function hasClaims(output: ElectionOutput): boolean {
  if (output.kind !== "datagram") return false;
  const message = new Envelopes([], { next: () => 0 }).open("", output.bytes);
  return message === "part" || (typeof message !== "string" && message.body.kind === "update");
}

/** All mutants. `npm run sim -- --mutants` and `mutants.test.ts` run them. */
export const mutants: readonly Mutant[] = [
  {
    name: "naive",
    defect: "the first candidate with a recent message leads, without claims or probes",
    invariant: "no needless cut",
    scenario: returningNode.name,
    elector: electors["naive"] ?? election,
  },
  {
    name: "claims",
    defect: "claims never reach anybody",
    invariant: "no two leaders that can learn of each other",
    elector: (options, random, wallMs) =>
      intercept(election(options, random, wallMs), (handle, input) =>
        handle(input).filter((output) => !hasClaims(output)),
      ),
  },
  {
    name: "tables",
    defect: "no node ever learns that its table is complete, so that no address has a leader",
    invariant: "no needless outage",
    elector: (options, random, wallMs) =>
      intercept(election(options, random, wallMs), (handle, input) =>
        input.kind === "ready" ? [] : handle(input),
      ),
  },
  {
    name: "silent responder",
    defect: "an isolated node answers no ARP request for a provisional claim",
    invariant: "no needless outage",
    scenario: deadGateway.name,
    elector: (options, random, wallMs) => {
      const real = election(options, random, wallMs);
      const wrapper = intercept(real, (handle, input) => handle(input));
      return Object.defineProperty(wrapper, "isRecovering", { get: () => real.isIsolated });
    },
  },
  {
    name: "terms",
    defect: "terms start at 1 if no node remembers higher ones",
    invariant: "terms only grow",
    scenario: "3x1 crash@one-by-one:6",
    elector: (options, random) => election(options, random, () => 1),
  },
  {
    name: "suspicion",
    defect: "silence of 60 ms is death, whatever the kernel says",
    invariant: "no needless cut",
    elector: (options, random, wallMs) => {
      const profile = {
        ...options.profile,
        probeIntervalMs: 30,
        retryIntervalMs: 10,
        suspicionTimeoutMs: 60,
      };
      return election({ ...options, profile }, random, wallMs);
    },
  },
  {
    name: "phantom frames",
    defect: "nodes count frames that never arrived",
    invariant: "no needless cut",
    elector: (options, random, wallMs) =>
      intercept(election(options, random, wallMs), (handle, input) => {
        if (input.kind !== "timeout") return handle(input);
        return [...handle(input), ...handle({ kind: "frame" })];
      }),
  },
  {
    name: "no failback",
    defect: "the leader stays among equals, also with `failback: rank`",
    invariant: "the first node in the order leads in the end",
    elector: (options, random, wallMs) =>
      election({ ...options, failback: "sticky" }, random, wallMs),
  },
];
