/** Changes a machine from outside. */

import type {
  ElectionInput,
  ElectionOutput,
  Elector,
} from "../../speaker/election/election-protocol.ts";

type Wrap = (
  handle: (input: ElectionInput) => ElectionOutput[],
  input: ElectionInput,
) => ElectionOutput[];

/** A machine whose inputs and outputs pass through `wrap`. */
export function wrapped(machine: Elector, wrap: Wrap): Elector {
  return {
    handle: (input, now) => wrap((inner) => machine.handle(inner, now), input),
    nextTimeout: () => machine.nextTimeout(),
    proxyMac: (address, index) => machine.proxyMac(address, index),
    answers: machine.answers,
    get isIsolated() {
      return machine.isIsolated;
    },
    get isKernelSilent() {
      return machine.isKernelSilent;
    },
    get identity() {
      return machine.identity;
    },
  };
}
