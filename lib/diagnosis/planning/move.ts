/** What a planned change does to a Service. */
export interface Move {
  /** "namespace/name". */
  readonly service: string;
  readonly addresses: readonly string[];
  /** The node that answers now. Absent if no node does. */
  readonly from?: string;
  /** The node that will answer. Absent if no node will. */
  readonly to?: string;
  /** What happens and when, as a sentence. */
  readonly message: string;
}

export interface Simulation {
  readonly moves: readonly Move[];
  /** Why the change has no effect, for example because Herald would refuse it. */
  readonly errors: readonly string[];
}
