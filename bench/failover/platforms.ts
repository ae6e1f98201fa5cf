/**
 * Does a failover take longer with IPVS, a VLAN, or a bond? A node on Debian's kernel (the guest)
 * gets these setups one after another. A dual-stack Service fails over between this node and an
 * ordinary one.
 *
 * The leader's link drops all frames, while a client connects every 20 ms in each IP family. The
 * result is the longest time without a connection. The guest's kernel is slow, so the baseline is
 * the same node with a plain interface and iptables. Needs `scripts/setup guest`.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { checkHeraldBuilt } from "../../lab/cluster/herald-workloads.ts";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT, Lab, whyNoLab } from "../../lab/lab.ts";
import { metricOf } from "../../lab/observers/metrics.ts";
import { WITHIN, leaderOf } from "../../lab/observers/observe.ts";
import { FREQUENT_PROBES, RECOVERY_MS, Traffic } from "../../lab/observers/traffic.ts";
import { advertisement, nodeNamed, pool } from "../../lab/resources.ts";
import { type BondMode, GUEST, Guest, heraldWithGuest } from "../../test/lab/guest/guest.ts";
import { BUSY, app } from "../../test/lab/walkthrough/manifests.ts";
import { Samples, quantile, wantedRuns } from "../samples.ts";

const VIPS = { IPv4: "172.20.250.1", IPv6: "fd00:20::250:1" } as const;
type Family = keyof typeof VIPS;
const FAMILIES = ["IPv4", "IPv6"] as const;
/** The only node besides the guest that can lead. The third node only provides the quorum. */
const PARTNER = "node2";
/** Time for a node that has returned to catch up. A random part avoids the rhythm of the probes. */
const REST_MS = { least: 1_000, random: 400 } as const;
/** The wait after starting a fault. By then, its effect on the client has begun, if it has any. */
const EFFECT_MS = 500;
/**
 * How much slower than the baseline a failover may be. It's the speakers' probe interval, because
 * the time until they notice a failure varies by that much.
 */
const TOLERANCE_MS = 300;

interface Setup {
  readonly name: string;
  readonly isBond?: boolean;
  build(guest: Guest): Promise<void>;
}

/**
 * The network setups to compare. The first one is the baseline. IPVS comes last, because kube-proxy
 * leaves its rules behind.
 */
const SETUPS: readonly Setup[] = [
  { name: "Plain interface", build: usePlainCard },
  { name: "VLAN", build: useVlan },
  bond("active-backup"),
  bond("balance-alb"),
  bond("802.3ad"),
  { name: "IPVS", build: useIpvs },
];

function bond(mode: BondMode): Setup {
  return { name: `Bond, ${mode}`, isBond: true, build: (guest) => guest.bond(mode) };
}

async function usePlainCard(guest: Guest): Promise<void> {
  await guest.replaceCards(1);
  await guest.setAddressesOn("eth0");
}

/** Puts the guest's addresses on a tagged VLAN of its only interface. */
async function useVlan(guest: Guest): Promise<void> {
  await guest.replaceCards(1);
  await guest.ipOnSwitch(
    "link set port0 nomaster",
    "link add port0.20 up link port0 master br0 type vlan id 20",
  );
  await guest.ip("link set eth0 up", "link add vlan20 link eth0 type vlan id 20");
  await guest.setAddressesOn("vlan20");
}

async function useIpvs(guest: Guest): Promise<void> {
  await usePlainCard(guest);
  await guest.run("iptables -t nat -F; ip6tables -t nat -F");
  await guest.startKubeProxy("--proxy-mode=ipvs", "--ipvs-strict-arp");
}

/** A client that uses the Service in both families. */
class Client {
  readonly #traffic: Readonly<Record<Family, Traffic>>;

  private constructor(traffic: Readonly<Record<Family, Traffic>>) {
    this.#traffic = traffic;
  }

  static async start(lab: Lab): Promise<Client> {
    const start = (address: string): Promise<Traffic> =>
      Traffic.served(lab, { ...FREQUENT_PROBES, addresses: [address] });
    const [IPv4, IPv6] = await Promise.all([start(VIPS.IPv4), start(VIPS.IPv6)]);
    return new Client({ IPv4, IPv6 });
  }

