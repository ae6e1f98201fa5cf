/** Network faults in which no node fails: VIPs stay in place, and each has one leader. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, test } from "vitest";
import { signalProgram } from "../../../lab/cluster/herald-processes.ts";
import { BACKEND_HOST, hostsOf } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import { answererOtherThan, expectAnswersMatchStatus } from "../../../lab/observers/leaders.ts";
import { metricOf, metricsOf } from "../../../lab/observers/metrics.ts";
import { addressesOfAll, answeringLeader, expectAddress } from "../../../lab/observers/observe.ts";
import { pause } from "../../../lab/poll.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { deployment, service } from "../walkthrough/manifests.ts";
import { BUDGET, expectMembers, speakersOf } from "./fixture.ts";
import type { FloodProgress } from "./flood-program.ts";

const NODES = 4;
const ADDRESSES = 30;
const SILENCES = 6;
/** The shortest and the longest time for which the switch drops all frames. */
const SILENCE_MS = { from: 200, to: 900 } as const;
/**
 * How long the test waits for a wrong reaction, such as a failover. It's longer than the speakers
 * need to react to an outage of the switch.
 */
const REACTION_MS = 1500;
/**
 * The number of Services that are created during a fault, so that the speakers must agree on new
 * leaders despite the fault.
 */
const NEW_ADDRESSES = 10;
const PORT = 7947;
/**
 * The number of invalid datagrams per second. Rejecting this many takes a speaker a large part of a
 * core.
 */
const FLOOD_RATE = 20_000;
const FLOOD = 60_000;

describeOnLab(
  "faults of the network",
  { name: "net-faults", nodes: NODES, herald: { controllers: 1 } },
  (lab) => {
    beforeEach(async () => {
      await lab().dropMatching([]);
      for (const node of ["node1", "node4"]) await lab().restore(node);
      await lab().apply(
        `${pool("main", ["172.20.250.10-172.20.250.199"])}${advertisement("all")}---\n` +
          deployment({ name: "shared", nodeName: BACKEND_HOST }),
      );
      await lab().apply(services(0, ADDRESSES));
      for (const node of ["node4", BACKEND_HOST]) await lab().waitForNode(node, "True");
      await expectMembers(lab());
      await expectOneLeader(lab());
    });

    test(`${SILENCES} short outages of the switch move no VIP`, async () => {
      const before = await stateOf(lab());
      for (let index = 0; index < SILENCES; index++) {
        const ms = Math.round(
          SILENCE_MS.from + ((SILENCE_MS.to - SILENCE_MS.from) * index) / (SILENCES - 1),
        );
        await lab().silenceSwitch(ms);
        await pause(ms + REACTION_MS);
      }
      assert.match(
        (await lab().exec("switch", ["nft", "list", "table", "bridge", "labsilence"])).stdout,
        /counter packets [1-9]/,
        "the fault dropped frames",
      );
      assert.deepEqual(await stateOf(lab()), before);
    });

    test(`${FLOOD_RATE} invalid datagrams a second to a speaker move no VIP`, async () => {
      const before = await stateOf(lab());
      const flood = await ClientProgram.start<FloodProgress>(
        lab(),
        join(import.meta.dirname, "flood-program.ts"),
        [addressOf("node1"), String(PORT), String(FLOOD_RATE)],
        lab().namespace("node2-pods"),
      );
      await flood.until((lines) => (lines.at(-1)?.sent ?? 0) > FLOOD, BUDGET.timeoutMs);
      await flood.stop();
      assert.deepEqual(await stateOf(lab()), before);
    });

    test("two nodes are partitioned: one leader per VIP, even if a third fails", async () => {
      await lab().partition(["node1"], ["node2"]);
      await expectConvergence();
      await lab().powerOff("node4");
      await expectOneLeader(lab(), ["node4"]);
    });

    test("UDP port 7947 is closed: one leader per VIP, and speakers report it", async () => {
      await lab().dropMatching([`udp dport ${PORT}`]);
      await expectPortReported(/UDP and TCP port 7947 is open/);
      await expectConvergence();
    });

    test("port 7947 is closed for TCP: every address has one leader", async () => {
      await lab().dropMatching([`tcp dport ${PORT}`]);
      await lab().crashSpeaker("node1");
      await expectConvergence();
    });

    test("port 7947 is closed: a hung speaker's VIP fails over, and has one leader", async () => {
      await lab().dropMatching([`udp dport ${PORT}`, `tcp dport ${PORT}`]);
      // Wait until no speaker knows another one. Then only ARP probes can show that a leader is
      // gone.
      for (const node of speakersOf(lab())) await expectMembers(lab(), [node]);
      const address = await expectAddress(lab(), "svc0");
      const first = await answeringLeader(lab(), "svc0", address);
      signalProgram(lab(), "speaker", first, "SIGSTOP");
      try {
        await answererOtherThan(lab(), "svc0", address, [first]);
      } finally {
        signalProgram(lab(), "speaker", first, "SIGCONT");
      }
      await expectAnswersMatchStatus(lab(), ["svc0"]);
    });

    /** Creates more Services, and waits until each VIP, old or new, has exactly one leader. */
    async function expectConvergence(): Promise<void> {
      await lab().apply(services((await addressesOfAll(lab())).size, NEW_ADDRESSES));
      await expectOneLeader(lab());
    }

    /**
     * Waits until a speaker has logged this warning, and counts unreachable speakers in its
     * metrics.
     */
    async function expectPortReported(warning: RegExp): Promise<void> {
      const warned = (node: string): boolean =>
        warning.test(readFileSync(join(lab().logFolder, `speaker-${node}.log`), "utf8"));
      await eventually(
        async () => {
          const node = speakersOf(lab()).find(warned);
          assert.ok(node !== undefined, "no speaker has written a warning");
          assert.ok(
            ((await metricOf(lab(), { node, program: "speaker" }, "herald_speakers_unreachable")) ??
              0) > 0,
            `the metric of ${node}`,
          );
        },
        { ...BUDGET, what: "a warning about the port" },
      );
    }
  },
);

