export interface FuzzTarget {
  readonly name: string;
  /** Valid examples. */
  readonly seeds: () => readonly Uint8Array[];
  /** Tries one input. DecodeError means that the input is invalid. Any other error is a bug. */
  readonly run: (bytes: Uint8Array) => void;
  /** A target with a deliberate bug. It shows that the fuzzer can find bugs. */
  readonly hasPlantedBug?: boolean;
}
