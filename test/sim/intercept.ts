/** Lets tests observe or change an election's inputs and outputs without changing its code. */

import type {
  ElectionInput,
  ElectionOutput,
  Elector,
} from "../../speaker/election/election-protocol.ts";

type Wrap = (
  handle: (input: ElectionInput) => ElectionOutput[],
  input: ElectionInput,
) => ElectionOutput[];

/**
 * Returns an elector that passes each input to `wrap`, together with a function that calls the real
 * elector. `wrap` can drop or change the input and the outputs.
 */
export function intercept(elector: Elector, wrap: Wrap): Elector {
  return {
    handle: (input, now) => wrap((inner) => elector.handle(inner, now), input),
    nextTimeout: () => elector.nextTimeout(),
    proxyMac: (address, index) => elector.proxyMac(address, index),
    answers: elector.answers,
    get isIsolated() {
      return elector.isIsolated;
    },
    get isRecovering() {
      return elector.isRecovering;
    },
    get isElecting() {
      return elector.isElecting;
    },
    get isKernelSilent() {
      return elector.isKernelSilent;
    },
    get identity() {
      return elector.identity;
    },
  };
}
