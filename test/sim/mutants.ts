/**
 * Canaries: the tested machine with one error on purpose, added from outside. The invariant for
 * this error must find it. Otherwise, the simulation doesn't check this invariant.
 */

import type { ElectionOutput, Elector } from "../../speaker/election/election-protocol.ts";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import type { ElectorFactory } from "./cluster.ts";
import { electors } from "./electors.ts";
import { intercept } from "./intercept.ts";
import { receivesNothing } from "./scenarios/deaths.ts";
import { partitionedWithGateway } from "./scenarios/terms.ts";

export interface Mutant {
  readonly name: string;
  /** Description of the error. */
  readonly defect: string;
  /** The invariant that must find it. */
  readonly invariant: string;
  /** Name of the scenario that finds it, instead of random seeds. */
  readonly scenario?: string;
  readonly elector: ElectorFactory;
}

function election(...[options, random, wallMs]: Parameters<ElectorFactory>): Elector {
  const factory = electors["election"];
  if (factory === undefined) throw new Error("no election");
  return factory(options, random, wallMs);
}

/** Whether an output contains claims. */
function hasClaims(output: ElectionOutput): boolean {
  if (output.kind !== "datagram") return false;
  const message = new Envelopes([], { next: () => 0 }).open("", output.bytes);
  return message === "part" || (typeof message !== "string" && message.body.kind === "update");
}

export const mutants: readonly Mutant[] = [
  {
    name: "naive",
    defect: "the first candidate with a recent message leads, without claims or probes",
    invariant: "a node that receives nothing takes no address at first",
    scenario: receivesNothing.name,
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
    invariant: "one leader",
    elector: (options, random, wallMs) =>
      intercept(election(options, random, wallMs), (handle, input) =>
        input.kind === "ready" ? [] : handle(input),
      ),
  },
  {
    name: "terms",
    defect: "terms start at 1 if no node remembers higher ones",
    invariant: "terms only grow",
    elector: (options, random) => election(options, random, () => 1),
  },
  {
    name: "suspicion",
    defect: "silence of 60 ms is death, whatever the kernel says",
    invariant: "only a dead node loses its addresses",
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
    invariant: "a node that receives nothing takes no address at first",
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
  {
    name: "returners first",
    defect: "a returning node gets all addresses",
    invariant: "a flapping link moves only its node's addresses",
    scenario: partitionedWithGateway.name,
    elector: electors["returnersFirst"] ?? election,
  },
];
