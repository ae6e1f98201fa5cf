/**
 * Situations in which the application's pods run on the nodes that fail. Herald marks the pods of a
 * node that is down as not ready. The kubelet takes 10 seconds to revert such a mark, so a mark
 * that outlasts its cause shows as an outage.
 */
import { HOSTNAME_LABEL } from "../../../lab/kubelet/pods.ts";
import { pause } from "../../../lab/poll.ts";
import { pauseNode, powerOff, replaceSpeakers } from "./fixture/faults.ts";
import type { SituationFixture } from "./fixture/fixture.ts";
import type { Situation } from "./situation.ts";

const PAUSE_MS = 2_000;
const APP = "on-nodes";
const selector = { app: APP };
/** Spec fields for a Service with the traffic policy Local. `runPods` starts its pods. */
export const LOCAL_PODS = { selector, externalTrafficPolicy: "Local" };

/** The situations in which a node with one of the Service's two pods pauses or loses power. */
export const POD_SITUATIONS: readonly Situation[] = [
  {
    name: "pod-power-loss",
    title: "A node with one of two pods loses power",
    mayCut: "all",
    findings: ["warning NodeDown"],
    services: { ipv4Only: true, spec: { selector } },
    network: runPods,
    fault: (fixture) => powerOff(fixture, "node1"),
    watchSeconds: 5,
  },
  {
    name: "upgrade-then-power-loss",
    title: "After an upgrade, a node with one of two pods loses power",
    mayCut: "all",
    findings: ["warning NodeDown"],
    services: { ipv4Only: true, spec: { selector } },
    network: runPods,
    async fault(fixture) {
      await replaceSpeakers(fixture);
      await pause(3_000);
      fixture.startClock();
      await powerOff(fixture, "node1");
    },
    watchSeconds: 5,
  },
  {
    name: "pause",
    title: "A node with one of two pods pauses for 2 s",
    mayBeNamedDead: ["node1"],
    mayCut: { through: ["node1"] },
    services: { ipv4Only: true, spec: { selector } },
    network: runPods,
    fault: (fixture) => pauseNode(fixture, "node1", PAUSE_MS),
    watchSeconds: 2,
  },
  {
    name: "pauses-in-turn",
    title: "The nodes of both pods pause for 2 s in turn",
    mayBeNamedDead: ["node1", "node2"],
    mayCut: { through: ["node1", "node2"] },
    services: { ipv4Only: true, spec: { selector } },
    network: runPods,
    async fault(fixture) {
      await pauseNode(fixture, "node1", PAUSE_MS);
      await pause(1_000);
      await pauseNode(fixture, "node2", PAUSE_MS);
    },
    watchSeconds: 2,
  },
  {
    name: "pause-then-power-loss",
    title: "The node of one pod pauses for 2 s, and then that of the other loses power",
    mayBeNamedDead: ["node1"],
    mayCut: "all",
    findings: ["warning NodeDown"],
    services: { ipv4Only: true, spec: { selector } },
    network: runPods,
    async fault(fixture) {
      await pauseNode(fixture, "node1", PAUSE_MS);
      await pause(1_000);
      await powerOff(fixture, "node2");
    },
    watchSeconds: 2,
  },
  {
    name: "local-pause",
    title: "The only node that may announce a `Local` Service pauses for 2 s",
    mayBeNamedDead: ["node1"],
    services: {
      ipv4Only: true,
      spec: LOCAL_PODS,
      advertisement: { nodeSelectors: [{ matchLabels: { [HOSTNAME_LABEL]: "node1" } }] },
    },
    network: runPods,
    fault: (fixture) => pauseNode(fixture, "node1", PAUSE_MS),
    watchSeconds: 2,
  },
];

/**
 * Runs one pod on node1, and one on node2. Each belongs to a Deployment, because Herald doesn't
 * mark pods without an owner.
 */
export async function runPods({ lab }: SituationFixture): Promise<void> {
  const containers = [{ name: "web", image: "lab/backend", ports: [{ containerPort: 8080 }] }];
  for (const nodeName of ["node1", "node2"]) {
    const name = `${APP}-${nodeName}`;
    const labels = { ...selector, node: nodeName };
    const template = { metadata: { labels }, spec: { nodeName, containers } };
    const spec = { selector: { matchLabels: labels }, template };
    // The Deployment stays for later situations. That's harmless, because no other Service selects
    // its pod.
    await lab.apply(
      JSON.stringify({ apiVersion: "apps/v1", kind: "Deployment", metadata: { name }, spec }),
    );
    await lab.kubectl(["rollout", "status", `deployment/${name}`, "--timeout=90s"]);
  }
}
