/**
 * What the client's samples prove about one Service. A round has only two connections and one ARP
 * request, so each verdict needs neighboring rounds too, and a round may prove nothing. Pure.
 */
import type { ServedShare } from "../checks.ts";
import type { Round, WatchedService, World } from "./round.ts";

/**
 * A Service works in a round if no connection fails in this many further ones. If one of three pods
 * fails, all of their connections miss it once in 1,500 times.
 */
export const ROUNDS_OF_PROOF = 9;
/** The samples of this many rounds before and after a round are still about the same moment. */
const NEAR = 2;

/** The evidence about one Service. Rounds are named by their index. */
export class Truth {
  readonly #nodes: readonly (readonly string[])[];
  readonly #served: readonly ServedShare[];
  readonly #worlds: readonly World[];

  constructor({ key, mode }: WatchedService, rounds: readonly Round[]) {
    this.#nodes = rounds.map(({ wire }) => wire[key]?.nodes ?? []);
    this.#worlds = rounds.map(({ world }) => world);
    const isMute = (at: number): boolean => this.#nodes[at]?.length === 0;
    // The client's ARP cache outlives an announcement, but a new client needs a reply.
    this.#served = rounds.map(({ wire }, at) =>
      mode === "layer2" && isMute(at) && (isMute(at - 1) || isMute(at + 1))
        ? "none"
        : (wire[key]?.served ?? "none"),
    );
  }

  /** The nodes that answer ARP, or that the router uses. */
  nodesAt(at: number): readonly string[] {
    return this.#nodes[at] ?? [];
  }

  /** Whether traffic goes to some node. */
  isAnnounced(at: number): boolean {
    return [at - 1, at, at + 1].every((each) => this.nodesAt(each).length > 0);
  }

  /** Whether traffic goes to other nodes, and not to this one. */
  avoids(at: number, node: string): boolean {
    const isUsed = [at, at + 1].some((each) => this.nodesAt(each).includes(node));
    return !isUsed && this.nodesAt(at).length > 0;
  }

  /**
   * Whether a failure changes nothing in the cluster. During a split, the client can hear a leader
   * on each side, but each speaker tests only its own. And a speaker that hangs keeps its status if
   * no other node can take the VIP, until the regular test or the kubelet's probe notices that.
   */
  isHiddenFailure(at: number): boolean {
    const { isHidden = false, silent = [] } = this.#worlds[at] ?? {};
    if (isHidden) return this.nodesAt(at).length > 1;
    const last = this.#nodes.slice(0, at).findLast(({ length }) => length > 0) ?? [];
    return this.nodesAt(at).length === 0 && last.some((node) => silent.includes(node));
  }

  works(at: number): boolean {
    return !this.#failsBetween(at - NEAR, at + ROUNDS_OF_PROOF);
  }

  /** Whether some or all connections fail. */
  fails(at: number): boolean {
    return this.#failsBetween(at - NEAR, at) && this.#failsBetween(at, at + NEAR);
  }

  failsEntirely(at: number): boolean {
    return this.#served[at] === "none";
  }

  #failsBetween(first: number, last: number): boolean {
    return this.#served.slice(Math.max(0, first), last + 1).some((share) => share !== "all");
  }
}
