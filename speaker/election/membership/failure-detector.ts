/**
 * The failure detector: SWIM's direct and indirect probes (§3.1) and its suspicion (§4.2), plus a
 * probe of the node's kernel, which tells a dead node from a speaker that only restarts.
 *
 * Only an acknowledgement of a new sequence number proves life. So a member that sends but doesn't
 * receive is dead, and a replayed datagram proves nothing. When a probe fails, the detector retries
 * it. Each retry goes to the speaker directly, to the speaker through another member, and to the
 * kernel. The member is
 *
 * - suspect when the first retry has failed;
 * - dead when its speaker is silent for `suspicionTimeoutMs`, or for `RESTART_TIMEOUT_MS` if it has
 *   announced a restart;
 * - dead, and its node down, while its kernel has missed the retries of `outageMs`, whatever the
 *   member's state was before.
 *
 * For example, with the default profile, a node loses power just before a probe at 0 ms. The
 * retries follow at 20, 120, and so on up to 920 ms. The member is suspect at 120 ms, and its node
 * is down at 940 ms. If only its speaker had hung, the kernel would answer each retry, and the
 * member would be dead at 3,700 ms, which is 4 s after its last answer.
 *
 * For the kernel, the detector counts missed retries and not time, in the spirit of Lifeguard's
 * local health (Dadgar, Phillips, and Currey, 2018). A stall of this process counts as a few
 * retries at most, so a stall alone never makes a node look down. A node that receives nothing at
 * all may be the one that has failed, so it waits for `suspicionTimeoutMs` before it declares a
 * member dead. So does a node in a broadcast storm.
 */

import { type Instant, isWithin, LONG_AGO, type Random } from "../../state-machine/machine.ts";
import type { Rumor } from "../messages/message.ts";
import { type Profile, RESTART_TIMEOUT_MS } from "../timing.ts";
import { isRunning, type Member, type Membership } from "./membership.ts";
import { MAX_ALL_PAIRS } from "./observers.ts";
import { Recovery } from "./recovery.ts";

/**
 * The most dead members that are probed in one interval. The next intervals probe the others. With
 * fewer, a large partition takes longer to heal. More cost CPU time for as long as many nodes are
 * off.
 */
const MAX_DEAD_PROBES = 32;
/**
 * With this number of unanswered probes, no further one is started for a rumor or for a dead
 * member. That bounds the work when many nodes fail at once. Nothing is lost, because gossip
 * repeats the rumor, and dead members are probed again later.
 */
const MAX_PROBES = 64;
/**
 * A node that has received no frame for this number of probe intervals is isolated. Something
 * arrives in every interval, so it must be more than 1. It must also be well below the time after
 * which a node is down, or else an isolated node would declare all others down first.
 */
const ISOLATION_INTERVALS = 1.5;
/**
 * The most retries for which one late retry counts. A speaker with too little CPU time skips
 * retries, and would otherwise notice a failure several times later. The limit is less than half of
 * the retries that make a node down, so one long stall of this process can't do that.
 */
const MAX_LATE_RETRY_WEIGHT = 4;

/** What the failure detector needs, and the callbacks by which it sends its probes. */
export interface FailureDetectorOptions {
  readonly membership: Membership;
  readonly profile: Profile;
  readonly random: Random;
  ping(targets: readonly Member[], sequence: number): void;
  pingReq(relay: Member, target: Member, sequence: number): void;
  probeKernel(target: Member): void;
  /** Called before the member's node is declared down. */
  down(member: Member, silentForMs: number): void;
}

/** A probe of a member that hasn't been acknowledged yet. */
interface Probe {
  /** When the probe was first sent. The member's silence counts from then. */
  readonly sentAt: Instant;
  /** The time of the last retry, and of the next one. */
  retriedAt: Instant;
  nextAt: Instant;
  /** At least one retry has been sent. */
  isRetried: boolean;
  /** The number of retries in a row that the member's kernel hasn't answered. */
  missedKernelProbes: number;
}

