/**
 * Joins the membership (which speakers run), detection (which nodes are dead), and claims (which
 * node leads which address) into one machine. The outputs of each become inputs of the others,
 * until only outputs for the outside are left.
 *
 * | From              |                              | To                                                       |
 * | ----------------- | ---------------------------- | -------------------------------------------------------- |
 * | a message         | its sender runs              | membership and detection                                 |
 * | a message         | its content                  | detection (reports) or claims (lists)                    |
 * | membership        | a speaker started or stopped | detection (nodes to watch) and claims (possible leaders) |
 * | detection         | a node is dead               | membership, and from there claims                        |
 * | detection, claims | heartbeats, reports, lists   | messages                                                 |
 */

import { strict as assert } from "node:assert";
import { type Instant, isDue, type Machine, type Random } from "../machine.ts";
import type { ClaimsInput, ClaimsOutput } from "./claims/claims-protocol.ts";
import { Claims } from "./claims/claims.ts";
import type { ElectionInput, ElectionOptions, ElectionOutput } from "./election-protocol.ts";
import type {
  FailureDetectorInput,
  FailureDetectorOutput,
} from "./failure-detector/failure-detector-protocol.ts";
import { FailureDetector } from "./failure-detector/failure-detector.ts";
import { Envelopes } from "./membership/envelope.ts";
import { Membership } from "./membership/membership.ts";
import type { Body, Message } from "./membership/message.ts";

/**
 * Most steps between the machines after one input. More mean that they trigger each other in a
 * loop.
 */
const MAX_STEPS = 100_000;

type Step =
  | { readonly to: "detection"; readonly input: FailureDetectorInput }
  | { readonly to: "claims"; readonly input: ClaimsInput };

export class Election implements Machine<ElectionInput, ElectionOutput> {
  readonly #node: string;
  readonly #beatIntervalMs: number;
  readonly #envelopes: Envelopes;
  readonly #membership: Membership;
  readonly #detection: FailureDetector;
  readonly #claims: Claims;
  /** The boot id in every message. Higher than the start time if the clock was set back. */
  #boot: number;
  /** When to ask the next node without a running speaker. */
  #nextQuestion: Instant = -Infinity;
  #now: Instant = -Infinity;
  #steps: Step[] = [];
  #outputs: ElectionOutput[] = [];

