/** Collects what Herald reports about the past in a lab, and the moves that the client sees. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { nsenterArgv } from "../../../lab/cluster/processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { metricsOf } from "../../../lab/observers/metrics.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import type { CoreEvent } from "../../../lib/kube/objects.ts";
import { rfc3339Seconds } from "../../../lib/runtime/clock.ts";
import type { ReportedState } from "./checks.ts";
import {
  checkHistory,
  type ReportedDeath,
  type ReportedFailover,
  type TrueHistory,
} from "./history-checks.ts";

const FAILURE_AGE = /^herald_node_failure_age_seconds\{node="([^"]+)".*\} (\S+)$/gm;

/** Follows the client's neighbor cache, and compares Herald's history with it. */
export class HistoryWatch {
  readonly #lab: Lab;
  readonly #monitor: ChildProcess;
  /** By VIP: the MAC addresses that the client has had in its cache, in order. */
  readonly #macs: ReadonlyMap<string, string[]>;
  #sinceUnixMs = Date.now();
  #mayBeNamedDead: readonly string[] = [];

  /** Starts to watch. Call it before any node answers for these VIPs. */
  constructor(lab: Lab, vips: readonly string[]) {
    this.#lab = lab;
    this.#macs = new Map(vips.map((vip) => [vip, []]));
    const argv = nsenterArgv(lab.namespace(CLIENT), ["ip", "monitor", "neigh"]);
    const monitor = spawn("nsenter", argv, { stdio: ["ignore", "pipe", "inherit"] });
    this.#monitor = monitor;
    createInterface({ input: monitor.stdout }).on("line", (line) => {
      const [, address = "", mac = ""] = /^(\S+) dev \S+ lladdr (\S+)/.exec(line) ?? [];
      const macs = this.#macs.get(address);
      if (macs?.at(-1) !== mac) macs?.push(mac);
    });
  }

  stop(): void {
    this.#monitor.kill();
  }

  /** Lets Herald name these nodes as dead, although they keep their power. */
  allowDeaths(nodes: readonly string[]): void {
    this.#mayBeNamedDead = nodes;
  }

  /** Forgets what has happened so far, because the fault begins now. */
  restart(): void {
    this.#sinceUnixMs = Date.now();
    for (const macs of this.#macs.values()) macs.splice(0, macs.length - 1);
  }

  /**
   * Checks all that Herald has reported since the start. Call it when Herald has recovered from the
   * fault, because a node that was cut off writes its reports only then.
   *
   * @throws AssertionError with each report that is false or missing
   */
  async expectTrue(state: ReportedState, poweredOff: readonly string[]): Promise<void> {
    const [deaths, events, cachedNodes] = await Promise.all([
      Promise.all(this.#lab.nodes.map((node) => this.#deathsSeenBy(node))),
      this.#events(),
      this.#cachedNodes(),
    ]);
    const wrong = checkHistory(
      { deaths: deaths.flat(), marks: marksIn(events), failovers: this.#failovers(state, events) },
      { poweredOff, mayBeNamedDead: this.#mayBeNamedDead, cachedNodes },
    );
    assert.ok(wrong.length === 0, `The history is wrong:\n${wrong.join("\n")}`);
  }

  async #deathsSeenBy(reporter: string): Promise<ReportedDeath[]> {
    const source = `the metrics of ${reporter}`;
    const scrape = (): Promise<string> =>
      metricsOf(this.#lab, { node: reporter, program: "speaker" });
    const text = await eventually(scrape, { ...WITHIN, what: source });
    const elapsedSeconds = (Date.now() - this.#sinceUnixMs) / 1000;
    return [...text.matchAll(FAILURE_AGE)]
      .filter(([, , age]) => Number(age) < elapsedSeconds)
      .map(([, node = ""]) => ({ node, source }));
  }

  async #events(): Promise<CoreEvent[]> {
    const list = await this.#lab.read("/api/v1/namespaces/default/events");
    const { items } = list as { items: CoreEvent[] };
    return items.filter(({ lastTimestamp }) => this.#isRecent(lastTimestamp ?? ""));
  }

  #failovers(state: ReportedState, events: readonly CoreEvent[]): ReportedFailover[] {
    const vipsOf = (service: string): string[] =>
      state.services
        .filter((each) => each.service === service)
        .flatMap(({ targets }) => targets.map(({ host }) => host));
    const onMap = state.incidents
      .filter(({ isFailover, at }) => isFailover && this.#isRecent(at))
      .flatMap(({ moves }) => moves.map((move) => ({ ...move, source: "the map" as const })));
    const inEvents = events.flatMap(({ involvedObject: { namespace, name }, message = "" }) => {
      const to = /^announcing from node "([^"]+)" with protocol "layer2"$/.exec(message)?.[1];
      const service = `${namespace}/${name}`;
      return to === undefined ? [] : { service, to, source: "the Events" as const };
    });
    return [...onMap, ...inEvents].flatMap(({ service, to, source }) =>
      vipsOf(service).map((vip) => ({ vip, to, source })),
    );
  }

  async #cachedNodes(): Promise<TrueHistory["cachedNodes"]> {
    const nodeByMac = new Map<string, string>();
    for (const node of this.#lab.nodes) {
      const { stdout } = await this.#lab.exec(node, ["ip", "-json", "link"]);
      const links = JSON.parse(stdout) as { address: string }[];
      for (const { address } of links) nodeByMac.set(address, node);
    }
    const cachedNodes = new Map<string, string[]>();
    for (const [vip, macs] of this.#macs) {
      const nodes = macs.map((mac) => nodeByMac.get(mac));
      if (nodes.every((node) => node !== undefined)) cachedNodes.set(vip, nodes);
    }
    return cachedNodes;
  }

  /** Whether a time (RFC 3339, whole seconds) is after the start of the fault. */
  #isRecent(time: string): boolean {
    return time >= rfc3339Seconds(this.#sinceUnixMs);
  }
}

function marksIn(events: readonly CoreEvent[]): ReportedDeath[] {
  return events
    .filter(({ reason }) => reason === "NodeDown")
    .map(({ involvedObject, message = "" }) => ({
      node: /^Node (\S+)/.exec(message)?.[1] ?? message,
      source: `the Events of pod ${involvedObject.name}`,
    }));
}
