/**
 * Draws docs/images/failover.svg, the picture of the README: a client opens connections while the
 * leader loses power, with Herald and with MetalLB. Run it again when failover changes: `node
 * bench/failover/picture.ts`, as root, after `scripts/setup light peers` and `npm run build`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Attempts, Prober } from "../../test/lab/prober.ts";
import { CHECKOUT } from "../../test/lab/programs.ts";
import { switchToMetalLb } from "./metallb.ts";
import { type Scene, onScene } from "./scene.ts";

/** The picture shows the round with the median interruption. */
const ROUNDS = 3;
const BEFORE_MS = 1000;
const AFTER_MS = 7000;

interface Round {
  readonly gapMs: number;
  /** Connections that the client tried to open. Times are relative to the power cut. */
  readonly tried: ReturnType<Attempts["results"]>;
}

async function cutPower(scene: Scene): Promise<Round> {
  const { lab } = scene;
  const leader = await scene.leader();
  const prober = await Prober.start(scene);
  await sleep(BEFORE_MS);
  const commandAt = Date.now();
  await lab.powerOff(leader);
  await prober.untilSteady(commandAt + AFTER_MS);
  const attempts = await prober.stop();
  await lab.restore(leader);
  await scene.whole();
  const tried = attempts.results("tcp");
  // Cutting the power takes a moment. The node is off when the first connection fails.
  const offAt = Math.min(
    ...tried.flatMap(({ sentAt, isAnswered }) =>
      isAnswered || sentAt < commandAt ? [] : [sentAt],
    ),
  );
  return {
    gapMs: attempts.longestGapMs("tcp", commandAt),
    tried: tried.map(({ sentAt, isAnswered }) => ({ sentAt: sentAt - offAt, isAnswered })),
  };
}

async function medianRound(name: string, scene: Scene): Promise<Round> {
  const rounds: Round[] = [];
  while (rounds.length < ROUNDS) rounds.push(await cutPower(scene));
  const sorted = rounds.toSorted((a, b) => a.gapMs - b.gapMs);
  console.log(
    `${name}: ${sorted.map(({ gapMs }) => `${Math.round(gapMs)} ms`).join(", ")} without an answer`,
  );
  return sorted[Math.floor(ROUNDS / 2)] as Round;
}

const LEFT = 24;
const RIGHT = 816;
const BAR_HEIGHT = 30;
const x = (ms: number): number =>
  LEFT + ((ms + BEFORE_MS) / (BEFORE_MS + AFTER_MS)) * (RIGHT - LEFT);

/** The SVG file. It has its own background, so that it's readable on light and dark pages. */
function picture(lanes: readonly (Round & { readonly name: string })[]): string {
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
  const summary = lanes
    .map(({ name, gapMs }) => `With ${name}, the client gets no answer for ${seconds(gapMs)}.`)
    .join(" ");
  const bars = ({ tried }: Round, wanted: boolean, y: number): string =>
    tried
      .filter(
        ({ sentAt, isAnswered }) =>
          isAnswered === wanted && sentAt >= -BEFORE_MS && sentAt < AFTER_MS,
      )
      .map(({ sentAt }) => `M${x(sentAt).toFixed(1)} ${y}v${BAR_HEIGHT}`)
      .join("");
  const drawings = lanes.map((lane, index) => {
    const y = 92 + index * 76;
    const gap = `${seconds(lane.gapMs)} without an answer`;
    return `<text x="${LEFT}" y="${y - 10}" class="name">${lane.name}</text>
<text x="${x(0) + 8}" y="${y - 10}">${gap}</text>
<path stroke="#2ea043" d="${bars(lane, true, y)}"/>
<path stroke="#f85149" d="${bars(lane, false, y)}"/>`;
  });
  const end = 92 + lanes.length * 76 - 30;
  const ticks = Array.from({ length: AFTER_MS / 1000 }, (_, second) => {
    const label = second === 0 ? "power cut" : `${second} s`;
    return `<text x="${x(second * 1000)}" y="${end + 16}" class="tick">${label}</text>`;
  });
  const caption = "The leader loses power while a client opens 50 connections a second.";
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 840 ${end + 32}"
  role="img" aria-labelledby="title">
<title id="title">${caption} ${summary}</title>
<style>
text {
  font: 14px ui-sans-serif, system-ui, -apple-system, "Segoe UI", "DejaVu Sans", sans-serif;
  fill: #c9d1d9;
}
.name { font-weight: 600 }
.tick { font-size: 12px; fill: #8b949e; text-anchor: middle }
path { stroke-width: 1.4 }
</style>
<rect width="840" height="${end + 32}" rx="10" fill="#0d1117"/>
<text x="${LEFT}" y="36">${caption} Each bar is one connection.</text>
${drawings.join("\n")}
<path stroke="#c9d1d9" d="M${x(0)} 66V${end}"/>
${ticks.join("")}
</svg>
`;
}

if (import.meta.main) {
  await onScene({ name: "bench-picture" }, async (scene) => {
    const herald = await medianRound("Herald", scene);
    const metallb = await medianRound("MetalLB", await switchToMetalLb(scene));
    writeFileSync(
      join(CHECKOUT, "docs/images/failover.svg"),
      picture([
        { name: "Herald", ...herald },
        { name: "MetalLB", ...metallb },
      ]),
    );
  });
}
