/**
 * Draws docs/images/failover.svg: a client opens connections to an ordinary Service while the
 * leader loses power, with Herald and with MetalLB. Run it again when failover changes: `node
 * bench/failover/picture.ts`, as root, after `scripts/setup light peers` and `npm run build`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CHECKOUT } from "../../lab/programs.ts";
import { switchToMetalLb } from "./metallb.ts";
import { cutPower, type Outage } from "./outage.ts";
import { type Scene, onScene } from "./scene.ts";

/** The picture shows the round with the median outage. */
const ROUNDS = 3;
const AFTER_MS = 60_000;
/** Time that one bar stands for. */
const BAR_MS = 500;
const BAR_HEIGHT = 36;
const LEFT = 24;
const RIGHT = 816;

interface Lane extends Outage {
  readonly name: string;
}

function lastFailureMs({ attempts, offAt }: Outage): number {
  return attempts.lastFailureAt("tcp") - offAt;
}

async function medianOutage(scene: Scene): Promise<Outage> {
  const outages: Outage[] = [];
  while (outages.length < ROUNDS) {
    const leader = await scene.leader();
    outages.push(await cutPower(scene, leader));
    await scene.lab.restore(leader);
    await scene.whole();
  }
  const sorted = outages.toSorted((a, b) => lastFailureMs(a) - lastFailureMs(b));
  return sorted[Math.floor(ROUNDS / 2)] as Outage;
}

function xOf(ms: number): number {
  return Math.round((LEFT + (ms / AFTER_MS) * (RIGHT - LEFT)) * 10) / 10;
}

function describe(lane: Lane): string {
  const failed = lane.attempts.failedSince("tcp", lane.offAt);
  const seconds = (lastFailureMs(lane) / 1000).toFixed(1);
  return `${failed} connections fail, the last one after ${seconds} s`;
}

/** The height of each bar is the share of connections that failed. */
function drawLane(lane: Lane, top: number): string {
  const tried = lane.attempts.results("tcp").filter(({ sentAt }) => sentAt >= lane.offAt);
  const byBar = Map.groupBy(tried, ({ sentAt }) => Math.floor((sentAt - lane.offAt) / BAR_MS));
  const bars = [...byBar].flatMap(([index, ofBar]) => {
    const share = ofBar.filter(({ isAnswered }) => !isAnswered).length / ofBar.length;
    if (share === 0 || index * BAR_MS >= AFTER_MS) return [];
    return `M${xOf((index + 0.5) * BAR_MS)} ${top + BAR_HEIGHT}v${-Math.ceil(share * BAR_HEIGHT)}`;
  });
  return `<text x="${LEFT}" y="${top - 10}" class="name">${lane.name}</text>
<text x="${LEFT + 80}" y="${top - 10}">${describe(lane)}</text>
<rect x="${LEFT}" y="${top}" width="${RIGHT - LEFT}" height="${BAR_HEIGHT}" fill="#161b22"/>
<path stroke="#f85149" d="${bars.join("")}"/>`;
}

/** The SVG file. It has its own background, so that it's readable on light and dark pages. */
function picture(lanes: readonly Lane[]): string {
  const summary = lanes.map((lane) => `With ${lane.name}, ${describe(lane)}.`).join(" ");
  const end = 84 + lanes.length * 80 - 30;
  const ticks = [0, 10, 20, 30, 40, 50].map((second) => {
    const label = second === 0 ? "power cut" : `${second} s`;
    return `<text x="${xOf(second * 1000)}" y="${end + 10}" class="tick">${label}</text>`;
  });
  const caption = "One of four nodes loses power. It had the VIP, and one of four pods.";
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 840 ${end + 28}"
  role="img" aria-labelledby="title">
<title id="title">${caption} ${summary}</title>
<style>
text {
  font: 14px ui-sans-serif, system-ui, -apple-system, "Segoe UI", "DejaVu Sans", sans-serif;
  fill: #c9d1d9;
}
.name { font-weight: 600 }
.tick { font-size: 12px; fill: #8b949e }
path { stroke-width: 5.6 }
</style>
<rect width="840" height="${end + 28}" rx="10" fill="#0d1117"/>
<text x="${LEFT}" y="36">${caption} Bars show the share of failed connections.</text>
${lanes.map((lane, index) => drawLane(lane, 84 + index * 80)).join("\n")}
${ticks.join("")}
</svg>
`;
}

await onScene({ name: "bench-picture" }, async (scene) => {
  const herald = { name: "Herald", ...(await medianOutage(scene)) };
  const metallb = { name: "MetalLB", ...(await medianOutage(await switchToMetalLb(scene))) };
  writeFileSync(join(CHECKOUT, "docs/images/failover.svg"), picture([herald, metallb]));
});
