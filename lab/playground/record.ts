/**
 * `make recording`: records a failover on the playground's map, in real time, for the README.
 *
 * Usage: `node record.ts FILE.webp`
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Browser } from "../observers/browser.ts";
import { pause } from "../poll.ts";
import { MapPage } from "./map-page.ts";
import { NpmStart } from "./npm-start.ts";

const VIEWPORT = { width: 1100, height: 900, deviceScaleFactor: 1, mobile: false };
/** After this time, the failover that `npm start` shows has left the page's chart. */
const SETTLE_MS = 62_000;
const BEFORE_MS = 2000;
const AFTER_MS = 7000;
const FRAME_MS = 80;

interface Frame {
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly png: Buffer;
}

const [file = "map.webp"] = process.argv.slice(2);
const start = new NpmStart(["npm", "start", "--", "--keep"]);
process.once("SIGINT", () => void start.interrupt().then(() => process.exit(1)));
try {
  console.log("recording: starting the playground, and waiting a minute until it's calm");
  await start.waitFor(/Press Ctrl\+C/);
  // The node that `npm start` unplugged has lost its VIPs. Rebalancing gives it some again.
  await pause(SETTLE_MS / 2);
  await start.inOtherTerminal("kubectl herald rebalance --yes");
  await pause(SETTLE_MS / 2);
  const browser = await Browser.open(undefined, await start.waitFor(/http:\S+/));
  try {
    encode(await recordFailover(browser));
  } finally {
    await browser.close();
  }
  console.log(`recording: ${file} has ${Math.round(statSync(file).size / 1024)} KiB`);
} finally {
  await start.interrupt();
}

async function recordFailover(browser: Browser): Promise<Frame[]> {
  const map = new MapPage(browser);
  await browser.send("Emulation.setDeviceMetricsOverride", VIEWPORT);
  const { name } = await map.waitForLeader();
  // The first screenshot is slow, so the frames of this call are discarded.
  await film(browser, BEFORE_MS);
  const before = await film(browser, BEFORE_MS);
  await map.press(name, "Pull the plug");
  return [...before, ...(await film(browser, AFTER_MS))];
}

async function film(browser: Browser, durationMs: number): Promise<Frame[]> {
  const frames: Frame[] = [];
  const end = performance.now() + durationMs;
  for (let at = performance.now(); at < end; at = performance.now()) {
    const { data } = await browser.send("Page.captureScreenshot", { optimizeForSpeed: true });
    frames.push({ at, png: Buffer.from(String(data), "base64") });
    await pause(Math.max(0, at + FRAME_MS - performance.now()));
  }
  return frames;
}

/** Writes the frames as an animated WebP file. Each lasts as long as it did on the screen. */
function encode(frames: readonly Frame[]): void {
  const folder = mkdtempSync(join(tmpdir(), "herald-recording-"));
  try {
    const inputs = frames.flatMap(({ at, png }, index) => {
      const path = join(folder, `${index}.png`);
      writeFileSync(path, png);
      const until = frames[index + 1]?.at ?? at + FRAME_MS;
      return ["-d", String(Math.round(until - at)), path];
    });
    execFileSync("img2webp", ["-min_size", ...inputs, "-o", file], { stdio: "pipe" });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
