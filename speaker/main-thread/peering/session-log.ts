/** Logs when BGP sessions come up and go down. In between, it logs each problem only once. */
import type { Logger } from "../../../lib/runtime/log.ts";

/** The facts about one BGP session that its log lines contain. */
export interface LoggedSession {
  /** Name of the BGPPeer. */
  readonly name: string;
  /** The address or interface of the peer. */
  readonly peer: string;
  readonly isUp: boolean;
  /**
   * For the user: why the session is down. Undefined before any failure, and after a planned
   * stop.
   */
  readonly problem: string | undefined;
}

/**
 * The most different problems that are logged until a session is up again. Without a limit, a
 * router that varies its error text would fill the log.
 */
const MAX_PROBLEMS = 5;

interface LastLine extends LoggedSession {
  /** The problems that were logged since the session was last up. */
  readonly problems: readonly string[];
}

/** Remembers what was logged about each BGP session, and logs only changes. */
export class SessionLog {
  readonly #log: Logger;
  /** The state of each session when it was last logged, by name of the BGPPeer. */
  readonly #logged = new Map<string, LastLine>();

  constructor(log: Logger) {
    this.#log = log;
  }

  /**
   * Logs the sessions that came up, went down, or have a new problem since the last call.
   *
   * @param sessions all sessions of this node. One that is missing counts as ended by this node.
   */
  logChanges(sessions: readonly LoggedSession[]): void {
    const missing = new Map(this.#logged);
    for (const session of sessions) {
      const { name, isUp, problem } = session;
      missing.delete(name);
      const last = this.#logged.get(name);
      if (!hasChanged(session, last)) continue;
      this.#write(session);
      const problems = isUp || problem === undefined ? [] : [...(last?.problems ?? []), problem];
      this.#logged.set(name, { ...session, problems });
    }
    for (const session of missing.values()) {
      if (session.isUp) this.#write({ ...session, isUp: false, problem: undefined });
      this.#logged.delete(session.name);
    }
  }

  #write({ name, peer, isUp, problem }: LoggedSession): void {
    if (isUp) {
      this.#log.info("bgpSessionUp", {
        msg: `The BGP session with ${peer} is established`,
        name,
        peer,
      });
    } else if (problem === undefined) {
      this.#log.info("bgpSessionDown", {
        msg: `This node ended the BGP session with ${peer}`,
        name,
        peer,
      });
    } else {
      this.#log.warn("bgpSessionDown", {
        msg: `The BGP session with ${peer} is down; trying again`,
        name,
        peer,
        reason: problem,
      });
    }
  }
}

/** Whether a session came up, went down, or has a problem that isn't in the log yet. */
function hasChanged({ isUp, problem }: LoggedSession, last: LastLine | undefined): boolean {
  if (isUp !== (last?.isUp ?? false)) return true;
  if (isUp || problem === undefined) return false;
  const problems = last?.problems ?? [];
  return problems.length < MAX_PROBLEMS && !problems.includes(problem);
}