  /** @param wallMs converts an instant to Unix ms, for terms. */
  constructor(
    { node, bootUnixMs: boot, keys, profile, failback }: ElectionOptions,
    random: Random,
    wallMs: (now: Instant) => number,
  ) {
    this.#node = node;
    this.#boot = boot;
    this.#beatIntervalMs = profile.beatIntervalMs;
    this.#envelopes = new Envelopes(keys, random);
    this.#membership = new Membership(node);
    this.#detection = new FailureDetector({ node, profile });
    this.#claims = new Claims({
      node,
      boot,
      random,
      wallMs,
      failback,
      patienceMs: profile.kernelSilentForMs,
      heartbeatMs: profile.askAfterMs,
    });
  }

  handle(input: ElectionInput, now: Instant): ElectionOutput[] {
    assert.ok(now >= this.#now, "time goes back");
    this.#now = now;
    this.#steps = [];
    this.#outputs = [];
    this.#begin(input);
    // The loop also reaches the steps that are added while it runs.
    for (const step of this.#steps) {
      assert.ok(
        this.#steps.length < MAX_STEPS,
        "the machines of the agreement go round in circles",
      );
      if (step.to === "detection") {
        for (const output of this.#detection.handle(step.input, now)) this.#fromDetection(output);
      } else {
        for (const output of this.#claims.handle(step.input, now)) this.#fromClaims(output);
      }
    }
    return this.#outputs;
  }

  nextTimeout(): Instant | undefined {
    const question = this.#membership.hasAbsent ? this.#nextQuestion : undefined;
    const deadlines = [question, this.#detection.nextTimeout(), this.#claims.nextTimeout()];
    return deadlines.reduce<Instant | undefined>(
      (first, next) =>
        next === undefined || (first !== undefined && first <= next) ? first : next,
      undefined,
    );
  }

  /** See `Claims.leaderOf`. */
  leaderOf(address: string): string | undefined {
    return this.#claims.leaderOf(address);
  }

  /** See `Claims.proxyMac`. */
  proxyMac(address: string, interfaceIndex: number): string | undefined {
    return this.#claims.proxyMac(address, interfaceIndex);
  }

  #begin(input: ElectionInput): void {
    switch (input.kind) {
      case "datagram":
        return this.#receive(input.from, input.bytes);
      case "peers":
        this.#membership.setListed(input.peers, this.#now);
        return this.#membershipChanged();
      case "frame":
      case "answer":
        this.#steps.push({ to: "detection", input }, { to: "claims", input: { kind: "frame" } });
        return;
      case "woke":
        this.#steps.push({ to: "detection", input });
        return;
      case "stop":
        // Without a handover, the addresses stay on this node. Its kernel forwards until its next
        // speaker starts.
        if (input.handsOver) this.#steps.push({ to: "claims", input: { kind: "release" } });
        else this.#leave();
        return;
      case "timeout":
        this.#askAbsent();
        if (isDue(this.#detection.nextTimeout(), this.#now)) {
          this.#steps.push({ to: "detection", input });
        }
        if (isDue(this.#claims.nextTimeout(), this.#now)) this.#steps.push({ to: "claims", input });
        return;
      default:
        this.#steps.push({ to: "claims", input });
    }
  }

  #fromDetection(output: FailureDetectorOutput): void {
    switch (output.kind) {
      case "heartbeat":
        return this.#greet(output.to);
      case "ask":
        this.#outputs.push(output);
        return;
      case "unreachable":
        this.#outputs.push(output);
        if (!output.isUnreachable) return;
        this.#tellAll({
          kind: "report",
          about: output.node,
          boot: this.#membership.latestBoot(output.node),
          class: "away",
        });
        return this.#change(output.node, () => this.#membership.wentAway(output.node, this.#now));
      case "report":
        return this.#tellAll({
          kind: "report",
          about: output.about,
          boot: output.boot,
          class: output.class,
        });
      case "suspected":
      case "cleared":
        this.#steps.push({
          to: "claims",
          input: { kind: "suspected", node: output.node, isSuspected: output.kind === "suspected" },
        });
        return;
      case "nodeDead":
        this.#outputs.push(output);
        return this.#change(output.node, () => this.#membership.died(output.node, this.#now));
    }
  }

  #fromClaims(output: ClaimsOutput): void {
    switch (output.kind) {
      case "send":
        // A machine that was paused looks dead. When it wakes up, this message waits there, and
        // says who has its addresses.
        if (output.to === "all") {
          this.#sendTo(this.#addresses(), { kind: "update", update: output.update });
        } else {
          this.#send(output.to, { kind: "update", update: output.update });
        }
        return;
      case "pull":
        return this.#send(output.to, { kind: "pull", publisher: output.publisher });
      case "greet":
        if (output.to !== "all") return this.#greet(output.to);
        return this.#sendTo(this.#addresses(), {
          kind: "heartbeat",
          ...this.#claims.heartbeatFor("all"),
        });
      case "released":
        return this.#leave();
      default:
        this.#outputs.push(output);
    }
  }

  #receive(from: string, bytes: Uint8Array): void {
    const message = this.#envelopes.open(from, bytes);
    if (message === "part") return;
    if (typeof message === "string") {
      this.#outputs.push({ kind: "dropped", reason: message });
      return;
    }
    const { sender, boot, body } = message;
    if (body.kind === "heartbeat") {
      // Two nodes whose clocks were set back must accept each other's answers.
      this.#adoptLaterStart(
        Math.max(
          0,
          ...body.digests.flatMap((digest) =>
            digest.publisher === this.#node ? [digest.boot] : [],
          ),
        ),
      );
      if (body.asks !== undefined) this.#greet(sender, { answers: body.asks }, from);
    }
    const before = this.#membership.stateOf(sender);
    const sign = this.#membership.heard(message, from, this.#now);
    if (sign === "unproven") return this.#greet(sender, { asks: this.#membership.askAgain() });
    if (sign !== "alive") {
      // If the sender's clock was set back, it must continue with a higher boot id.
      if (sign === "old") {
        this.#send(sender, {
          kind: "heartbeat",
          isReady: false,
          digests: [{ publisher: sender, boot: this.#membership.latestBoot(sender), version: 0 }],
        });
      }
      this.#outputs.push({
        kind: "dropped",
        reason: sign === "old" ? "oldMessage" : "tooManySpeakers",
      });
      return;
    }
    this.#noteState(sender, before);
    this.#steps.push({ to: "detection", input: { kind: "heard", node: sender, boot } });
    this.#read(message);
  }

  #read({ sender, boot, body }: Message): void {
    switch (body.kind) {
      case "heartbeat":
        this.#steps.push({
          to: "claims",
          input: {
            kind: "heartbeat",
            from: sender,
            boot,
            isReady: body.isReady,
            digests: body.digests,
          },
        });
        return;
      case "report":
        if (body.class === "away" && !this.#detection.hears(body.about)) {
          this.#change(body.about, () => this.#membership.wentAway(body.about, this.#now));
        }
        // This node doesn't watch dead nodes any more, so it sends no more reports. The sender may
        // have missed the last one.
        if (body.class === "silent" && this.#membership.stateOf(body.about) === "dead") {
          this.#send(sender, { ...body, class: "dead" });
        }
        this.#steps.push({
          to: "detection",
          input: {
            kind: "report",
            from: sender,
            about: body.about,
            boot: body.boot,
            class: body.class,
          },
        });
        return;
      case "update":
        this.#steps.push({ to: "claims", input: { kind: "update", update: body.update } });
        return;
      case "pull":
        this.#steps.push({
          to: "claims",
          input: { kind: "pull", from: sender, publisher: body.publisher },
        });
        return;
      case "bye":
        return this.#change(sender, () => this.#membership.left(sender, boot, this.#now));
    }
  }

  /** Other nodes know a higher boot id of this node. It continues with one above that. */
  #adoptLaterStart(boot: number): void {
    if (boot <= this.#boot) return;
    this.#boot = boot + 1;
    this.#steps.push({ to: "claims", input: { kind: "boot", boot: this.#boot } });
  }

  /** Asks nodes in turn whether their speakers run again. */
  #askAbsent(): void {
    if (this.#now < this.#nextQuestion) return;
    this.#nextQuestion = this.#now + this.#beatIntervalMs;
    if (this.#membership.forgetGone(this.#now)) this.#membershipChanged();
    for (const node of this.#membership.nextAbsent()) {
      this.#greet(node, { asks: this.#membership.askAgain() });
    }
  }

  #leave(): void {
    this.#tellAll({ kind: "bye" });
    this.#outputs.push({ kind: "stopped" });
  }

  #change(node: string, change: () => void): void {
    const before = this.#membership.stateOf(node);
    change();
    this.#noteState(node, before);
  }

  #noteState(node: string, before: ReturnType<Membership["stateOf"]>): void {
    const state = this.#membership.stateOf(node);
    if (state === undefined || state === before) return;
    this.#outputs.push({ kind: "member", node, state, before });
    this.#membershipChanged();
  }

  #membershipChanged(): void {
    this.#steps.push(
      { to: "detection", input: { kind: "peers", peers: this.#membership.watched() } },
      { to: "claims", input: { kind: "known", nodes: this.#membership.majorityNodes() } },
      { to: "claims", input: { kind: "members", members: this.#membership.members() } },
    );
  }

  /** Sends a heartbeat. */
  #greet(
    node: string,
    question: { readonly asks?: number; readonly answers?: number } = {},
    address = this.#membership.addressOf(node),
  ): void {
    this.#send(
      node,
      { kind: "heartbeat", ...this.#claims.heartbeatFor(node), ...question },
      address,
    );
  }

  #send(node: string, body: Body, address = this.#membership.addressOf(node)): void {
    if (address !== undefined) this.#sendTo([address], body);
  }

  #tellAll(body: Body): void {
    this.#sendTo(
      this.#membership.alive().flatMap((node) => this.#membership.addressOf(node) ?? []),
      body,
    );
  }

  /** Of all other nodes, whether their speakers run or not. */
  #addresses(): string[] {
    return this.#membership.members().flatMap(({ node }) => this.#membership.addressOf(node) ?? []);
  }

  #sendTo(addresses: readonly string[], body: Body): void {
    if (addresses.length === 0) return;
    const datagrams = this.#envelopes.pack({ sender: this.#node, boot: this.#boot, body });
    for (const to of addresses) {
      for (const bytes of datagrams) this.#outputs.push({ kind: "datagram", to, bytes });
    }
  }
}
