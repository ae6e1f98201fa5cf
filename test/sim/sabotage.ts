/**
 * Canaries: the tested machine with one error on purpose, added from outside. The rule for this
 * error must find it. Otherwise, the simulation doesn't check this rule.
 */

import type { ElectionOutput, Elector } from "../../speaker/election/election-protocol.ts";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import type { MachineFactory } from "./cluster.ts";
import { machines } from "./machines.ts";
import { receivesNothing } from "./scenarios/deaths.ts";
import { cutOff } from "./scenarios/terms.ts";
import { wrapped } from "./wrapped.ts";

export interface Canary {
  readonly name: string;
  /** Description of the error. */
  readonly broken: string;
  /** The rule that must find it. */
  readonly rule: string;
  /** Name of the scenario that finds it, instead of random seeds. */
  readonly scenario?: string;
  readonly machine: MachineFactory;
}

function election(...[options, random, wallMs]: Parameters<MachineFactory>): Elector {
  const factory = machines["election"];
  if (factory === undefined) throw new Error("no election");
  return factory(options, random, wallMs);
}

/** Whether an output contains claims. */
function hasClaims(output: ElectionOutput): boolean {
  if (output.kind !== "datagram") return false;
  const message = new Envelopes([], { next: () => 0 }).open("", output.bytes);
  return message === "part" || (typeof message !== "string" && message.body.kind === "update");
}

export const canaries: readonly Canary[] = [
  {
    name: "naive",
    broken: "the first candidate with a recent message leads, without claims or probes",
    rule: "a node that receives nothing takes no address at first",
    scenario: receivesNothing.name,
    machine: machines["naive"] ?? election,
  },
  {
    name: "claims",
    broken: "claims never reach anybody",
    rule: "no two leaders that can learn of each other",
    machine: (options, random, wallMs) =>
      wrapped(election(options, random, wallMs), (handle, input) =>
        handle(input).filter((output) => !hasClaims(output)),
      ),
  },
  {
    name: "tables",
    broken: "no node ever learns that its table is complete, so that no address has a leader",
    rule: "one leader",
    machine: (options, random, wallMs) =>
      wrapped(election(options, random, wallMs), (handle, input) =>
        input.kind === "ready" ? [] : handle(input),
      ),
  },
  {
    name: "terms",
    broken: "terms start at 1 if no node remembers higher ones",
    rule: "terms only grow",
    machine: (options, random) => election(options, random, () => 1),
  },
  {
    name: "suspicion",
    broken: "silence of 60 ms is death, whatever the kernel says",
    rule: "only a dead node loses its addresses",
    machine: (options, random, wallMs) => {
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
    broken: "nodes count frames that never arrived",
    rule: "a node that receives nothing takes no address at first",
    machine: (options, random, wallMs) =>
      wrapped(election(options, random, wallMs), (handle, input) => {
        if (input.kind !== "timeout") return handle(input);
        return [...handle(input), ...handle({ kind: "frame" })];
      }),
  },
  {
    name: "no failback",
    broken: "the leader stays among equals, also with `failback: rank`",
    rule: "the first node in the order leads in the end",
    machine: (options, random, wallMs) =>
      election({ ...options, failback: "sticky" }, random, wallMs),
  },
  {
    name: "returners first",
    broken: "a returning node gets all addresses",
    rule: "a flapping link moves only its node's addresses",
    scenario: cutOff.name,
    machine: machines["returnersFirst"] ?? election,
  },
];
