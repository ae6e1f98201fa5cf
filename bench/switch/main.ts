/**
 * MetalLB's release gets Herald's chart, and then its own again, while clients use 20 VIPs on the
 * reference cluster. `--only=helm,no-image,apply` selects parts.
 *
 * Two clients each open two connections per second to each VIP, with a timeout of 1 s. One is
 * behind a Linux router. The other is in the nodes' subnet, and empties its ARP cache each time.
 * A gap is the longest run of failed connections to one VIP. Needs `make setup image`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { KindLab } from "../../test/kind/kind-lab.ts";
import {
  MISSING_IMAGE,
  OPEN_CONNECTIONS,
  VIP_COUNT,
  migrationGuide,
  serveWithMetalLb,
  tagImage,
  whileServing,
} from "../../test/kind/switch.ts";
import { enterDocker } from "../enter-docker.ts";
import { printFigure } from "../figure.ts";
import { listOption } from "../options.ts";

const NO_IMAGE_SECONDS = 120;

enterDocker();

const parts = listOption("only") ?? ["helm", "no-image", "apply"];
const lab = await KindLab.up();
try {
  if (parts.includes("helm") || parts.includes("no-image")) {
    const { addresses } = await serveWithMetalLb(lab, "helm upgrade");
    if (parts.includes("helm")) await withHelm(addresses);
    if (parts.includes("no-image")) await withoutImage(addresses);
  }
  if (parts.includes("apply")) await withServerSideApply();
} finally {
  await KindLab.remove();
}

async function withHelm(addresses: readonly string[]): Promise<void> {
  const guide = migrationGuide(lab);
  await measure("To Herald with Helm", addresses, () => guide.run("Switch in place"));
  await measure("Back with Helm", addresses, () => guide.run("After a complete switch"));
  guide.close();
}

async function withoutImage(addresses: readonly string[]): Promise<void> {
  const guide = migrationGuide(lab, MISSING_IMAGE);
  await measure(`Helm, no image for ${NO_IMAGE_SECONDS} s`, addresses, async () => {
    await guide.run("1. Keep MetalLB's speakers");
    await guide.run("2. Change the chart");
    await sleep(NO_IMAGE_SECONDS * 1000);
    await tagImage(lab, `${MISSING_IMAGE}:${heraldVersion}`);
    await guide.run("3. Delete MetalLB's speakers");
  });
  guide.close();
}

async function withServerSideApply(): Promise<void> {
  const { release, addresses } = await serveWithMetalLb(lab, "server-side apply");
  for (const [name, from, to] of [
    ["Server-side apply", "metallb", "herald"],
    ["Server-side apply, the way back", "herald", "metallb"],
  ] as const) {
    await measure(name, addresses, async () => {
      await release.keepSpeakers(from);
      await release.deploy(to);
      await release.waitForSpeakers(to);
      await release.deleteSpeakers(from);
    });
  }
}

async function measure(
  name: string,
  addresses: readonly string[],
  change: () => Promise<unknown>,
): Promise<void> {
  const { regular, newcomer, moved } = await whileServing(lab, addresses, change);
  const print = (metric: string, value: number, more: { unit: string; goal?: string }): void =>
    printFigure({ bench: "switch", case: name, metric, value, samples: 1, ...more });
  for (const [who, client] of [
    ["A client behind a router", regular],
    ["A client without an ARP entry", newcomer],
  ] as const) {
    const { longestGapMs, failed, opened } = client;
    const percent = (100 * failed.length) / opened.length;
    console.error(`${name}, ${who}: ${client.toString()}`);
    print(`${who}: longest gap`, longestGapMs, { unit: "ms", goal: "<= 1000 ms" });
    print(`${who}: failed new connections`, percent, { unit: "%", goal: "<= 0.1 %" });
  }
  const count = { unit: "", goal: "to compare" };
  print(`Cuts of ${VIP_COUNT * OPEN_CONNECTIONS} open connections`, regular.cuts.length, count);
  print(`VIPs that end on another node, of ${VIP_COUNT}`, moved.length, count);
}
