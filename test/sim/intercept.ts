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
export function intercept(elector: Elector, wrap: Wrap): Elector {
  return {
    handle: (input, now) => wrap((inner) => elector.handle(inner, now), input),
    nextTimeout: () => elector.nextTimeout(),
    proxyMac: (address, index) => elector.proxyMac(address, index),
    answers: elector.answers,
    get isIsolated() {
      return elector.isIsolated;
    },
    get isKernelSilent() {
      return elector.isKernelSilent;
    },
    get identity() {
      return elector.identity;
    },
  };
}
