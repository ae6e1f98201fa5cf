/** A decoder under test, with the valid inputs that the fuzzer starts from. */
export interface FuzzTarget {
  readonly name: string;
  /** Returns the valid inputs that the fuzzer mutates. */
  readonly seeds: () => readonly Uint8Array[];
  /** Tries one input. DecodeError means that the input is invalid. Any other error is a bug. */
  readonly run: (bytes: Uint8Array) => void;
  /** If true, the target has a deliberate bug. The fuzzer must find it, to show that it works. */
  readonly hasPlantedBug?: boolean;
}
