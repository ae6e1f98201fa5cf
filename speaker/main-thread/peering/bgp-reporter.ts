/**
 * Reports this node's BGP sessions and routes: in the log, in a BGPSessionState for each peer, and
 * in a ServiceBGPStatus for each Service.
 */
import { describePeer } from "../../../lib/config/bgp/bgp-peer.ts";
import {
  bgpSessionStates,
  type CustomResource,
  serviceBgpStatuses,
} from "../../../lib/kube/objects.ts";
import type { BgpAnnouncement } from "../../../lib/placement/bgp-routes.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { isAddressedTo } from "../../../lib/placement/route-peers.ts";
import { rfc3339Seconds } from "../../../lib/runtime/clock.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import {
  objectName,
  serviceStatus,
  StatusObjects,
  type StatusObject,
  type StatusObjectsOptions,
} from "../status/writers/status-objects.ts";
import type { BfdStatus } from "./bfd-peers.ts";
import { type LoggedSession, SessionLog } from "./session-log.ts";
import { problemOf, type SessionFacts, sessionState } from "./session-state.ts";

/**
 * How long BFD may take to come up after its BGP session is established. After this time, the
 * BGPSessionState reports that the router doesn't answer BFD. With less, a router that is only slow
 * to start BFD would be reported too.
 */
const BFD_START_MS = 10_000;
/**
 * Number of nodes that delete the BGPSessionStates of a node that is down. One wouldn't be enough,
 * because many nodes can fail together.
 */
const MAX_DELETERS = 10;
const BFD_SILENT =
  "The router doesn't answer BFD packets, " +
  "so a failure is only detected when the hold time expires. " +
  "Enable BFD for this neighbor on the router. If it's on, check that no firewall drops UDP " +
  "ports 3784 and 4784, and that both sides or neither use multihop (ebgpMultiHop, with eBGP).";

/** The dependencies of `BgpReporter`. */
export interface BgpReporterOptions extends StatusObjectsOptions {
  /** The BGPPeers that select a node. */
  readonly peersOf: (node: string) => readonly CustomResource[];
  /** Called when `report` would write something else, because time has passed. */
  readonly onChange: () => void;
}

/** One of this node's sessions, with the state of its BFD session. */
export interface ReportedSession extends SessionFacts {
  readonly bfd: BfdStatus;
}

/** Writes the status objects and the log lines of BGP. */
export class BgpReporter {
  readonly #options: BgpReporterOptions;
  readonly #sessionLog: SessionLog;
  readonly #sessionStates: StatusObjects;
  readonly #serviceStatuses: StatusObjects;
  /** The other nodes whose speakers are running. */
  readonly #others = new Set<string>();
  /** The state of each peer's session, and since when it has had it. */
  readonly #since = new Map<string, { readonly state: string; readonly wallMs: number }>();
  /** The peers whose established sessions wait for BFD. */
  readonly #bfdWaits = new Map<string, { isSilent: boolean }>();

  constructor(options: BgpReporterOptions) {
    this.#options = options;
    this.#sessionLog = new SessionLog(options.log);
    this.#sessionStates = new StatusObjects(bgpSessionStates, options);
    this.#serviceStatuses = new StatusObjects(serviceBgpStatuses, options);
  }

  /** Begins to write the status objects. */
  start(): void {
    this.#sessionStates.start();
    this.#serviceStatuses.start();
  }

  stop(): void {
    void this.#sessionStates.stop();
    void this.#serviceStatuses.stop();
  }

  /** Writes the status objects again, with their new owner. */
  ownerChanged(): void {
    this.#sessionStates.ownerChanged();
    this.#serviceStatuses.ownerChanged();
  }

  /** Follows which other speakers run, and which nodes are down. */
  onThreadMessage(event: FromPacketThread): void {
    if (event.kind === "member") {
      if (event.state === "alive") this.#others.add(event.node);
      else this.#others.delete(event.node);
    }
    if (event.kind === "nodeDown") this.#deleteSessionStatesOf(event.node);
  }

  /** Reports all sessions of this node. */
  report(sessions: readonly ReportedSession[]): void {
    const { node } = this.#options;
    const states = new Map<string, StatusObject>();
    const logged: LoggedSession[] = [];
    for (const facts of sessions) {
      const { peer, bfd } = facts;
      const { name } = peer;
      const state = facts.status?.state ?? "Idle";
      const isUp = state === "Established";
      logged.push({ name, peer: describePeer(peer), isUp, problem: problemOf(facts) });
      const waitsForBfd = isUp && !["Up", "N/A"].includes(bfd.state);
      const isSilent = this.#trackBfdSilence(name, waitsForBfd);
      const problem = bfd.problem ?? (isSilent ? BFD_SILENT : undefined);
      // Show a failing session as Idle. It goes through several states in each attempt, and showing
      // them would cause a write every few seconds, for as long as the router is unreachable.
      const shown = isUp || problemOf(facts) === undefined ? state : "Idle";
      const since = rfc3339Seconds(this.#sinceOf(name, shown));
      states.set(objectName("bgp", node, name), {
        labels: {},
        status: { node, since, ...sessionState(facts, { ...bfd, problem }), bgpStatus: shown },
      });
    }
    this.#sessionLog.logChanges(logged);
    this.#sessionStates.replace(states);
  }

  /** Reports which of this node's peers get a Service's routes. Without any, it has no status. */
  reportService(
    service: string,
    ownPeers: readonly string[],
    announcements: readonly BgpAnnouncement[],
  ): void {
    const { node } = this.#options;
    const peers = ownPeers.filter((name) =>
      announcements.some((each) => isAddressedTo(name, each)),
    );
    const status = peers.length === 0 ? undefined : serviceStatus(node, service, { peers });
    this.#serviceStatuses.set(objectName("bgp", node, service), status);
  }

  /**
   * Deletes the BGPSessionStates of a node that is down, because its own speaker can't. Only a few
   * nodes send these requests, because a thousand nodes would overload the API server.
   */
  #deleteSessionStatesOf(down: string): void {
    const { node, peersOf } = this.#options;
    const candidates = [node, ...this.#others].map((each) => ({ node: each, score: 0 }));
    const deleters = rank(down, candidates).slice(0, MAX_DELETERS);
    if (!deleters.includes(node)) return;
    for (const { metadata } of peersOf(down)) {
      this.#sessionStates.correct(objectName("bgp", down, metadata.name), 0);
    }
  }

  /** Records that the session is in `state` now, and returns since when it has been (Unix ms). */
  #sinceOf(peer: string, state: string): number {
    const known = this.#since.get(peer);
    if (known?.state === state) return known.wallMs;
    const wallMs = this.#options.clock.wallMs();
    this.#since.set(peer, { state, wallMs });
    return wallMs;
  }

  /**
   * Tracks how long an established BGP session has waited for BFD to come up. Returns true once it
   * has waited for `BFD_START_MS`.
   */
  #trackBfdSilence(peer: string, needsBfd: boolean): boolean {
    const { clock, onChange } = this.#options;
    if (!needsBfd) {
      this.#bfdWaits.delete(peer);
      return false;
    }
    if (!this.#bfdWaits.has(peer)) {
      const wait = { isSilent: false };
      this.#bfdWaits.set(peer, wait);
      // Let the timer set the state, instead of comparing times. The timer can fire a millisecond
      // before the wall clock shows that the time is over.
      clock.after(BFD_START_MS, () => {
        wait.isSilent = true;
        if (this.#bfdWaits.get(peer) === wait) onChange();
      });
    }
    return this.#bfdWaits.get(peer)?.isSilent === true;
  }
}
