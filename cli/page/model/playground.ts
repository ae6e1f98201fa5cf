/**
 * A demo cluster whose nodes the page may turn off and on. Only with a playground does the page
 * show the power buttons and the chart of a client's requests, and only then does its server accept
 * a POST.
 */
export interface Playground {
  /**
   * Turns off the power of a node.
   *
   * @throws Error with a sentence for the page, for example if there is no such node
   */
  unplug(node: string): Promise<void>;
  /**
   * Starts the node again.
   *
   * @throws Error as `unplug` does
   */
  plugIn(node: string): Promise<void>;
  /** Returns the present state. The page asks for it several times per second. */
  state(): PlaygroundState;
}

/** Which nodes of the playground are off, and how its client's requests have fared. */
export interface PlaygroundState {
  /** Names of the nodes without power. */
  readonly unplugged: readonly string[];
  /** The client's requests of the last 60 seconds, the oldest first. */
  readonly requests: readonly RequestBucket[];
}

/** How many of the requests that the client started within 100 milliseconds worked and failed. */
export interface RequestBucket {
  /** The start of the 100 milliseconds (Unix milliseconds). */
  readonly at: number;
  readonly ok: number;
  readonly failed: number;
}
