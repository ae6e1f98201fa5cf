/** Faults that last until the scene is undone. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { MEMBERSHIP_PORT } from "../../../../lab/cluster/herald-workloads.ts";
import { BACKEND_HOST } from "../../../../lab/cluster/hosts.ts";
import { ClientProgram } from "../../../../lab/observers/client-program.ts";
import { pause, poll } from "../../../../lab/poll.ts";
import { SETUP_MS, type SituationScene } from "./scene.ts";

/** Ends a fault early. */
export type EndFault = () => Promise<void>;

export async function powerOff(scene: SituationScene, node: string): Promise<void> {
  scene.onUndo(() => scene.lab.restore(node));
  await scene.lab.powerOff(node);
}

/** The Node is NotReady for this time, as when its container runtime hangs. Nothing else fails. */
export async function beNotReady(scene: SituationScene, node: string, ms: number): Promise<void> {
  const { lab } = scene;
  try {
    await lab.stopKubelet(node);
    await reportNotReady(scene, node);
    await pause(ms);
  } finally {
    await lab.restore(node);
  }
  await lab.waitForNode(node, "True");
}

/** Does what Kubernetes does when a kubelet is silent. A kubelet that runs would revert it. */
export async function reportNotReady({ lab }: SituationScene, node: string): Promise<void> {
  const ready = { type: "Ready", status: "Unknown", lastTransitionTime: new Date().toISOString() };
  const patch = JSON.stringify({ status: { conditions: [ready] } });
  await lab.kubectl(["patch", "node", node, "--subresource=status", "-p", patch]);
}

/** The switch passes no frames between these hosts and all others. */
export async function split(scene: SituationScene, side: readonly string[]): Promise<void> {
  await dropFrom(scene, side);
  await dropTo(scene, side);
}

/** The switch passes no frames from these hosts to the others. */
export function dropFrom(scene: SituationScene, side: readonly string[]): Promise<EndFault> {
  return scene.filter([`iifname ${nftSet(side)} oifname != ${nftSet(side)} drop`]);
}

/** The switch passes no frames from the other hosts to these. */
export function dropTo(scene: SituationScene, side: readonly string[]): Promise<EndFault> {
  return scene.filter([`iifname != ${nftSet(side)} oifname ${nftSet(side)} drop`]);
}

/** Closes the port on which the speakers of these nodes exchange messages with the others. */
export function closeMembershipPort(
  scene: SituationScene,
  nodes: readonly string[],
): Promise<EndFault> {
  const match = `meta l4proto { tcp, udp } th dport ${MEMBERSHIP_PORT}`;
  return scene.filter([
    `iifname ${nftSet(nodes)} ${match} drop`,
    `oifname ${nftSet(nodes)} ${match} drop`,
  ]);
}

/** Pauses the speakers of these nodes periodically, as a CPU limit or a busy hypervisor does. */
export function throttle(
  scene: SituationScene,
  nodes: readonly string[],
  { pauseMs, runMs }: { readonly pauseMs: number; readonly runMs: number },
): void {
  const end = new AbortController();
  const repeat = async (): Promise<void> => {
    while (!end.signal.aborted) {
      scene.testbed.signalSpeakers(nodes, "SIGSTOP");
      await pause(pauseMs);
      scene.testbed.signalSpeakers(nodes, "SIGCONT");
      await pause(runMs);
    }
  };
  const ended = repeat();
  scene.onUndo(() => {
    end.abort();
    return ended;
  });
}

/** As the DaemonSet does: the next speaker stops when the last one is ready. */
export async function replaceSpeakers({ lab, testbed }: SituationScene): Promise<void> {
  for (const node of lab.nodes) {
    await testbed.deleteSpeakerPods(node);
    await testbed.untilSpeakersReady([node]);
  }
}

/** Starts an upgrade that stops at this node, because the new speaker doesn't start. */
export async function breakUpgrade(scene: SituationScene, node: string): Promise<void> {
  const { testbed } = scene;
  const withArgs = (args: readonly string[]): object => {
    return { spec: { containers: [{ name: "speaker", args }] } };
  };
  scene.onUndo(async () => {
    await testbed.patchSpeakers(withArgs([]));
    await testbed.patchSpeakers(testbed.loadBalancer.template);
    await testbed.deleteSpeakerPods(node);
  });
  await testbed.patchSpeakers(withArgs(["--no-such-flag"]));
  await testbed.deleteSpeakerPods(node);
}

/** A host without the key records this node's datagrams, and repeats them to the other nodes. */
export async function replayDatagrams(scene: SituationScene, node: string): Promise<void> {
  const { lab, testbed } = scene;
  const filter = `src ${testbed.addressOf(node)} and udp dst port ${MEMBERSHIP_PORT}`;
  const capture = await lab.capture(node, filter);
  await poll(async () => (await capture.frames()).length >= 4, {
    timeoutMs: SETUP_MS,
    what: `datagrams from ${node}`,
  });
  await capture.stop();
  const datagrams = udpPayloads(readFileSync(capture.path)).slice(-4);
  const receivers = scene.nodesExcept(node).map((other) => testbed.addressOf(other));
  const program = await ClientProgram.start(
    lab,
    join(import.meta.dirname, "replay-program.ts"),
    [String(MEMBERSHIP_PORT), receivers.join(), ...datagrams.map((each) => each.toString("hex"))],
    lab.namespace(BACKEND_HOST),
  );
  scene.onUndo(() => program.stop());
}

/** These names as an anonymous set of nftables. */
export function nftSet(names: readonly string[]): string {
  return `{ ${names.join(", ")} }`;
}

const PCAP = { fileHeader: 24, recordHeader: 16, lengthOffset: 8 } as const;
/** Ethernet, IPv4, and UDP. */
const HEADERS_LENGTH = 14 + 20 + 8;

function udpPayloads(pcap: Buffer): Buffer[] {
  const payloads: Buffer[] = [];
  let offset: number = PCAP.fileHeader;
  while (offset < pcap.length) {
    const frameStart = offset + PCAP.recordHeader;
    offset = frameStart + pcap.readUInt32LE(offset + PCAP.lengthOffset);
    payloads.push(pcap.subarray(frameStart + HEADERS_LENGTH, offset));
  }
  assert.ok(payloads.length > 0, "the capture is empty");
  return payloads;
}
