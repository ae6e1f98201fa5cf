/** What a planned change does to a Service. */
export interface Move {
  /** "namespace/name". */
  readonly service: string;
  readonly addresses: readonly string[];
  /** The current leader. Absent if there is none. */
  readonly from?: string;
  /** The next leader. Absent if there will be none. */
  readonly to?: string;
  /** What happens and when, as a sentence. */
  readonly message: string;
}

export interface Simulation {
  readonly moves: readonly Move[];
  /** Why the change has no effect, for example because Herald would refuse it. */
  readonly errors: readonly string[];
}