/** Probes the other speakers, and declares them suspect or dead in `Membership`. */
export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #probes = new Map<string, Probe>();
  /** The highest acknowledged sequence number of each member. */
  readonly #acknowledged = new Map<string, number>();
  #observed: ReadonlySet<string> = new Set();
  /**
   * The start of the sequence numbers. It's random, so that an acknowledgement for another speaker
   * or process can't be replayed here.
   */
  readonly #firstSequence: number;
  #sequence: number;
  #nextDeadIndex = 0;
  #nextInterval: Instant = LONG_AGO;
  #receivedAt: Instant | undefined;
  readonly #recovery: Recovery;
  /** When this node last saw a broadcast storm. */
  #stormAt: Instant | undefined;
  /** Since when this node has a usable interface and its own IP. Undefined without them. */
  #linkSince: Instant | undefined = LONG_AGO;

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    this.#recovery = new Recovery(options.profile);
    this.#firstSequence = Math.floor(options.random.next() * 2 ** 46);
    this.#sequence = this.#firstSequence;
  }

  /** The members that this node probes in each interval. */
  get observed(): ReadonlySet<string> {
    return this.#observed;
  }

  /** Whether this node receives no frames, or is recovering from that. */
  isIsolated(now: Instant): boolean {
    return !this.isReceiving(now) || this.isRecovering(now);
  }

  /**
   * Whether this node has only just got its network back. Then it learns the claims of the members,
   * and waits for those whose ports return later than its own.
   */
  isRecovering(now: Instant): boolean {
    const firstFrameMs = ISOLATION_INTERVALS * this.#options.profile.probeIntervalMs;
    const isNew = isWithin(firstFrameMs, this.#recovery.beganAt, now);
    return this.#recovery.isWaiting(now) && (this.isReceiving(now) || isNew);
  }

  /** Whether a member's kernel has left a retry unanswered. A busy speaker can't cause that. */
  get isKernelSilent(): boolean {
    return this.#probes.values().some(({ missedKernelProbes }) => missedKernelProbes > 1);
  }

  /** Whether a frame has arrived within `ISOLATION_INTERVALS`. Always true for a single node. */
  isReceiving(now: Instant): boolean {
    const { membership, profile } = this.#options;
    if (membership.size === 0) return true;
    if (this.#receivedAt === undefined) return false;
    return now <= this.#receivedAt + ISOLATION_INTERVALS * profile.probeIntervalMs;
  }

  /**
   * Whether a member's silence that began at `since` proves a failure. If this node receives
   * nothing at all, the fault may be its own. But it may also be the last node alive, so it waits
   * only for a limited time. Without a link, the fault is its own, so it waits without a limit.
   */
  #mayDeclareDead(since: Instant, now: Instant): boolean {
    if (this.isReceiving(now) || this.#linkSince === undefined) return !this.isIsolated(now);
    const deadline = Math.max(since, this.#linkSince) + this.#options.profile.suspicionTimeoutMs;
    return now >= deadline;
  }

  /**
   * Whether a broadcast storm may explain a member's silence that began at `since`. A loop in the
   * LAN causes one, and makes the switches lose the frames of live nodes. Any host can send a storm
   * too, so the wait is limited, and a node that verifies a rumor doesn't wait a second time.
   */
  #isExcusedByStorm({ node }: Member, since: Instant, now: Instant): boolean {
    const { probeIntervalMs, suspicionTimeoutMs } = this.#options.profile;
    const isStorm = isWithin(probeIntervalMs, this.#stormAt, now);
    return isStorm && this.#observed.has(node) && isWithin(suspicionTimeoutMs, since, now);
  }

  /** Records whether this node has any usable interface, and its own IP address. */
  setLink(hasLink: boolean, now: Instant): void {
    this.#linkSince = hasLink ? (this.#linkSince ?? now) : undefined;
  }

  /** Records that a frame has arrived from another host. */
  received(now: Instant): void {
    const silentMs = now - (this.#receivedAt ?? now);
    if (!this.isReceiving(now) && silentMs >= this.#options.profile.outageMs) this.reconnected(now);
    this.#receivedAt = now;
  }

  /** Records that this node has got its network back, so that it recovers. */
  reconnected(now: Instant): void {
    this.#recovery.begin(now);
  }

  /** Records that frames arrive at the rate of a broadcast storm. */
  storm(now: Instant): void {
    this.#stormAt = now;
  }

  /** Records that this process didn't run for `lagMs`. That time doesn't count as an isolation. */
  stalled(lagMs: number): void {
    if (this.#receivedAt !== undefined) this.#receivedAt += lagMs;
  }

  /** The member has acknowledged a probe, directly or through a relay. Late answers count too. */
  acknowledged(member: Member, sequence: number): void {
    const last = this.#acknowledged.get(member.node) ?? this.#firstSequence;
    if (sequence <= last || sequence > this.#sequence) return;
    this.#acknowledged.set(member.node, sequence);
    // For a member that has left or is dead, an acknowledgement proves only that the kernel is
    // alive. A starting speaker must still begin to serve within `RESTART_TIMEOUT_MS`, and a dead
    // one must refute its death.
    if (member.state === "left" || member.state === "dead") {
      this.kernelAnswered(member.address);
      return;
    }
    this.#probes.delete(member.node);
    if (member.state === "suspect") this.#options.membership.declare(member, "alive");
  }

  /** Records that the kernel at this address has answered, so its node isn't down. */
  kernelAnswered(address: string): void {
    const { membership, profile } = this.#options;
    for (const member of membership.all().filter((each) => each.address === address)) {
      if (member.isDown) membership.declare(member, "dead");
      if (member.state === "dead") this.#probes.delete(member.node);
      const probe = this.#probes.get(member.node);
      if (probe === undefined) continue;
      probe.missedKernelProbes = 0;
      if (member.state === "alive") continue;
      // The speaker is slow or restarts, so retry only once per probe interval. Faster retries
      // would add to its work, and wouldn't change when it times out.
      const timeoutAt = probe.sentAt + this.#remainingTimeoutMs(member);
      const slowAt = Math.min(probe.retriedAt + profile.probeIntervalMs, timeoutAt);
      probe.nextAt = Math.max(probe.nextAt, slowAt);
    }
  }

  /** Ends the open probe of a member that is known to be alive again. */
  clear(node: string): void {
    this.#probes.delete(node);
  }

  forget(node: string): void {
    this.#probes.delete(node);
    this.#acknowledged.delete(node);
  }

  /**
   * Probes a member about which a rumor and this node disagree on whether it's dead. Only this
   * node's own probes decide, so an isolated node can't make the others declare a member dead.
   */
  verify(member: Member, { isDown }: Rumor, now: Instant): void {
    if (member.state === "dead") {
      // The probe tells the member that it counts as dead here. If it's alive, it refutes that.
      if (!this.#observed.has(member.node)) this.#options.ping([member], this.#sequence);
      return;
    }
    const isKnownBetter = this.#observed.has(member.node) || this.#probes.has(member.node);
    if (isKnownBetter || this.#probes.size >= MAX_PROBES) return;
    const silentForMs = isDown ? this.#options.profile.outageMs : this.#remainingTimeoutMs(member);
    const probe = this.#begin(member, now - silentForMs, now);
    if (isDown) probe.missedKernelProbes = this.#maxMissedKernelProbes - 1;
  }

  /** Probes the observed members at the next timeout, because they have changed. */
  probeNow(): void {
    this.#nextInterval = LONG_AGO;
  }

  /**
   * Records that a member has probed this node. In a cluster where all nodes observe each other, a
   * probe interval that is half over ends now, so that all speakers soon probe at the same moment.
   * An idle speaker then wakes up once per interval instead of once per datagram, and waking up is
   * most of its CPU time.
   */
  probed(now: Instant): void {
    const { membership, profile } = this.#options;
    const isHalfOver = this.#nextInterval - now <= profile.probeIntervalMs / 2;
    if (!isHalfOver || membership.size >= MAX_ALL_PAIRS) return;
    this.#nextInterval = Math.min(this.#nextInterval, now);
  }

  nextTimeout(): Instant {
    let next = Math.min(this.#nextInterval, this.#recovery.endsAt ?? Infinity);
    for (const { nextAt } of this.#probes.values()) next = Math.min(next, nextAt);
    return next;
  }

  /** Sends the probes and retries that are due. Returns true if a new probe interval has begun. */
  timeout(now: Instant): boolean {
    const areAllAlive = this.#options.membership.all().every(({ state }) => state === "alive");
    this.#recovery.update(areAllAlive, this.isReceiving(now), now);
    for (const [node, probe] of this.#probes) {
      const member = this.#options.membership.get(node);
      if (member !== undefined && probe.nextAt <= now) this.#retry(member, probe, now);
    }
    if (now < this.#nextInterval) return false;
    this.#nextInterval = nextTick(this.#nextInterval, this.#options.profile.probeIntervalMs, now);
    this.#probeObserved(now);
    return true;
  }

  #probeObserved(now: Instant): void {
    const { membership, profile, ping } = this.#options;
    const nodes = membership.ring.observedBy(membership.node, (node) => {
      return isRunning(membership.get(node));
    });
    this.#observed = new Set(nodes);
    this.#sequence += 1;
    const members = nodes.flatMap((node) => membership.get(node) ?? []);
    const due = members.filter(({ state, node }) => state !== "dead" && !this.#probes.has(node));
    for (const member of due) this.#begin(member, now, now + profile.ackTimeoutMs);
    ping(due, this.#sequence);
    const dead = members.filter(({ state }) => state === "dead");
    this.#probeDead(dead, now);
  }

  /**
   * Probes some of the dead members, and continues with the next ones in the next interval. One
   * that receives a probe refutes its death, which is how a partition heals.
   */
  #probeDead(dead: readonly Member[], now: Instant): void {
    const count = Math.min(dead.length, MAX_DEAD_PROBES);
    const start = this.#nextDeadIndex;
    this.#nextDeadIndex += count;
    for (let index = 0; index < count; index++) {
      const member = dead[(start + index) % dead.length];
      if (member === undefined || this.#probes.has(member.node)) continue;
      if (member.isDown || this.#probes.size >= MAX_PROBES) this.#sendRetry(member);
      else this.#retry(member, this.#begin(member, now, now), now);
    }
  }

  #begin({ node }: Member, sentAt: Instant, nextAt: Instant): Probe {
    const probe = {
      sentAt,
      retriedAt: sentAt,
      nextAt,
      isRetried: false,
      missedKernelProbes: 0,
    };
    this.#probes.set(node, probe);
    return probe;
  }

  #retry(member: Member, probe: Probe, now: Instant): void {
    const { membership, profile } = this.#options;
    const isExcused = this.#isExcusedByStorm(member, probe.sentAt, now);
    const mayDeclareDead = !isExcused && this.#mayDeclareDead(probe.sentAt, now);
    if (mayDeclareDead && this.#isExhausted(member, probe, now)) {
      const isDown = probe.missedKernelProbes >= this.#maxMissedKernelProbes;
      this.#probes.delete(member.node);
      if (isDown) this.#options.down(member, now - probe.sentAt);
      membership.declare(member, "dead", isDown);
      return;
    }
    if (member.state === "alive" && probe.isRetried) membership.declare(member, "suspect");
    this.#sendRetry(member);
    const dueRetries = Math.floor((now - probe.retriedAt) / profile.retryIntervalMs);
    const isLate = probe.missedKernelProbes > 0 && dueRetries > 1;
    probe.missedKernelProbes += isLate ? Math.min(dueRetries, MAX_LATE_RETRY_WEIGHT) : 1;
    probe.retriedAt = now;
    probe.isRetried = true;
    probe.nextAt =
      mayDeclareDead && this.#isExhausted(member, probe, now)
        ? now + profile.ackTimeoutMs
        : nextTick(probe.nextAt, profile.retryIntervalMs, now);
  }

  #sendRetry(target: Member): void {
    const { membership, random, ping, pingReq, probeKernel } = this.#options;
    this.#sequence += 1;
    ping([target], this.#sequence);
    probeKernel(target);
    const relays = [...this.#observed]
      .flatMap((node) => membership.get(node) ?? [])
      .filter((member) => member.state === "alive" && member.node !== target.node);
    // SWIM asks several relays once. Here each retry asks one, because late acknowledgements of
    // busy speakers would otherwise multiply their work.
    const relay = relays[Math.floor(random.next() * relays.length)];
    if (relay !== undefined) pingReq(relay, target, this.#sequence);
  }

  /** Whether the member's speaker or kernel has been silent for long enough to declare it dead. */
  #isExhausted(member: Member, probe: Probe, now: Instant): boolean {
    const hasTimedOut = now >= probe.sentAt + this.#remainingTimeoutMs(member);
    const isSpeakerGone = hasTimedOut && probe.isRetried;
    const isKernelGone = probe.missedKernelProbes >= this.#maxMissedKernelProbes;
    return (isSpeakerGone && member.state !== "dead") || isKernelGone;
  }

  /** The retries that a kernel must miss for its node to be down. They span `outageMs`. */
  get #maxMissedKernelProbes(): number {
    const { outageMs, retryIntervalMs } = this.#options.profile;
    return Math.ceil(outageMs / retryIntervalMs) + 1;
  }

  /**
   * How long after the first failed probe a silent speaker is dead. The timeout counts from the
   * last answer, which was one probe interval earlier.
   */
  #remainingTimeoutMs({ state }: Member): number {
    const { suspicionTimeoutMs, probeIntervalMs } = this.#options.profile;
    return (state === "left" ? RESTART_TIMEOUT_MS : suspicionTimeoutMs) - probeIntervalMs;
  }
}

/** The next deadline of a periodic timer. It doesn't drift, and doesn't catch up after a stall. */
function nextTick(planned: Instant, intervalMs: number, now: Instant): Instant {
  return planned + intervalMs / 2 > now ? planned + intervalMs : now + intervalMs;
}
