/**
 * Logs and counts what the packet thread reports: addresses, interfaces, and other speakers. Makes
 * no decisions.
 */
import { Counter, Gauge, type Registry } from "@prometheus-io/client";
import { reportViolation } from "../../../lib/invariant.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import type { LeadReason } from "../../election/election-protocol.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";

type MemberMessage = Extract<FromPacketThread, { kind: "member" }>;
type DownMessage = Extract<FromPacketThread, { kind: "nodeDown" | "nodeMayBeDown" }>;
type MemberState = MemberMessage["state"];

/**
 * The name of each state of another speaker in the metrics and the log. A speaker whose node is
 * down is called "dead" there.
 */
const LABELS = { alive: "alive", away: "away", down: "dead" } as const;
const EVENTS = { alive: "memberAlive", away: "memberAway", down: "memberDead" } as const;
const LEAD_REASONS: readonly LeadReason[] = [
  "FirstInRank",
  "LeaderDead",
  "HandedOver",
  "Resumed",
  "LeaderNotFresh",
  "GroupMerged",
];
/**
 * The most members whose state is remembered for the gauge `herald_members`. The limit is needed
 * because a speaker runs for months, while nodes come and go.
 */
const MAX_MEMBERS = 5_000;

const PACKETS_FAILED = "Sending or receiving packets failed on this node";
const PACKETS_REFUSED =
  `${PACKETS_FAILED}. EPERM usually means that a firewall drops them, or that the conntrack ` +
  `table is full. Check the node's firewall rules, and look for "table full" in its kernel log`;

/** Turns the messages of the packet thread into log lines and metrics. */
export class ThreadMessageLog {
  readonly #log: Logger;
  readonly #states = new Map<string, MemberState>();
  readonly #deaths: Counter;
  readonly #taken: Counter<"reason">;
  /** The interfaces that could announce at the last report, as text, to notice changes. */
  #usable: string | undefined;

  /** Registers the metrics. `hasSpeaker` says whether a node has a speaker pod. */
  constructor(log: Logger, registry: Registry, hasSpeaker: (node: string) => boolean) {
    this.#log = log;
    registerMemberGauge(registry, this.#states, hasSpeaker);
    const registers = [registry];
    this.#deaths = new Counter({
      name: "herald_node_deaths_total",
      help: "Number of times that this speaker's failure detector declared another node down.",
      registers,
    });
    this.#taken = new Counter({
      name: "herald_addresses_taken_total",
      help: "Number of times that this node started to announce an address, by reason.",
      labelNames: ["reason"],
      registers,
    });
    // Start each series at 0, because Prometheus sees no increase in a series that begins with 1.
    for (const reason of LEAD_REASONS) this.#taken.inc({ reason }, 0);
  }

  onThreadMessage(message: FromPacketThread): void {
    const log = this.#log;
    switch (message.kind) {
      case "leads":
        log.info("addressOwned", {
          msg: `This node is now the leader of ${message.address}`,
          address: message.address,
          reason: message.reason,
          interfaces: message.interfaces.map(({ name }) => name),
        });
        if (message.isUnconfirmed !== true) this.#countTakeover(message.reason);
        return;
      case "takeoverConfirmed":
        this.#countTakeover(message.reason);
        return;
      case "lost":
        log.info("addressLost", {
          msg: `This node is no longer the leader of ${message.address}`,
          address: message.address,
          reason: message.reason,
        });
        return;
      case "handingOver":
        log.info("addressHandingOver", {
          msg: `Handing ${message.address} over to node ${message.to}`,
          address: message.address,
          to: message.to,
        });
        return;
      case "member":
        this.#member(message);
        return;
      case "nodeDown":
      case "nodeMayBeDown":
        this.#nodeDown(message);
        return;
      case "unreadable":
        logUnreadable(log, message.node);
        return;
      case "settled":
        log.info("settled", { msg: "This speaker has found its peers and is ready" });
        return;
      case "started":
      case "interfaces":
        this.#interfaces(message.interfaces);
        return;
      case "invariantViolated":
        reportViolation(message.statement);
        return;
      case "warning":
        log.warn(message.event, {
          msg: message.fields["code"] === "EPERM" ? PACKETS_REFUSED : PACKETS_FAILED,
          ...message.fields,
        });
        return;
      case "stopped":
        log.info("packetThreadStopped", { msg: "The packet thread has stopped" });
        return;
    }
  }

  #countTakeover(reason: LeadReason): void {
    if (reason !== "InterfacesChanged") this.#taken.inc({ reason });
  }

  #nodeDown({ kind, node, neverHeard, silentForMs }: DownMessage): void {
    if (kind === "nodeMayBeDown") {
      this.#log.warn("nodeMayBeDown", {
        msg:
          `Node ${node} doesn't respond, and neither does the gateway. This node takes over ` +
          "its VIPs, but reports a failure only when it receives traffic again. " +
          `Check this node's cable, the switch, and node ${node}`,
        node,
      });
    } else if (neverHeard) {
      this.#log.warn("nodeUnreachable", {
        msg:
          `Node ${node} hasn't responded since this speaker started. ` +
          "Check that it runs, and that the other nodes can reach its IP address",
        node,
      });
    } else {
      this.#deaths.inc();
      this.#log.warn("nodeDown", {
        msg: `Node ${node} doesn't respond. If it has VIPs, they fail over`,
        node,
        silentForMs: Math.round(silentForMs),
      });
    }
  }

  #interfaces(interfaces: readonly NetworkInterface[]): void {
    const usable = interfaces
      .filter((each) => each.usable)
      .map(({ name, mac }) => `${name} ${mac}`)
      .join("\n");
    // Pod interfaces come and go all the time. Only changes of usable ones deserve level info.
    const level = usable === this.#usable ? "debug" : "info";
    this.#usable = usable;
    this.#log[level]("interfaces", {
      msg: "The network interfaces of this node, with the reason for those that can't announce",
      interfaces: interfaces.map((each) =>
        each.usable ? each.name : `${each.name} (${each.reason ?? "not usable"})`,
      ),
    });
  }

  #member({ node, state, before }: MemberMessage): void {
    if (this.#states.has(node) || this.#states.size < MAX_MEMBERS) this.#states.set(node, state);
    const fields = {
      msg: `The speaker on node ${node} is now ${LABELS[state]}`,
      node,
      before: before ?? "unknown",
    };
    if (state === "alive") this.#log.info(EVENTS[state], fields);
    else this.#log.warn(EVENTS[state], fields);
  }
}

function registerMemberGauge(
  registry: Registry,
  states: ReadonlyMap<string, MemberState>,
  hasSpeaker: (node: string) => boolean,
): void {
  registry.registerMetric(
    new Gauge({
      name: "herald_members",
      help:
        "Number of other speakers, by state: alive, away (not running or not reachable), " +
        "or dead (its node doesn't answer).",
      labelNames: ["state"],
      registers: [],
      collect() {
        // A node that was removed from the cluster stays "away" forever, so a member in that state
        // counts only while its node has a speaker pod.
        const labels = [...states]
          .filter(([node, state]) => state !== "away" || hasSpeaker(node))
          .map(([, state]) => LABELS[state]);
        for (const state of Object.values(LABELS)) {
          this.set({ state }, labels.filter((label) => label === state).length);
        }
      },
    }),
  );
}

function logUnreadable(log: Logger, node: string): void {
  log.warn("messageUnreadable", {
    msg:
      `This speaker can't read a message from node ${node}, probably because the ` +
      "speakers run different versions. VIPs can move until all of them run the same one. " +
      "Finish the upgrade, or roll it back",
    node,
  });
}
