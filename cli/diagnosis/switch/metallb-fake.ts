/** The objects of a small cluster for tests of a switch from MetalLB, and of the way back. */

import { node, resource, service } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { CustomResource, Node, Pod, Service } from "../../../lib/kube/objects.ts";

/** How MetalLB is installed. By default, it's the chart of 0.15.2 in native mode. */
export interface FakeMetalLb {
  /** What follows the name of the images, such as ":v0.15.2". */
  readonly tag?: string;
  readonly mode?: string;
  readonly args?: string[];
  readonly isFromManifests?: boolean;
}

/** MetalLB's controller, and a speaker on each of the three nodes. */
export function metalLbPods(options: FakeMetalLb = {}): Pod[] {
  const { tag = ":v0.15.2", mode, args = [], isFromManifests = false } = options;
  const env = mode === undefined ? [] : [{ name: "METALLB_BGP_TYPE", value: mode }];
  const pod = (component: string, nodeName: string): Pod => ({
    metadata: {
      namespace: "metallb-system",
      name: `metallb-${component}-${nodeName}`,
      labels: isFromManifests
        ? { app: "metallb", component }
        : {
            "app.kubernetes.io/name": "metallb",
            "app.kubernetes.io/instance": "metallb",
            "app.kubernetes.io/component": component,
          },
    },
    spec: {
      nodeName,
      containers: [
        { name: "frr", image: "quay.io/frrouting/frr:9.1.0" },
        { name: component, image: `mirror:5000/metallb/${component}${tag}`, args, env },
      ],
    },
  });
  return [pod("controller", "node1"), ...[1, 2, 3].map((each) => pod("speaker", `node${each}`))];
}

/** A Service with a cluster IP, so that it can get an address. */
export function balanced(...[name, address, rest]: Parameters<typeof service>): Service {
  return service(name, address, { clusterIPs: ["10.96.0.10"], ...rest });
}

/** The three nodes, each with these labels and this `status.nodeInfo`. */
export function nodesWithLabels(labels: Record<string, string>, nodeInfo: object = {}): Node[] {
  return ["node1", "node2", "node3"].map((name) => {
    const plain = node(name, labels);
    const status = { ...plain.status, nodeInfo };
    return { ...plain, status };
  });
}

/** A BGPPeer with an eBGP session, unless `spec` says otherwise. */
export function peer(name: string, spec: object = {}): CustomResource {
  const usual = { myASN: 64512, peerASN: 64513, peerAddress: "10.0.0.254" };
  return resource(name, { ...usual, enableGracefulRestart: false, ...spec });
}
