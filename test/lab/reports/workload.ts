/** The Services, pods, and BGP router on which the histories play. */
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import type { Bird } from "../bgp/routers.ts";
import type { WatchedService } from "../checker/over-time/round.ts";

/** A watched Service, with what its manifest needs. */
export interface LabService extends WatchedService {
  readonly name: string;
  /** The label of its pods. */
  readonly app: string;
  readonly isLocal: boolean;
}

const COUNT = { layer2: 150, bgp: 10 } as const;
/** The port on which the pods listen, and one on which they don't. */
export const PORTS = { open: 8080, closed: 9 } as const;
export const ROUTER_ASN = 64_513;

/**
 * Most Services have a pod on each node. When a node dies, Herald marks its pod of `web` as not
 * ready, and leaves that of `db` to Kubernetes, as it does for a StatefulSet. Every tenth Service
 * has only one pod, about every fifth has the policy Local, and every 25th never works.
 */
export const SERVICES: readonly LabService[] = Array.from(
  { length: COUNT.layer2 + COUNT.bgp },
  (_, index) => {
    const mode = index < COUNT.layer2 ? "layer2" : "bgp";
    const spread = index % 4 === 2 ? "db" : "web";
    const app = index % 10 === 3 ? `only-node${(index % 3) + 1}` : spread;
    const isLocal = index % 5 === 0 || index % 20 === 3;
    const isClosed = mode === "layer2" && index % 25 === 7;
    const name = [mode, app, isLocal ? "local" : "cluster", isClosed ? "closed" : [], index]
      .flat()
      .join("-");
    const vip = `${mode === "layer2" ? "172.20.240" : "192.168.10"}.${index + 1}`;
    return { key: `default/${name}`, name, vip, mode, app, isLocal, isClosed };
  },
);

const BIRD = `router id 172.20.0.100;
protocol device {}
protocol kernel { ipv4 { export all; }; merge paths on; }
protocol bfd { interface "*" { interval 500 ms; multiplier 5; }; }
protocol bgp nodes {
  local as ${ROUTER_ASN}; neighbor range 172.20.0.0/16 as 64512; dynamic name "node";
  bfd on; error wait time 1, 5;
  ipv4 { import all; export none; };
}`;

/** Applies objects on the server, where it's much faster for many. */
export async function applyAll(lab: Lab, items: readonly object[]): Promise<void> {
  await lab.kubectl(["apply", "--server-side", "--validate=false", "-f", "-"], {
    input: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });
}

/** The manifest of a Service. `changes` can give it a mistake. */
export function manifestOf(
  service: LabService,
  changes: { readonly app?: string; readonly targetPort?: number } = {},
): object {
  const { app = service.app, targetPort = service.isClosed ? PORTS.closed : PORTS.open } = changes;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: service.name, annotations: { "metallb.io/loadBalancerIPs": service.vip } },
    spec: {
      type: "LoadBalancer",
      selector: { app },
      ports: [{ port: 80, targetPort }],
      externalTrafficPolicy: service.isLocal ? "Local" : "Cluster",
    },
  };
}

/** The manifest of the BGPPeer for the router. */
export function peerWith(peerASN: number): object {
  const spec = { myASN: 64_512, peerASN, peerAddress: "172.20.0.100", bfdProfile: "patient" };
  return resource("v1beta2", "BGPPeer", "router", spec);
}

/** Starts the router on the client, and creates the configuration, the pods, and the Services. */
export async function createWorkload(lab: Lab, router: Bird): Promise<void> {
  await lab.exec(CLIENT, ["sysctl", "-w", "net.ipv4.fib_multipath_hash_policy=1"]);
  await router.start(BIRD);
  await lab.apply(
    pool("lan", ["172.20.240.1-172.20.240.250"]) +
      pool("routed", ["192.168.10.0/24"]) +
      advertisement("lan", { ipAddressPools: ["lan"] }),
  );
  const bfd = { detectMultiplier: 5, receiveInterval: 500, transmitInterval: 500 };
  const containers = [
    { name: "app", image: "lab/backend", ports: [{ containerPort: PORTS.open }] },
  ];
  const labels = { app: "web" };
  await applyAll(lab, [
    resource("v1beta1", "BFDProfile", "patient", bfd),
    resource("v1beta1", "BGPAdvertisement", "routed", { ipAddressPools: ["routed"] }),
    peerWith(ROUTER_ASN),
    {
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata: { name: "web" },
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers } },
      },
    },
    ...lab.nodes.flatMap((node) =>
      ["db", `only-${node}`].map((app, index) => ({
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: `${node}-${index}`, labels: { app } },
        spec: { nodeSelector: { "kubernetes.io/hostname": node }, containers },
      })),
    ),
  ]);
  await lab.kubectl(["rollout", "status", "daemonset/web", "--timeout=120s"]);
  await lab.kubectl(["wait", "pods", "--all", "--for=condition=Ready", "--timeout=120s"]);
  await applyAll(
    lab,
    SERVICES.map((service) => manifestOf(service)),
  );
}

function resource(version: string, kind: string, name: string, spec: object): object {
  const metadata = { name, namespace: "metallb-system" };
  return { apiVersion: `metallb.io/${version}`, kind, metadata, spec };
}
