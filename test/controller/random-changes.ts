/** Random manifests for a small cluster, in which pools overlap and run out of addresses. */

import fc from "fast-check";

/** An object as a user writes it. */
export interface TestManifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Record<string, string>;
    readonly annotations?: Record<string, string>;
  };
  readonly spec?: Record<string, unknown>;
}

/** One run of `simulate`, and of the change that it has judged. */
export interface TestChange {
  readonly verb: "apply" | "delete";
  readonly manifests: readonly TestManifest[];
}

/** The nodes of the cluster. */
export const NODES = ["node1", "node2", "node3"];
/** The name of the only port that the pods have. */
export const POD_PORT = "http";
const POOLS = ["a", "b", "c"];
const PEERS = ["left", "right"];

const oneOf = fc.constantFrom;

/** Returns the fields in one of `frequency` cases, and otherwise none. */
function sometimes<T extends object>(
  frequency: number,
  fields: fc.Arbitrary<T>,
): fc.Arbitrary<Partial<T>> {
  return fc.oneof(
    { weight: frequency - 1, arbitrary: fc.constant({}) },
    { weight: 1, arbitrary: fields },
  );
}

function merged<T extends object>(...parts: fc.Arbitrary<Partial<T>>[]): fc.Arbitrary<T> {
  return fc.tuple(...parts).map((all) => Object.assign({}, ...all));
}

function resource(
  kind: string,
  names: readonly string[],
  ...spec: fc.Arbitrary<Record<string, unknown>>[]
): fc.Arbitrary<TestManifest> {
  return fc.record({
    apiVersion: fc.constant("metallb.io/v1beta1"),
    kind: fc.constant(kind),
    metadata: oneOf(...names).map((name) => ({ name, namespace: "metallb-system" })),
    spec: merged<Record<string, unknown>>(...spec),
  });
}

const labels = oneOf<Record<string, string>>({}, { color: "red" }, { color: "blue" });
const selectors = oneOf("red", "blue").map((color) => [{ matchLabels: { color } }]);
const onSomeNodes = sometimes(3, fc.record({ nodeSelectors: selectors }));
const forSomePools = sometimes(2, fc.record({ ipAddressPools: fc.subarray(POOLS) }));

const addresses = fc
  .tuple(fc.integer({ min: 1, max: 8 }), fc.nat(4), oneOf("", "", "", "IPv6", "IPv6", "typo"))
  .map(([first, more, extra]) => [
    `10.0.0.${first}-10.0.0.${first + more}`,
    ...(extra === "IPv6" ? [`fd00::${first}-fd00::${first + 1}`] : []),
    ...(extra === "typo" ? ["10.0.0.300"] : []),
  ]);

const pool = resource(
  "IPAddressPool",
  POOLS,
  fc.record({ addresses }),
  sometimes(8, fc.constant({ autoAssign: false })),
  sometimes(
    4,
    fc.record({
      serviceAllocation: fc.oneof(
        fc.record({ namespaceSelectors: selectors }),
        fc.record({ serviceSelectors: selectors }),
        fc.constant({ namespaces: ["shop"] }),
      ),
    }),
  ),
);

const configuration = fc.oneof(
  pool,
  pool,
  resource("L2Advertisement", ["one", "two"], forSomePools, onSomeNodes),
  resource(
    "BGPAdvertisement",
    ["one", "two"],
    forSomePools,
    onSomeNodes,
    sometimes(2, fc.record({ peers: fc.subarray(PEERS) })),
  ),
  resource(
    "BGPPeer",
    PEERS,
    fc.constant({ myASN: 64_512, peerASN: 64_513, holdTime: "0s" }),
    fc.record({ peerAddress: oneOf("172.20.0.1", "172.20.0.2", "172.20.0.3") }),
    onSomeNodes,
  ),
);

const service: fc.Arbitrary<TestManifest> = fc
  .record({
    id: fc.nat(5),
    labels,
    annotations: merged<Record<string, string>>(
      sometimes(
        4,
        fc
          .integer({ min: 1, max: 8 })
          .map((last) => ({ "metallb.io/loadBalancerIPs": `10.0.0.${last}` })),
      ),
      sometimes(5, fc.record({ "metallb.io/address-pool": oneOf(...POOLS) })),
    ),
    use: oneOf("plain", "plain", "shared", "local"),
    port: oneOf(80, 443),
    type: oneOf("LoadBalancer", ...Array<string>(8).fill("LoadBalancer"), "ClusterIP"),
    ipFamilyPolicy: oneOf("SingleStack", "SingleStack", "SingleStack", "PreferDualStack"),
  })
  .map(({ id, use, port, type, ipFamilyPolicy, ...metadata }) => ({
    apiVersion: "v1",
    kind: "Service",
    metadata: {
      name: `s${id}`,
      namespace: id < 4 ? "default" : "shop",
      labels: metadata.labels,
      annotations: {
        ...metadata.annotations,
        ...(use === "shared" && { "metallb.io/allow-shared-ip": "key" }),
      },
    },
    spec: {
      type,
      ipFamilyPolicy,
      ports: [{ port, targetPort: POD_PORT }],
      selector: { app: `s${id}` },
      externalTrafficPolicy: use === "local" ? "Local" : "Cluster",
    },
  }));

function labeled(kind: string, names: readonly string[]): fc.Arbitrary<TestManifest> {
  const metadata = fc.record({ name: oneOf(...names), labels });
  return fc.record({ apiVersion: fc.constant("v1"), kind: fc.constant(kind), metadata });
}

function listOf(
  manifest: fc.Arbitrary<TestManifest>,
  minLength: number,
  maxLength: number,
): fc.Arbitrary<TestManifest[]> {
  const selector = ({ kind, metadata }: TestManifest): string => `${kind}/${metadata.name}`;
  return fc.uniqueArray(manifest, { selector, minLength, maxLength });
}

const anything = fc.oneof(
  { weight: 5, arbitrary: configuration },
  { weight: 3, arbitrary: service },
  { weight: 1, arbitrary: labeled("Node", NODES) },
  { weight: 1, arbitrary: labeled("Namespace", ["default", "shop"]) },
);

/** Any change. */
export const change: fc.Arbitrary<TestChange> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({ verb: oneOf("apply" as const), manifests: listOf(anything, 1, 4) }),
  },
  fc.record({
    verb: oneOf("delete" as const),
    manifests: listOf(fc.oneof(configuration, service), 1, 2),
  }),
);

/** The first objects of a cluster, the nodes with a pod of its Services, and some changes. */
export const history = fc.record({
  configuration: listOf(configuration, 1, 5),
  services: listOf(service, 3, 6),
  podNodes: fc.subarray(NODES, { minLength: 1 }),
  changes: fc.array(change, { minLength: 1, maxLength: 6, size: "max" }),
});

/** The Services of a small cluster. */
export const someServices = listOf(service, 2, 4);
