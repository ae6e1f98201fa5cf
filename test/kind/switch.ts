/** The switch from MetalLB to Herald and back, while clients use 20 VIPs. */
import assert from "node:assert/strict";
import { eventually } from "../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CLIENT } from "../../lab/lab.ts";
import { addressesOfAll } from "../../lab/observers/observe.ts";
import { Traffic, type TrafficResults } from "../../lab/observers/traffic.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { PageCommands } from "../lab/page-commands.ts";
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

/** What the clients noticed of a change. */
export interface ClientImpact {
  /** A client behind a router, which asks for the VIPs' MAC addresses about twice a minute. */
  readonly regular: TrafficResults;
  /** A client in the nodes' subnet, which asks for them before each connection. */
  readonly newcomer: TrafficResults;
  /** The VIPs that have another node afterwards. */
  readonly moved: readonly string[];
}

/** An image that no node has. Nothing listens on the port of its registry. */
export const MISSING_IMAGE = "localhost:1/herald";

/**
 * The commands of the migration guide, for the release of `serveWithMetalLb`. Close them after use.
 *
 * @param image a repository in place of the chart's own
 */
export function migrationGuide(lab: KindLab, image?: string): PageCommands {
  const flags =
    image === undefined ? "" : ` --reset-then-reuse-values --set image.repository=${image}`;
  return new PageCommands(lab, "docs/guides/migrate-from-metallb.md", {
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

/** Clears the cluster, and serves the VIPs with MetalLB. */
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

/** Makes a change while two clients use the VIPs, until the pods and the clients have settled. */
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
