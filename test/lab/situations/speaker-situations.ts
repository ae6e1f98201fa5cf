/** Situations in which speakers fail or are misled, while their nodes work. */
import assert from "node:assert/strict";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { pause } from "../../../lab/poll.ts";
import { type CapturedAnnouncement, recordAnnouncements } from "./client/wire.ts";
import { breakUpgrade, closeMembershipPort, replaceSpeakers, throttle } from "./fixture/faults.ts";
import type { SituationFixture } from "./fixture/fixture.ts";
import { leadsNothing } from "./node-situations.ts";
import type { Situation } from "./situation.ts";

/**
 * The situations in which a speaker crashes, stops, is upgraded, or finds a misleading status, in
 * layer 2 mode.
 */
export const SPEAKER_SITUATIONS: readonly Situation[] = [
  {
    name: "crash",
    title: "The leader's speaker crashes and restarts",
    fault: async (fixture) => fixture.lab.crashSpeaker(await fixture.busiestNode()),
    watchSeconds: 8,
  },
  {
    name: "clean-stop",
    title: "The leader's speaker gets SIGTERM and stays away, and its VIPs move",
    mayCut: "busiest node",
    findings: ["warning NoSpeaker"],
    cache: "flush",
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      fixture.onUndo(() => fixture.lab.restore(leader));
      await fixture.lab.stopSpeaker(leader);
      return leadsNothing(fixture, leader);
    },
  },
  {
    name: "upgrade",
    title: "A rolling update replaces the speakers",
    fault: replaceSpeakers,
    watchSeconds: 2,
  },
  {
    name: "stuck-upgrade",
    title: "An upgrade is stuck, because the leader's new speaker doesn't start",
    mayCut: "busiest node",
    findings: ["warning NoSpeaker"],
    cache: "flush",
    fault: async (fixture) => breakUpgrade(fixture, await fixture.busiestNode()),
    // The VIPs move only when the restart timeout of 20 s ends, so the client must watch for
    // longer.
    watchSeconds: 22,
  },
  {
    name: "speaker-removed",
    title: "A taint removes the leader's speaker for good, and its VIPs move",
    mayCut: "busiest node",
    findings: ["warning NoSpeaker"],
    cache: "flush",
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      const taint = "example.org/no-speaker:NoSchedule";
      await fixture.lab.kubectl(["taint", "node", leader, taint]);
      fixture.onUndo(() => fixture.lab.kubectl(["taint", "node", leader, `${taint}-`]));
      await fixture.testbed.deleteSpeakerPods(leader);
      return leadsNothing(fixture, leader);
    },
  },
  {
    name: "slow-start",
    title: "All speakers restart with little CPU time, and their port opens late",
    mayCut: "all",
    services: { count: 20 },
    cache: "flush",
    async fault(fixture) {
      const { lab, testbed, vips } = fixture;
      const openPort = await closeMembershipPort(fixture, lab.nodes);
      testbed.signalSpeakers(lab.nodes, "SIGKILL");
      throttle(fixture, lab.nodes, { pauseMs: 80, runMs: 20 });
      await testbed.untilSpeakersReady();
      await pause(6000);
      await openPort();
      fixture.startClock();
      return async () => {
        // Until the speakers have found each other, several can announce one VIP, because with so
        // little CPU time they miss each other's ARP probes. Start to count moves after that.
        await fixture.leaders();
        const stopRecording = await recordAnnouncements(lab);
        fixture.onUndo(stopRecording);
        await pause(5000);
        const announcements = await stopRecording();
        const moves = vips.reduce((sum, vip) => sum + countMoves(vip, announcements), 0);
        // One move per VIP is allowed, because the first leader of a new VIP hands it to the first
        // node in rank.
        assert.ok(moves <= vips.length, `${vips.length} VIPs moved ${moves} times`);
      };
    },
  },
  {
    name: "foreign-status",
    title: "A leftover ServiceL2Status names a node without a speaker",
    tolerated: ["warning NoSpeaker"],
    services: { count: 1 },
    cache: "flush",
    fault: addForeignStatus,
    watchSeconds: 5,
  },
];

/** How often the VIP's announcement came from a different node than the previous one. */
function countMoves(vip: string, announcements: readonly CapturedAnnouncement[]): number {
  const senders = announcements.filter((each) => each.vip === vip).map(({ sender }) => sender);
  return senders.slice(1).filter((sender, index) => sender !== senders[index]).length;
}

async function addForeignStatus(fixture: SituationFixture): Promise<void> {
  const node = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "spare" },
    spec: { taints: [{ key: "example.org/no-speaker", effect: "NoSchedule" }] },
  };
  const labels = {
    "metallb.io/service-name": fixture.services[0],
    "metallb.io/service-namespace": "default",
  };
  const status = {
    apiVersion: "metallb.io/v1beta1",
    kind: "ServiceL2Status",
    metadata: { name: "l2-x7k2p", namespace: HERALD_NAMESPACE, labels },
  };
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items: [node, status] });
  fixture.onUndo(() => fixture.lab.kubectl(["delete", "--ignore-not-found", "-f", "-"], { input }));
  await fixture.lab.apply(input);
  const object = ["servicel2status", status.metadata.name, "-n", HERALD_NAMESPACE];
  const patch = JSON.stringify({ status: { node: node.metadata.name } });
  await fixture.lab.kubectl([
    "patch",
    ...object,
    "--subresource=status",
    "--type=merge",
    "-p",
    patch,
  ]);
}
