/** The switch from MetalLB to Herald and back, while clients use 20 VIPs. */
import assert from "node:assert/strict";
import { eventually } from "../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CLIENT } from "../../lab/lab.ts";
import { addressesOfAll } from "../../lab/observers/observe.ts";
import { Traffic, type TrafficResults } from "../../lab/observers/traffic.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { PageCommands, SWITCH_PAGES } from "../lab/page-commands.ts";
import { service } from "../lab/walkthrough/manifests.ts";
import { loadMetalLb, metalLbValues } from "../peers/metallb/installation.ts";
import { compatibleChart, Release, type Tool } from "../peers/metallb/release.ts";
import { BUDGET } from "./clients.ts";
import { NEWCOMER, REMOTE } from "./cluster/hosts.ts";
import { installIngress } from "./ingress.ts";
import type { KindLab } from "./kind-lab.ts";

/** Number of VIPs: that of Traefik, and those of Services that lead straight to the application. */
export const VIP_COUNT = 20;

/** Number of connections per VIP that stay open. */
export const OPEN_CONNECTIONS = 2;

/**
 * How a change, such as the switch from MetalLB to Herald, affected two clients and the VIPs'
 * leaders.
 */
export interface ClientImpact {
  /**
   * The results of a client behind a router. The router resolves the VIPs' MAC addresses about
   * twice a minute.
   */
  readonly regular: TrafficResults;
  /**
   * The results of a client in the nodes' subnet, which resolves a VIP's MAC address before each
   * connection.
   */
  readonly newcomer: TrafficResults;
  /** The VIPs for which another node answers after the change. */
  readonly moved: readonly string[];
}

/**
 * An image that can't be pulled, to make an installation fail: no node has it, and nothing listens
 * on its registry's port.
 */
export const MISSING_IMAGE = "localhost:1/herald";

/**
 * The commands of the guide "Switch from MetalLB", adapted to the Helm release that
 * `serveWithMetalLb` installs. Call `close` on the result after use.
 *
 * @param image an image repository to install instead of the chart's default
 */
export function migrationGuide(lab: KindLab, image?: string): PageCommands {
  const flags =
    image === undefined ? "" : ` --reset-then-reuse-values --set image.repository=${image}`;
  return new PageCommands(lab, SWITCH_PAGES, {
    "oci://REGISTRY/compat/metallb": compatibleChart(lab) + flags,
    REVISION: "1",
  });
}

/** Gives Herald's image another full name on every node. */
export async function tagImage(lab: KindLab, to: string): Promise<void> {
  const from = `docker.io/library/herald:${heraldVersion}`;
  for (const node of lab.nodes) {
    await lab.onNode(node, ["ctr", "--namespace", "k8s.io", "images", "tag", "--force", from, to]);
  }
}

/**
 * Clears the cluster, installs MetalLB with this deployment tool, and creates Traefik and the other
 * Services. Returns when all of them have a VIP.
 */
export async function serveWithMetalLb(
  lab: KindLab,
  tool: Tool,
): Promise<{ readonly release: Release; readonly addresses: readonly string[] }> {
  await Promise.all([lab.clear(), loadMetalLb(lab), lab.connectRemote()]);
  await lab.kubectl(["create", "namespace", HERALD_NAMESPACE]);
  const release = new Release(lab, tool, metalLbValues());
  await release.deploy("metallb");
  await installIngress(lab);
  const services = Array.from({ length: VIP_COUNT - 1 }, (_, index) =>
    service({
      name: `direct-${index}`,
      backend: "web",
      externalTrafficPolicy: index % 2 === 0 ? "Cluster" : "Local",
    }),
  );
  await lab.apply(services.join("---\n"));
  await lab.waitForHerald();
  const addresses = await eventually(
    async () => {
      const given = [...(await addressesOfAll(lab)).values()].filter((each) => each !== undefined);
      assert.equal(given.length, VIP_COUNT);
      return given;
    },
    { ...BUDGET, what: `${VIP_COUNT} addresses` },
  );
  return { release, addresses };
}

/**
 * Runs `change` while two clients use the VIPs. Waits until the load balancer's pods are ready and
 * both clients are served, and returns how the change affected the clients.
 */
export async function whileServing(
  lab: KindLab,
  addresses: readonly string[],
  change: () => Promise<unknown>,
): Promise<ClientImpact> {
  const before = await answerers(lab, addresses);
  const load = { addresses, perSecond: 2 };
  const openConnections = OPEN_CONNECTIONS * addresses.length;
  const [regular, newcomer] = await Promise.all([
    Traffic.served(lab, { ...load, openConnections }, lab.namespace(REMOTE)),
    Traffic.served(lab, { ...load, forgetsNeighbors: true }, lab.namespace(NEWCOMER)),
  ]);
  try {
    await change();
    await lab.waitForHerald();
    const after = await answerers(lab, addresses);
    await Promise.all([regular.untilServed(), newcomer.untilServed()]);
    const moved = addresses.filter((_, index) => before[index] !== after[index]);
    return { regular: regular.results(), newcomer: newcomer.results(), moved };
  } finally {
    await Promise.all([regular.stop(), newcomer.stop()]);
  }
}

/** Waits until exactly one node answers for each address, and returns their MACs. */
function answerers(lab: KindLab, addresses: readonly string[]): Promise<string[]> {
  const answerer = (address: string): Promise<string> =>
    eventually(
      async () => {
        const macs = [...new Set(await lab.arping(CLIENT, address, { count: 2 }))];
        assert.equal(macs.length, 1, macs.join(" "));
        return macs.join();
      },
      { ...BUDGET, what: `one node to answer for ${address}` },
    );
  return Promise.all(addresses.map(answerer));
}