function services(first: number, count: number): string {
  return Array.from({ length: count }, (_, index) =>
    service({ name: `svc${first + index}`, backend: "shared" }),
  ).join("---\n");
}

/** The nodes that announce each address, by address. */
async function leadersOf(
  lab: Lab,
  except: readonly string[] = [],
): Promise<Map<string, readonly string[]>> {
  const leaders = new Map<string, string[]>();
  const nodes = speakersOf(lab).filter((each) => !except.includes(each));
  for (const [node, text] of await Promise.all(
    nodes.map(
      async (each) => [each, await metricsOf(lab, { node: each, program: "speaker" })] as const,
    ),
  )) {
    for (const [, address = ""] of text.matchAll(
      /^metallb_speaker_announced\{.*ip="([^"]+)".*\} 1$/gm,
    )) {
      leaders.set(address, [...(leaders.get(address) ?? []), node]);
    }
  }
  return leaders;
}

/** Waits until each address has one leader, and checks that this lasts. */
async function expectOneLeader(
  lab: Lab,
  except: readonly string[] = [],
): Promise<Map<string, readonly string[]>> {
  const count = (await addressesOfAll(lab)).size;
  const check = async (): Promise<Map<string, readonly string[]>> => {
    const leaders = await leadersOf(lab, except);
    assert.equal(leaders.size, count, "addresses with a leader");
    assert.deepEqual(
      [...leaders].filter(([, nodes]) => nodes.length !== 1),
      [],
      "addresses with several leaders",
    );
    return leaders;
  };
  await eventually(check, { ...BUDGET, what: "one leader for each address" });
  await pause(REACTION_MS);
  return check();
}

/**
 * The leader of each VIP, and how often the speakers have taken a VIP or declared a member dead. It
 * stays equal if nothing has moved.
 */
async function stateOf(lab: Lab): Promise<unknown> {
  return {
    leaders: await leadersOf(lab),
    taken: await sumOf(lab, "herald_addresses_taken_total"),
    deaths: await sumOf(lab, "herald_node_deaths_total"),
  };
}

function addressOf(node: string): string {
  return hostsOf(NODES).find(({ name }) => name === node)?.ipv4 ?? "";
}

async function sumOf(lab: Lab, metric: string): Promise<number> {
  const lines = await Promise.all(
    speakersOf(lab).map(async (node) =>
      (await metricsOf(lab, { node, program: "speaker" }))
        .split("\n")
        .filter((line) => line.startsWith(metric)),
    ),
  );
  return lines.flat().reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
}
