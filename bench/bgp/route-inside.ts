/**
 * Measures the time until a route is in the kernel of FRR and BIRD. First it begins when the
 * address appears in the status of a Service, and then when a plain session of this process sends
 * the same route. The difference is Herald's part.
 *
 * Usage: `node route-inside.ts NAMESPACE_OF_FRR NAMESPACE_OF_BIRD`
 */
import { setTimeout as sleep } from "node:timers/promises";
import { services } from "../../lib/kube/objects.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { formatPrefix, type Route, type Routes } from "../../lib/placement/route.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { systemRandom } from "../../lib/runtime/random.ts";
import {
  connectToRouter,
  type RouterConnection,
} from "../../speaker/linux/sockets/router-connection.ts";
import { BgpSessions } from "../../speaker/main-thread/peering/bgp-sessions.ts";
import { type Figure, printFigure } from "../figure.ts";
import { median } from "../median.ts";
import { wantedRuns } from "../samples.ts";
import { RouteWatch } from "./route-watch.ts";

const RUNS = 20;
const MANY = 10_000;
const MANY_RUNS = 9;
/** Routers can be busy with the last change for a moment. */
const BETWEEN_MS = 300;
/** Long enough for the Service to lose the address that it got before. */
const SETTLE_MS = 3_000;
const SERVICE = { namespace: "default", name: "bench" };
/** The address that `route.ts` requests for the Service. */
const SERVICE_ADDRESS = "10.128.255.1";
const PLAIN_ADDRESS = "10.128.254.1";

/** A router and this process's session with it. `sent` has the messages since its last reset. */
interface Router {
  readonly name: string;
  readonly watch: RouteWatch;
  readonly sent: Uint8Array[];
  announce(routes: Routes): void;
  /** Sends encoded messages as they are. */
  write(bytes: Uint8Array): void;
}

const [frrNamespace = "", birdNamespace = ""] = process.argv.slice(2);
const client = createKubeClient({
  kubeConfig: loadKubeConfig(),
  userAgent: "herald-bench",
  clock: systemClock,
  maxInFlight: 32,
  requestTimeoutMs: 60_000,
});
const routers = [
  await openRouter("FRR", "172.20.0.100", frrNamespace),
  await openRouter("BIRD", "172.20.0.200", birdNamespace),
];
await client.patch(services, SERVICE, { spec: { type: "ClusterIP" } });
await sleep(SETTLE_MS);
await measureService(wantedRuns(RUNS));
for (const router of routers) await measureMany(router, Math.min(MANY_RUNS, wantedRuns(MANY_RUNS)));
for (const { watch } of routers) watch.stop();
client.close();
process.exit();

async function openRouter(name: string, address: string, namespace: string): Promise<Router> {
  const sent: Uint8Array[] = [];
  let connection: RouterConnection | undefined;
  const sessions = new BgpSessions({
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    turnMs: () => 0,
    onChanged: () => {},
    connect(target, events) {
      const opened = connectToRouter(target, events);
      connection = opened;
      const send: typeof opened.send = (bytes) => {
        sent.push(bytes);
        return opened.send(bytes);
      };
      return { ...opened, send };
    },
  });
  const announce = (routes: Routes): void =>
    sessions.replace(
      new Map([
        [
          name,
          {
            target: {
              address,
              port: 179,
              sourceAddress: undefined,
              device: undefined,
              password: undefined,
              maxSilenceMs: 0,
            },
            hasHoldTime: false,
            settings: {
              asn: 64_512,
              peerAsn: 64_513,
              identifier: 1,
              holdTimeSeconds: 90,
              keepaliveTimeSeconds: 30,
              connectTimeSeconds: 1,
              families: ["IPv4"],
              gracefulRestart: false,
            },
            routes,
          },
        ],
      ]),
    );
  announce(new Map());
  while (sessions.status(name)?.state !== "Established") await sleep(50);
  return {
    name,
    watch: new RouteWatch(namespace),
    sent,
    announce,
    write: (bytes) => connection?.send(bytes),
  };
}