  /** Starts the fault, and returns the longest time without a connection (milliseconds). */
  async gapsAfter(startFault: () => Promise<void>): Promise<Record<Family, number>> {
    await sleep(REST_MS.least + Math.random() * REST_MS.random);
    const since = Date.now();
    await startFault();
    await sleep(EFFECT_MS);
    const gapOf = async (traffic: Traffic): Promise<number> => {
      await traffic.untilServed(RECOVERY_MS);
      // Unlike `longestGapMs`, the time between two handshakes also shows those that were delayed.
      const times = traffic
        .results(0)
        .opened.filter(({ error }) => error === undefined)
        .map(({ endedAt }) => endedAt);
      return Math.max(...times.map((at, i) => (at < since ? 0 : at - (times[i - 1] ?? at))));
    };
    const [IPv4, IPv6] = await Promise.all([gapOf(this.#traffic.IPv4), gapOf(this.#traffic.IPv6)]);
    return { IPv4, IPv6 };
  }

  async stop(): Promise<void> {
    await Promise.all(Object.values(this.#traffic).map((traffic) => traffic.stop()));
  }
}

const runs = wantedRuns(5);
const bench = "failover-platforms";
const results = SETUPS.map((setup) => ({
  setup,
  from: new Samples(bench, `${setup.name}, from the node`),
  to: new Samples(bench, `${setup.name}, to the node`),
  cable: new Samples(bench, `${setup.name}, one cable pulled`),
}));
type Result = (typeof results)[number];

await measureAll();
printResults();

async function measureAll(): Promise<void> {
  const reason = whyNoLab();
  if (reason !== undefined) throw new Error(reason);
  checkHeraldBuilt();
  const lab = await Lab.up({ name: "bench-platforms", nodes: 3 });
  let failed = true;
  try {
    const guest = new Guest(lab);
    await guest.boot();
    await lab.startHerald(heraldWithGuest());
    const ranges = Object.values(VIPS).map((address) => `${address}-${address}`);
    const service = app({ ...BUSY, serviceSpec: ["ipFamilyPolicy: RequireDualStack"] });
    await lab.apply(`${pool("bench", ranges)}${service}`);
    await lab.kubectl(["rollout", "status", `deployment/${BUSY.name}`, "--timeout=60s"]);
    await guest.startKubeProxy();
    for (const result of results) await measure(lab, guest, result);
    failed = false;
  } finally {
    await lab.down({ failed });
  }
}

async function measure(lab: Lab, guest: Guest, { setup, from, to, cable }: Result): Promise<void> {
  const pulls = setup.isBond === true ? runs : 0;
  if (to.count >= runs && cable.count >= pulls) return;
  await setup.build(guest);
  await letGuestLead(lab);
  const client = await Client.start(lab);
  const failOver = async (leader: string, backup: string): Promise<Record<Family, number>> => {
    const gaps = await client.gapsAfter(() => lab.lossPercent(100, [leader]));
    await lab.lossPercent(0);
    await untilLeads(lab, backup);
    return gaps;
  };
  try {
    while (to.count < runs) {
      from.add(await failOver(GUEST, PARTNER));
      to.add(await failOver(PARTNER, GUEST));
    }
    // Alternate between the cables, so that an active-backup bond loses its active one each time.
    for (let pull = 0; cable.count < pulls; pull += 1) {
      const port = `port${pull % 2}`;
      cable.add(await client.gapsAfter(() => guest.ipOnSwitch(`link set ${port} down`)));
      await guest.ipOnSwitch(`link set ${port} up`);
      await untilLeads(lab, GUEST);
    }
  } finally {
    await client.stop();
  }
}

/** Makes the guest the leader, and the partner its only backup. */
async function letGuestLead(lab: Lab): Promise<void> {
  await lab.apply(advertisement("bench", { nodeSelectors: [nodeNamed(GUEST)] }));
  await untilLeads(lab, GUEST);
  await lab.apply(advertisement("bench", { nodeSelectors: [GUEST, PARTNER].map(nodeNamed) }));
}

/** Waits until this node leads, a client connects, and all speakers are members. */
async function untilLeads(lab: Lab, node: string): Promise<void> {
  await eventually(
    async () => {
      const speaker = { node: PARTNER, program: "speaker" } as const;
      const alive = await metricOf(lab, speaker, "herald_members", { state: "alive" });
      assert.equal(alive, lab.nodes.length - 1);
      assert.equal(await leaderOf(lab, BUSY.name), node);
      await lab.curl(CLIENT, `http://${VIPS.IPv4}/`);
    },
    { ...WITHIN, what: `${node} to lead` },
  );
}

function printResults(): void {
  const [plain] = results;
  assert.ok(plain);
  for (const result of results) {
    for (const direction of ["from", "to"] as const) {
      printGaps(result[direction], result === plain ? undefined : plain[direction]);
    }
    if (result.cable.count > 0) printGaps(result.cable, plain.from);
  }
}

/** Prints the median and the maximum of each family. The median shouldn't exceed the baseline's. */
function printGaps(samples: Samples, baseline: Samples | undefined): void {
  for (const family of FAMILIES) {
    const limit = quantile(baseline?.valuesOf(family) ?? [], 0.5) + TOLERANCE_MS;
    const p50 = baseline === undefined ? "to compare" : `< ${Math.round(limit)} ms`;
    samples.printQuantiles(family, { what: family, unit: "ms", goals: { p50 } });
  }
}
