/** The latest moves of VIPs to this node, as `moves` of its SpeakerStatus. */
import {
  type LeaderChange,
  leaderChangeOf,
  MAX_REPORTS,
  type ServiceMoves,
} from "../../../../lib/status/speaker-status.ts";

/**
 * The most moves of one Service in the history. A tenant can move its own Service at will, and this
 * limit keeps such moves from pushing those of other Services out.
 */
export const MAX_MOVES_PER_SERVICE = 10;

/** A bounded list of the latest moves of Services to this node. */
export class MoveHistory {
  /** The recorded moves, the oldest first. */
  readonly #moves: { readonly service: string; readonly change: LeaderChange }[] = [];

  /** Records a move of a Service ("namespace/name"), and drops the oldest one beyond a limit. */
  add(service: string, change: LeaderChange): void {
    const moves = this.#moves;
    const own = moves.filter((move) => move.service === service);
    const [oldest] = own;
    if (oldest !== undefined && own.length >= MAX_MOVES_PER_SERVICE) {
      moves.splice(moves.indexOf(oldest), 1);
    }
    moves.push({ service, change });
    if (moves.length > MAX_REPORTS) moves.shift();
  }

  /** Whether the history has a move of the Service. */
  has(service: string): boolean {
    return this.#moves.some((move) => move.service === service);
  }

  /** Puts the history of an earlier process before the moves that were added so far. */
  restore(stored: readonly ServiceMoves[]): void {
    const earlier = stored.flatMap((move) =>
      move.services.map((service) => ({ service, change: leaderChangeOf(move) })),
    );
    const all = [...earlier.slice(-MAX_REPORTS), ...this.#moves.splice(0)];
    for (const { service, change } of all) this.add(service, change);
  }

  /**
   * The history, in which Services that have moved together share one entry.
   *
   * @param leads whether this node leads a Service now
   */
  list(leads: (service: string) => boolean): ServiceMoves[] {
    const groups = new Map<string, LeaderChange & { readonly services: string[] }>();
    const latest = new Map(this.#moves.map((move) => [move.service, move]));
    for (const move of this.#moves) {
      const { service } = move;
      const isCurrent = latest.get(service) === move && leads(service);
      const change = { ...move.change, ...(isCurrent && { isCurrent }) };
      const key = JSON.stringify(change);
      const group = groups.get(key) ?? { ...change, services: [] };
      group.services.push(service);
      groups.set(key, group);
    }
    return [...groups.values()];
  }
}