/** The Service gets and loses its IP. After each round, the plain sessions announce another one. */
async function measureService(runs: number): Promise<void> {
  const times = routers.map(() => ({ service: [] as number[], plain: [] as number[] }));
  for (let run = 0; run < runs; run++) {
    const [assigned, ...added] = [
      untilAssigned(),
      ...routers.map(({ watch }) => watch.until("added", [SERVICE_ADDRESS])),
    ];
    await client.patch(services, SERVICE, { spec: { type: "LoadBalancer" } });
    const start = await assigned;
    for (const [index, at] of (await Promise.all(added)).entries()) {
      times[index]?.service.push(at - start);
    }
    const deleted = routers.map(({ watch }) => watch.until("deleted", [SERVICE_ADDRESS]));
    await client.patch(services, SERVICE, { spec: { type: "ClusterIP" } });
    await Promise.all(deleted);
    for (const [index, router] of routers.entries()) {
      await sleep(BETWEEN_MS);
      times[index]?.plain.push(
        await timeOf(router, "added", [PLAIN_ADDRESS], () =>
          router.announce(routesTo([PLAIN_ADDRESS])),
        ),
      );
      await timeOf(router, "deleted", [PLAIN_ADDRESS], () => router.announce(new Map()));
    }
    await sleep(BETWEEN_MS);
  }
  for (const [index, { name }] of routers.entries()) {
    const whole = median(times[index]?.service ?? []);
    const plain = median(times[index]?.plain ?? []);
    const common = { case: `one address, ${name}`, unit: "ms", samples: runs };
    print({
      ...common,
      metric: "Service has the address -> router's kernel has the route, median",
      value: whole,
    });
    print({ ...common, metric: "the router's own time, median", value: plain });
    print({ ...common, metric: "the difference", value: whole - plain, goal: "< 10 ms" });
  }
}

/**
 * Compares a session that gets 10,000 new routes with one that only writes the same bytes. The
 * addresses aren't those of Services, because 10,000 Services would mostly measure the API server.
 */
async function measureMany(router: Router, runs: number): Promise<void> {
  const addresses = Array.from(
    { length: MANY },
    (_, index) => `10.128.${Math.floor(index / 250)}.${index % 250}`,
  );
  const routes = routesTo(addresses);
  const bytesFor = async (change: "added" | "deleted", next: Routes): Promise<Uint8Array> => {
    router.sent.length = 0;
    await timeOf(router, change, addresses, () => router.announce(next));
    return Buffer.concat(router.sent);
  };
  // The first time isn't counted, because the router allocates its memory then.
  const announcement = await bytesFor("added", routes);
  const withdrawal = await bytesFor("deleted", new Map());
  const [whole, plain]: [number[], number[]] = [[], []];
  for (let run = 0; run < 2 * runs; run++) {
    // Whole, plain, plain, whole, and so on, so that neither always follows the other one.
    const isPlain = run % 4 === 1 || run % 4 === 2;
    await sleep(BETWEEN_MS);
    (isPlain ? plain : whole).push(
      await timeOf(router, "added", addresses, () =>
        isPlain ? router.write(announcement) : router.announce(routes),
      ),
    );
    await timeOf(router, "deleted", addresses, () =>
      isPlain ? router.write(withdrawal) : router.announce(new Map()),
    );
  }
  const common = { case: `10,000 addresses, ${router.name}`, samples: runs };
  print({
    ...common,
    metric: "routes known -> router's kernel has all, median",
    value: median(whole),
    unit: "ms",
  });
  print({ ...common, metric: "the router's own time, median", value: median(plain), unit: "ms" });
  print({
    ...common,
    metric: "ratio",
    value: median(whole) / median(plain),
    unit: "",
    goal: "< 1.3",
  });
}

/** The time from this action until the router's kernel has changed. */
async function timeOf(
  { watch }: Router,
  change: "added" | "deleted",
  addresses: readonly string[],
  action: () => void,
): Promise<number> {
  const changed = watch.until(change, addresses);
  const start = performance.now();
  action();
  return (await changed) - start;
}

/** Resolves with the time when the Service has its address. */
async function untilAssigned(): Promise<number> {
  const { resourceVersion } = await client.list(services);
  const abort = new AbortController();
  for await (const event of client.watch(services, { resourceVersion, signal: abort.signal })) {
    if (event.type === "BOOKMARK" || event.object.status?.loadBalancer?.ingress === undefined) {
      continue;
    }
    abort.abort();
    return performance.now();
  }
  throw new Error("the watch ended before the Service had its address");
}

function routesTo(addresses: readonly string[]): Routes {
  const routes = addresses.map((address): Route => ({
    ...parseIpAddress(address),
    length: 32,
    localPref: 0,
    asPathPrepend: 0,
    communities: [],
  }));
  return new Map(routes.map((route) => [formatPrefix(route), route]));
}

function print(figure: Omit<Figure, "bench">): void {
  printFigure({ bench: "bgp-route", ...figure });
}
