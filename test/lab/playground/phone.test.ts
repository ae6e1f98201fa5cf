/** The layout of the live page on a phone, in a real browser. */
import { expect, onTestFinished, test } from "vitest";
import { startLivePage } from "../../../cli/page/live-page.ts";
import { Browser, whyNoBrowser } from "../../../lab/observers/browser.ts";
import { FakeKubeClient } from "../../../lib/kube/fake/client-fake.ts";
import { systemClock } from "../../../lib/runtime/clock.ts";
import { buildPage } from "../../../scripts/build-plugin.ts";
import { withSkipReason } from "../../skip-reason.ts";

const PHONE = { width: 390, height: 800, deviceScaleFactor: 1, mobile: false };
const MEASURE = `(() => {
  const find = (selector) => document.querySelector(selector);
  const box = (selector) => find(selector).getBoundingClientRect();
  return {
    divider: getComputedStyle(find("h1 [title]")).borderLeftWidth,
    hasGap: box(".headline p").top - box(".headline strong").bottom >= 4,
  };
})()`;

const reason = whyNoBrowser();
const title = "on a phone, the server has no stray divider, and the headline has room";
test.skipIf(reason !== undefined)(withSkipReason(title, reason), async () => {
  const page = await startLivePage({
    client: new FakeKubeClient(),
    clock: systemClock,
    files: (await buildPage()).files,
    namespace: "metallb-system",
    cluster: "production",
    server: "https://192.0.2.100:6443",
    exactFlags: {},
    port: 0,
  });
  onTestFinished(() => page.close());
  const browser = await Browser.open(undefined, page.url);
  onTestFinished(() => browser.close());
  await browser.send("Emulation.setDeviceMetricsOverride", PHONE);
  await expect
    .poll(() => browser.evaluate(MEASURE), { timeout: 60_000 })
    .toEqual({ divider: "0px", hasGap: true });
});
