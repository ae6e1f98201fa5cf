/** Tests the live map in a real browser. The cluster is a fake, so that it can have any size. */
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { type FakeCluster, fakeCluster } from "../../../cli/page/cluster-fake.ts";
import type { Playground } from "../../../cli/page/model/playground.ts";
import { LivePage, whyNoBrowser } from "../../../lab/observers/live-page.ts";
import {
  endpoints,
  l2Status,
  service,
  unreadyEndpoints,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { FakePage } from "./fake-page.ts";

const SMALL = { nodes: 3, services: 5 };
const LARGE = { nodes: 100, services: 1_000 };
const WEB = '[data-vip="192.168.8.1"]';
const LONG = "payments-gateway-ingress-nginx-controller";
/** Finds each IP on the page that takes more than one line. */
const BROKEN_IPS = `{
  const broken = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let text; (text = texts.nextNode()); ) {
    for (const { 0: ip, index } of text.data.matchAll(/\\d+(\\.\\d+){3}|2001:[\\da-f:]+/g)) {
      const range = new Range();
      range.setStart(text, index);
      range.setEnd(text, index + ip.length);
      if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) broken.push(ip);
    }
  }
  broken;
}`;

const reason = whyNoBrowser();
describe.skipIf(reason !== undefined)(
  `the map${reason === undefined ? "" : ` (${reason})`}`,
  () => {
    let fake: FakePage;
    let page: LivePage;

    async function open(cluster: FakeCluster, playground?: Playground): Promise<void> {
      fake = await FakePage.start(cluster, playground);
      page = await LivePage.openServer(fake.server);
      await page.resize(1280, 800);
      await page.waitFor("[data-node]");
    }
    afterEach(async () => expect(await page.close()).toEqual([]));

    function fail(cluster: FakeCluster, node: string): void {
      const down = { node, at: new Date().toISOString() };
      const { speakerStatuses, l2Statuses, endpointSlices } = fakeCluster({
        ...cluster,
        down,
      });
      fake.put({ speakerStatuses, l2Statuses, endpointSlices });
    }

    function soon<T>(read: () => Promise<T>): ReturnType<typeof expect.poll<T>> {
      return expect.poll(read, { timeout: 60_000 });
    }

    async function searchFor(query: string): Promise<void> {
      await page.evaluate('document.querySelector("[type=search]").select()');
      await page.press("/");
      await page.type(query);
    }

    /** Counts, in `window.flights`, the animations that move a VIP's chip to another node. */
    async function countFlights(): Promise<void> {
      await page.evaluate(`{
      window.flights = 0;
      const { animate } = Element.prototype;
      Element.prototype.animate = function (frames, options) {
        if ("translate" in frames) window.flights += 1;
        return animate.call(this, frames, options);
      };
    }`);
    }

    /** Whether the first such element is on the screen, and nothing covers it. */
    function isInView(selector: string): Promise<unknown> {
      return page.evaluate(`{
      const element = document.querySelector(${JSON.stringify(selector)});
      const { x, y, width, height } = element.getBoundingClientRect();
      element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    }`);
    }

    async function expectToFitPhone(): Promise<void> {
      await page.resize(360, 740);
      await soon(() => page.evaluate("document.documentElement.scrollWidth")).toBe(360);
    }

    test("shows a failover and the path of a VIP, and has no plugs", async () => {
      await open(SMALL);
      expect(await page.text(".headline")).toContain(
        "4 of 5 Services are reachable and 1 is not tested.",
      );
      expect(await page.count(`[data-node=node1][data-state=up] ${WEB}`)).toBe(1);
      expect(await page.text()).not.toMatch(/plug|Client requests/);

      await countFlights();
      fail(SMALL, "node1");
      await page.waitFor(`[data-node=node2] ${WEB}`);
      await page.waitFor("[data-node=node1][data-state=down]");
      expect(await page.count("[data-node=node1] [data-vip]")).toBe(0);
      await soon(() => page.text(".headline")).toMatch(
        /node1 is down[^]*grafana and web failed over from node1 to node2 and node3\./,
      );
      await soon(() => page.count(".wires .error")).toBe(3);
      expect(await page.evaluate("window.flights")).toBeGreaterThan(0);
      await saveScreenshot(page);

      await page.click(WEB);
      await soon(() => page.text(".path")).toMatch(
        /Local network[^]*node2[^]*node3 takes over[^]*1 of 2 pods ready/,
      );
      await soon(() => page.count(".wires .on-path")).toBe(2);
      await expectToFitPhone();
    });

    test("shows a Service in green only if its test has connected", async () => {
      await open(SMALL);
      fake.put({ l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")] });
      await soon(() => page.text(".services .state.warning")).toBe("Uncertain");
      expect(await page.text(".services .state.untested")).toBe("Not tested");
      expect(await page.count(".services .state.good")).toBe(3);
      expect(await page.count(".headline.good")).toBe(0);
      expect(await page.count(".chip[data-health=notTested]")).toBe(3);
    });

    test("names the cause that doctor names, with its count and severity", async () => {
      await open(SMALL);
      fail(SMALL, "node3");
      fake.put({ endpointSlices: [unreadyEndpoints("postgres", "node3")] });
      await soon(() => page.text(".headline.error")).toMatch(
        /1 error found\.\s+node3 is down: .* Check the power/,
      );
      expect(await page.evaluate("document.title")).toBe("(1) production - Herald");
      expect(await page.problems()).toMatch(/Node node3[^]*Also explains: .* are down: node3\./);

      await page.click('[data-service="default/postgres"]');
      await soon(() => page.text(".details .problem-note")).toMatch(/^Error: node3 is down/);
      await soon(() => page.text(".details")).toMatch(/in a terminal\s+kubectl herald explain/);
      expect(await page.text(".problems")).toContain("kubectl describe node node3");
      await page.evaluate("navigator.clipboard.writeText = () => Promise.reject(new Error())");
      await page.click(".details .command button");
      await page.waitFor(".command [role=alert]");
      expect(await page.evaluate("String(getSelection())")).toBe("kubectl describe node node3");

      fake.put(fakeCluster(SMALL));
      const [office] = fakeCluster(SMALL).pools;
      fake.put({ pools: office ? [{ ...office, spec: { addresses: ["192.168.8.0/99"] } }] : [] });
      await soon(() => page.text(".pools li")).toMatch(/^office\s+Invalid[^]*0\/99$/);
    });

    test("shows whole IPs and names, and finds them", async () => {
      await open({ nodes: 3, services: 40 });
      fake.put(awkwardServices());
      await soon(() => page.text(".services .note")).toBe("45");
      await page.click(`.services tbody .link`);
      for (const width of [1280, 962, 360]) {
        await page.resize(width, 800);
        await soon(() => page.evaluate("document.documentElement.scrollWidth")).toBe(width);
        expect(await page.evaluate(BROKEN_IPS)).toEqual([]);
        const cut = `[...document.querySelectorAll(".chip b, .node .chip code")]
          .some((each) => each.scrollWidth > each.clientWidth)`;
        expect(await page.evaluate(cut)).toBe(false);
      }
      expect(await page.text('[data-service="staging/shop"] b')).toMatch(/^staging\/\s*shop$/);
      expect(await page.count("[inert]")).toBe(0);

      await page.click("[data-node=node1] .node-name");
      await page.click("[data-node=node1] .chips > .link");
      await soon(() => page.text(".details h2")).toMatch(/Node\s+node1/);
      await page.evaluate('document.querySelector(".services .more").focus()');
      await page.press("Enter");
      await soon(() => page.count(".services tbody tr")).toBe(45);
      expect(await page.count(".services tbody tr:nth-child(11) .link:focus")).toBe(1);
      expect(await isInView(":focus")).toBe(true);

      await page.evaluate('document.querySelector(".details").scrollTo(0, 9999)');
      expect(await isInView(".details .close")).toBe(true);

      await page.press("Escape");
      await searchFor("shop");
      await soon(() => page.text(".search output")).toBe("2 results");
      await page.evaluate("scrollTo(0, 0)");
      expect(await isInView(".services tbody .link")).toBe(true);
      await page.press("Enter");
      await page.press("Enter");
      await page.waitFor(".map.has-path");
      await searchFor("web.default");
      await page.waitFor(".map:not(.has-path, .is-faded)");
      await page.reload();
      await soon(() => page.text(".services .note")).toBe("1 of 45");

      await searchFor("192.168.8.1:80");
      await page.press("Enter");
      await soon(() => page.text(".details h2")).toContain("default/web");
      await searchFor("192.168.8.1");
      await soon(() => page.text(".services .note")).toBe("1 of 45");
      expect(await page.text(".upstream.layer2")).toContain("33 VIPs");
      await page.click(".services .partial");
      await soon(() => page.text(".services .note")).toMatch(/^1\d of 45/);
      await searchFor("node2");
      await soon(() => page.text(".services .note")).toMatch(/^[12]\d of 45/);
      expect(await page.text(".services")).not.toContain("kafka-node2");
      await searchFor("node2 postgres");
      await soon(() => page.text("[data-node=node2] .chips")).toMatch(/^The search hides \d+ VIPs/);
    });

    test("works by keyboard, and without motion", async () => {
      await open(SMALL);
      await page.prefer("prefers-reduced-motion", "reduce");
      // Tab through the search field and the two routers, to the first node.
      for (let tabs = 0; tabs < 4; tabs++) await page.press("Tab");
      await page.press("ArrowRight");
      await page.press("Tab");
      await page.press("Enter");
      await soon(() => page.text(".details:focus")).toMatch(/default\/shop[^]*Path/);
      await page.waitFor(".wires .on-path");
      expect(await page.evaluate("document.getAnimations().length")).toBe(0);
      await page.press("Escape");
      await page.waitFor('[data-service="default/shop"][aria-pressed=false]:focus');

      await page.press("/");
      await page.type("web");
      await soon(() => page.count("[data-node]")).toBe(1);
      await page.press("Enter");
      await soon(() => page.text(".details:focus")).toContain("default/web");
      await page.press("/");
      await page.press("Escape");
      await soon(() => page.count("[data-node]")).toBe(3);
      expect(await page.count(".details")).toBe(1);
      await page.evaluate("history.back()");
      await page.waitFor("main:not(:has(.details))");

      await countFlights();
      await page.evaluate(`document.querySelector('${WEB}').focus()`);
      fail(SMALL, "node1");
      await page.waitFor(`[data-node=node2] ${WEB}:focus`);
      expect(await page.evaluate("window.flights")).toBe(0);
    });

    test("fits 100 nodes, 1,000 Services, and their problems on one screen", async () => {
      await open(LARGE);
      await page.resize(1440, 1000);
      // The statuses of so many Services lag behind the moves that the speakers report.
      const down = { node: "node42", at: new Date().toISOString() };
      const { speakerStatuses, endpointSlices } = fakeCluster({ ...LARGE, down });
      fake.put({ speakerStatuses, endpointSlices });
      await page.waitFor("[data-node=node42][data-state=down]");
      await soon(() => page.text(".timeline")).toContain("Services failed over from node42");
      expect(await page.count(".unannounced")).toBe(0);
      expect(await page.count(".problems li")).toBeLessThan(3);
      fake.put({ services: Array.from({ length: 30 }, (_, index) => service(`new-${index}`)) });
      await soon(() => page.text(".problems")).toContain("Service default/new-0 and 29 more");
      const bottom = 'document.querySelector("[data-node=node100]").getBoundingClientRect().bottom';
      await soon(() => page.evaluate(bottom)).toBeLessThan(1000);
      await expectToFitPhone();

      await page.press("/");
      await page.type("postgres-99");
      await soon(() => page.count("[data-node]")).toBe(1);
      expect(await page.text("[data-node] [data-vip]")).toContain("postgres-99");
    });

    test("shows the playground's plugs and requests", async () => {
      const requests = [5, 0, 0, 0, 5].map((ok, index) => ({
        at: index * 100,
        ok,
        failed: 5 - ok,
      }));
      const unplugged = ["node2"];
      await open(SMALL, {
        // As in the playground, the report shows the effect only some time after the response.
        unplug: async (node) => void setTimeout(() => unplugged.push(node), 500),
        plugIn: () => Promise.resolve(),
        state: () => ({ unplugged, requests }),
      });
      await soon(() => page.text(".chart")).toMatch(/10 answered\s+15 failed\s+0\.3 s/);
      expect(await page.text("[data-node=node2] .plug")).toBe("Plug it in");
      expect(await page.text("[data-node=node1] .plug")).toBe("Pull the plug");

      await page.resize(1366, 650);
      const bottom = 'document.querySelector(".chart").getBoundingClientRect().bottom';
      await soon(() => page.evaluate(bottom)).toBeLessThan(650);

      // No speaker reports these nodes, and the search doesn't name them.
      await page.click(WEB);
      await page.evaluate(`{
        const plug = document.querySelector("[data-node=node3] .plug");
        window.labels = new Set();
        new MutationObserver(() => window.labels.add(plug.textContent))
          .observe(plug, { subtree: true, childList: true, characterData: true });
      }`);
      await page.click("[data-node=node3] .plug button");
      await soon(() => page.text("[data-node=node3] .plug")).toBe("Plug it in");
      expect(await page.evaluate("[...window.labels]")).toEqual(["Pulling...", "Plug it in"]);
      await searchFor("web");
      await page.click("[data-node=node1] .plug button");
      await soon(() => page.count("[data-state=down] .plug .primary")).toBe(3);
      expect(await page.text(".headline.error")).toContain("5 of 5 Services have an error.");
      expect(await page.text(".chart")).toContain("10 answered");
    });
  },
);

/** Services whose names or addresses are long, or look like those of other objects. */
function awkwardServices(): Partial<Snapshot> {
  const shop = service("shop", "192.168.8.51");
  return {
    services: [
      { ...shop, metadata: { ...shop.metadata, namespace: "staging" } },
      service(`${LONG}-external`, "192.168.8.52"),
      service(`${LONG}-internal`, "192.168.8.53"),
      service("kafka-node2", "192.168.8.54"),
      service("a-ipv6", "2001:db80:1111:2222:3333:4444:5555:6666"),
    ],
    endpointSlices: [endpoints(`${LONG}-external`, "node1")],
    l2Statuses: [l2Status(`${LONG}-external`, "node1", "FirstInRank", "Silence")],
  };
}

/** With HERALD_PICTURES=docs/images, updates the picture in the documentation. */
async function saveScreenshot(page: LivePage): Promise<void> {
  const directory = process.env["HERALD_PICTURES"];
  if (directory === undefined) return;
  await page.resize(1280, 686, 1.5);
  await page.evaluate("document.getAnimations().forEach((animation) => animation.finish())");
  await page.saveScreenshot(join(directory, "live-page-light.png"));
}
