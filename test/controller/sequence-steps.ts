/**
 * Possible events in a cluster, as steps for fast-check: requests of users, changes of pools and
 * namespaces, statuses that others write, failures, and changes of what speakers read.
 */
import fc from "fast-check";
import { NAMESPACE } from "../../controller/scenarios/world-fake.ts";
import {
  bgpAdvertisements,
  bgpPeers,
  configurationStates,
  endpointSlices,
  type KubeObject,
  l2Advertisements,
  nodes,
  type ObjectMeta,
  pods,
  type ResourceType,
  SLICE_SERVICE_LABEL,
  serviceBgpStatuses,
  serviceL2Statuses,
  speakerStatuses,
} from "../../lib/kube/objects.ts";

/**
 * For each pool name, the values that its `spec.addresses` can have. Those of the pools `r` and `s`
 * overlap with some of `p`.
 */
export const LAYOUTS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  p: [
    ["10.0.0.1-10.0.0.2", "fd00::1/128"],
    ["10.0.0.1/32"],
    ["10.0.0.2/32", "fd00::2/128"],
    ["fd00::1-fd00::2"],
    ["10.0.0.254-10.0.0.255", "10.0.0.2/32"],
  ],
  q: [["10.0.1.1/32", "fd01::1/128"], ["10.0.1.0-10.0.1.1"], ["fd01::1/128"]],
  r: [["10.0.0.1-10.0.0.2", "fd00::1-fd00::3"], ["10.0.0.2/32"]],
  large: [["10.0.2.0-10.0.2.15"]],
  s: [
    ["10.0.0.2/32", "fd00::1/128"],
    ["10.0.0.1/32", "fd00::2/128"],
  ],
};

/** The Services of all sequences, from the oldest to the newest if they are created in order. */
const NAMES = ["a", "b", "c", "d", "e", "f"] as const;

const anyShape = fc.record({
  stack: fc.constantFrom(
    "v4" as const,
    "v4" as const,
    "v4" as const,
    "v6" as const,
    "prefer" as const,
    "sixFirst" as const,
    "preferOne" as const,
    "require" as const,
    "requireOne" as const,
    "headless" as const,
  ),
  key: fc.constantFrom("", "k", "k", "k", "j"),
  ports: fc.subarray([80, 443], { minLength: 1 }),
  protocol: fc.constantFrom("TCP" as const, "UDP" as const),
  local: fc.constantFrom(false, false, true),
  app: fc.constantFrom("x", "x", "y"),
  front: fc.boolean(),
  pool: fc.constantFrom("", "", "", "", "p", "q", "r", "nowhere"),
  ips: fc.constantFrom<string>(
    "",
    "",
    "",
    "",
    "10.0.0.1",
    "10.0.0.2",
    "10.0.0.255",
    "10.0.1.0",
    "fd00::1",
    "10.0.0.2,fd00::2",
    "fd01::1,10.0.1.1",
    "10.0.0.1,fd01::1",
    "192.0.2.1",
    "garbage",
    "10.0.0.1,10.0.0.2",
  ),
  specIp: fc.constantFrom(undefined, undefined, undefined, undefined, "10.0.0.1", "10.0.1.1"),
  // The same annotations with the former prefix, metallb.universe.tf. Undefined means no
  // annotation.
  formerKey: fc.constantFrom(undefined, undefined, undefined, "k", "j", ""),
  formerPool: fc.constantFrom(undefined, undefined, undefined, "p", "q", ""),
  formerIps: fc.constantFrom(undefined, undefined, undefined, undefined, "10.0.0.1", "garbage", ""),
  // If true, an empty value above is written as an empty annotation, instead of none. That hides
  // the annotation with the former prefix.
  presentThoughEmpty: fc.constantFrom(false, false, true),
});
/** The random settings of a test Service: its IP families, ports, labels, and annotations. */
export type Shape = typeof anyShape extends fc.Arbitrary<infer S> ? S : never;

/** A Service that takes any IPv4 address. */
export const PLAIN: Shape = {
  stack: "v4",
  key: "",
  ports: [80],
  protocol: "TCP",
  local: false,
  app: "x",
  front: false,
  pool: "",
  ips: "",
  specIp: undefined,
  formerKey: undefined,
  formerPool: undefined,
  formerIps: undefined,
  presentThoughEmpty: false,
};
// Plain Services get extra weight, because Services must compete for addresses before any waits.
const shape = fc.oneof(
  { weight: 2, arbitrary: anyShape },
  { weight: 1, arbitrary: fc.constant(PLAIN) },
);

const poolShape = fc.record({
  layout: fc.nat(4),
  autoAssign: fc.constantFrom(true, true, false),
  avoidBuggyIPs: fc.boolean(),
  serviceAllocation: fc.constantFrom<object | undefined>(
    undefined,
    undefined,
    {},
    { priority: 1 },
    { priority: 2, namespaces: ["default"] },
    { namespaces: ["elsewhere"] },
    { namespaceSelectors: [{ matchLabels: { team: "red" } }] },
    { namespaces: ["elsewhere"], namespaceSelectors: [{ matchLabels: { team: "red" } }] },
    { serviceSelectors: [{ matchLabels: { tier: "front" } }], priority: 3 },
    {
      namespaceSelectors: [{ matchLabels: { team: "blue" } }],
      serviceSelectors: [{ matchLabels: { tier: "front" } }],
    },
  ),
});
/** The random settings of a test pool. `layout` picks its addresses from `LAYOUTS`. */
export type PoolShape = typeof poolShape extends fc.Arbitrary<infer S> ? S : never;

const names = fc.constantFrom(...NAMES);
const fields = fc.constantFrom(
  ...([
    "stack",
    "key",
    "ports",
    "protocol",
    "local",
    "app",
    "front",
    "pool",
    "ips",
    "specIp",
    "formerKey",
    "formerPool",
    "formerIps",
    "presentThoughEmpty",
  ] as const),
);

const create = fc.record({ kind: fc.constant("create" as const), name: names, shape });
const change = fc.record({
  kind: fc.constant("change" as const),
  name: names,
  shape,
  field: fields,
});
const remove = fc.record({ kind: fc.constant("delete" as const), name: names });
const replace = fc.record({ kind: fc.constant("replace" as const), name: names, shape });
const type = fc.record({
  kind: fc.constant("type" as const),
  name: names,
  to: fc.constantFrom("ClusterIP" as const, "LoadBalancer" as const, "foreign" as const),
});
const edit = fc.record({
  kind: fc.constant("edit" as const),
  name: names,
  ingress: fc.subarray(["10.0.0.1", "10.0.1.1", "fd00::2", "192.0.2.9", "lb.example.com"], {
    maxLength: 2,
  }),
});
const mark = fc.record({
  kind: fc.constant("mark" as const),
  name: names,
  what: fc.constantFrom(
    "noAnnotation" as const,
    "noAnnotation" as const,
    "otherPool" as const,
    "othersCondition" as const,
    "otherReason" as const,
  ),
});
const pool = fc.record({
  kind: fc.constant("pool" as const),
  pool: fc.constantFrom<string>("p", "p", "q", "q", "s"),
  spec: poolShape,
});
const counters = fc.record({
  kind: fc.constant("counters" as const),
  pool: fc.constantFrom("p", "q"),
});
const rename = fc.record({ kind: fc.constant("rename" as const), spec: poolShape });
const split = fc.record({ kind: fc.constant("split" as const), spec: poolShape });
const dropPool = fc.record({
  kind: fc.constant("dropPool" as const),
  pool: fc.constantFrom("p", "q", "r", "s"),
});
const relabel = fc.record({
  kind: fc.constant("relabel" as const),
  team: fc.constantFrom("red", "blue", "none"),
});
const restart = fc.record({ kind: fc.constant("restart" as const) });

const events = [
  { weight: 10, arbitrary: create },
  { weight: 10, arbitrary: change },
  { weight: 4, arbitrary: remove },
  { weight: 1, arbitrary: replace },
  { weight: 2, arbitrary: type },
  { weight: 2, arbitrary: edit },
  { weight: 1, arbitrary: mark },
  { weight: 2, arbitrary: pool },
  { weight: 1, arbitrary: counters },
  { weight: 1, arbitrary: rename },
  { weight: 1, arbitrary: split },
  { weight: 1, arbitrary: dropPool },
  { weight: 2, arbitrary: relabel },
  { weight: 1, arbitrary: restart },
] as const;

const waits = (...times: number[]): fc.Arbitrary<{ kind: "wait"; ms: number }> =>
  fc.record({ kind: fc.constant("wait"), ms: fc.constantFrom(...times) });
const resync = fc.record({ kind: fc.constant("resync" as const) });
/** A step that uses an IP without Herald: in `externalIPs`, or in the status of another class. */
const use = fc.record({
  kind: fc.constant("use" as const),
  name: names,
  ip: fc.constantFrom("10.0.0.1", "10.0.0.2", "10.0.1.1"),
  isExternal: fc.boolean(),
});

/** Generates an optional field: one of the values in a third of all cases, and else undefined. */
function sometimes<T>(...values: T[]): fc.Arbitrary<T | undefined> {
  return fc.constantFrom<T | undefined>(
    ...values.flatMap((value) => [undefined, undefined, value]),
  );
}

/** Generates steps that create or replace an object of this type. */
function put(
  type: ResourceType<KubeObject>,
  metadata: fc.Arbitrary<ObjectMeta>,
  body: Record<string, fc.Arbitrary<unknown>>,
): fc.Arbitrary<{ kind: "put"; type: ResourceType<KubeObject>; object: KubeObject }> {
  const object = fc.record({ metadata, ...body });
  return fc.record({ kind: fc.constant("put"), type: fc.constant(type), object });
}

function own(...choices: string[]): fc.Arbitrary<ObjectMeta> {
  return fc.constantFrom(...choices.map((name) => ({ namespace: NAMESPACE, name })));
}

const NODES = ["node1", "node2", "node3"] as const;
const truth = fc.constantFrom("True", "True", "True", "False");
const node = put(
  nodes,
  fc.record({
    name: fc.constantFrom(...NODES),
    labels: fc.record({
      zone: fc.constantFrom("x", "y"),
      "node.kubernetes.io/exclude-from-external-load-balancers": sometimes(""),
    }) as fc.Arbitrary<Record<string, string>>,
  }),
  {
    spec: fc.record({ unschedulable: sometimes(true) }),
    status: fc.record({
      addresses: sometimes(
        ...["192.0.2.1", "10.0.0.2"].map((address) => [{ type: "ExternalIP", address }]),
      ),
      conditions: fc.tuple(
        fc.record({ type: fc.constant("Ready"), status: truth }),
        fc.record({ type: fc.constant("NetworkUnavailable"), status: sometimes("True") }),
      ),
    }),
  },
);

/** A step in which a speaker reports a second address of its node, or none. */
const secondAddress = put(speakerStatuses, own("node3"), {
  status: fc.record({ otherNodeAddresses: fc.subarray(["10.0.0.1", "10.0.1.1", "fd00::1"]) }),
});

/** A step in which a speaker reports that another machine uses an IP of the first pool. */
const conflict = put(speakerStatuses, own("node1", "node2"), {
  status: fc.constantFrom("10.0.0.1", "10.0.0.2", "fd00::1").map((address) => ({
    addressConflicts: [{ address, mac: "02:00:00:00:00:09" }],
  })),
});

function sliceOf(services: readonly string[]): ReturnType<typeof put> {
  const metadata = fc.tuple(fc.constantFrom(...services), fc.nat(1)).map(([name, index]) => ({
    namespace: "default",
    name: `${name}-${index}`,
    labels: { [SLICE_SERVICE_LABEL]: name },
  }));
  const endpoint = fc.record({
    addresses: fc.constant(["10.1.1.1"]),
    nodeName: fc.constantFrom(...NODES),
    conditions: sometimes({ ready: false }, { ready: false, serving: true, terminating: true }),
  });
  const endpoints = fc.array(endpoint, { minLength: 1, maxLength: 3 });
  return put(endpointSlices, metadata, { addressType: fc.constant("IPv4"), endpoints });
}

const nodeSelectors = sometimes([{ matchLabels: { zone: "x" } }]);
const selectors = {
  nodeSelectors,
  serviceSelectors: sometimes([{ matchLabels: { tier: "front" } }]),
  ipAddressPools: sometimes(["p"], ["p", "q"]),
};
const l2Advertisement = put(l2Advertisements, own("one", "two"), {
  spec: fc.record({ ...selectors, interfaces: sometimes(["eth0"], ["eth1"]) }),
});
const bgpAdvertisement = put(bgpAdvertisements, own("one", "two"), {
  spec: fc.record({ ...selectors, peers: sometimes(["r1"]), communities: sometimes(["1:2"]) }),
});
const peer = fc.constantFrom(1, 2).chain((router) =>
  put(bgpPeers, own(`r${router}`), {
    spec: fc.record({
      myASN: fc.constant(64_512),
      peerASN: fc.constant(64_513),
      peerAddress: fc.constant(`172.20.0.${router}`),
      peerPort: sometimes(1179),
      nodeSelectors,
    }),
  }),
);

/** Generates steps that delete an object of one of these types, if there is any. */
function drop(...types: ResourceType<KubeObject>[]): fc.Arbitrary<Drop> {
  return fc.record({
    kind: fc.constant("drop"),
    type: fc.constantFrom(...types),
    index: fc.nat(5),
  });
}
type Drop = { kind: "drop"; type: ResourceType<KubeObject>; index: number };

/** Generates steps that create a Service with an IP of the first pool, often a shared one. */
function announced(name: (typeof NAMES)[number], port: number): typeof replace {
  const varying = fc.record({
    key: fc.constantFrom("k", "k", ""),
    ips: fc.constantFrom("", "10.0.0.1"),
    local: fc.boolean(),
    front: fc.boolean(),
  });
  const shape = varying.map((fields) => ({ ...PLAIN, ports: [port], ...fields }));
  return fc.record({ kind: fc.constant("replace"), name: fc.constant(name), shape });
}

const faults = [
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("refuse" as const), name: names }) },
  { weight: 1, arbitrary: resync },
  { weight: 1, arbitrary: use },
  { weight: 1, arbitrary: fc.oneof(node, drop(nodes), secondAddress) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("kill" as const) }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("fail" as const),
      code: fc.constantFrom(0, 403, 404, 409, 422, 429, 500, 504),
      times: fc.integer({ min: 1, max: 4 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("failPools" as const),
      code: fc.constantFrom(0, 404, 409, 422, 500),
      times: fc.integer({ min: 1, max: 4 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("loseAnswers" as const),
      code: fc.constantFrom(0, 504),
      times: fc.integer({ min: 1, max: 3 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("delay" as const),
      verb: fc.constantFrom("watch" as const, "list" as const, "patch" as const, "change" as const),
      plural: fc.constantFrom("services", "services", "ipaddresspools", "namespaces"),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("release" as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("relist" as const) }) },
  { weight: 6, arbitrary: waits(0, 5, 300) },
] as const;

/** Generates one change of the cluster, or a clean restart of the controller, but never a fault. */
export const stepWithoutFaults = fc.oneof(...events);
/** Generates any step: a change of the cluster, a fault, or a wait. */
export const step = fc.oneof(...events, ...faults);

/** Generates a history in which pools are often wrong and right again, among the other steps. */
export function mistakeHistory(other: fc.Arbitrary<Step>): fc.Arbitrary<Step[]> {
  const spec = { layout: 0, autoAssign: true, avoidBuggyIPs: false, serviceAllocation: undefined };
  const correction = fc.constant<Step>({ kind: "pool", pool: "p", spec });
  const later = fc.oneof(pool, pool, dropPool, correction, correction, restart, other, other);
  return fc
    .tuple(
      fc.array(create, { minLength: 4, maxLength: 8 }),
      fc.array(later, { minLength: 15, maxLength: 30 }),
    )
    .map((parts) => parts.flat());
}

/** Generates a history in which a few Services are often deleted and created again as they were. */
export function recreationHistory(other: fc.Arbitrary<Step>): fc.Arbitrary<Step[]> {
  const spec = { layout: 0, autoAssign: true, avoidBuggyIPs: false, serviceAllocation: undefined };
  const large: Step = { kind: "pool", pool: "large", spec };
  return fc
    .tuple(fc.boolean(), fc.array(shape, { minLength: 6, maxLength: 6 }))
    .chain(([hasRoom, shapes]) => {
      const creations = NAMES.map((name, index): Step => ({
        kind: "createAtOnce",
        name,
        shape: shapes[index] ?? PLAIN,
      }));
      const again = fc.constantFrom(...creations);
      const later = fc.oneof(remove, remove, again, again, again, restart, pool, other);
      return fc
        .array(later, { minLength: 15, maxLength: 30 })
        .map((steps) => [...(hasRoom ? [large] : []), ...creations, ...steps]);
    });
}

/** As many Services as the first pool has IPv4 addresses. */
const FEW = NAMES.slice(0, 2);
const removeOfFew = fc.record({
  kind: fc.constant("delete" as const),
  name: fc.constantFrom(...FEW),
});

/**
 * Generates a history in which Services compete for few IPs, which other machines use too, or which
 * a wrong pool takes from them. Some Services are deleted meanwhile.
 */
export const shortageHistory: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(
      ...FEW.map((name) =>
        fc.record({
          kind: fc.constant("createAtOnce" as const),
          name: fc.constant(name),
          shape: fc.oneof(fc.constant(PLAIN), shape),
        }),
      ),
    ),
    fc.array(fc.tuple(fc.oneof(conflict, pool, removeOfFew, step), waits(300, 35_000)), {
      minLength: 3,
      maxLength: 8,
    }),
  )
  .map(([creations, later]) => [...creations, ...later.flat()]);

/** Generates an edit after which the Service "a" requests an IP of the large pool, and a wait. */
const nextRequest = fc.tuple(
  fc.nat(15).map((host): Step => {
    return { kind: "change", name: "a", shape: { ...PLAIN, ips: `10.0.2.${host}` }, field: "ips" };
  }),
  waits(0, 300, 1_500),
);

/** Generates a history in which a Service whose status is refused keeps requesting other IPs. */
export const refusalHistory: fc.Arbitrary<Step[]> = fc
  .array(fc.oneof(fc.tuple(step), nextRequest), { minLength: 10, maxLength: 30 })
  .map((steps) => [
    {
      kind: "pool",
      pool: "large",
      spec: { layout: 0, autoAssign: true, avoidBuggyIPs: false, serviceAllocation: undefined },
    },
    { kind: "create", name: "a", shape: PLAIN },
    { kind: "refuse", name: "a" },
    ...steps.flat(),
  ]);

/** An event that matters for the announcement of the Services a, b, and c. */
const announcementStep = fc.oneof(
  { weight: 3, arbitrary: stepWithoutFaults },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("change" as const),
      name: fc.constantFrom(...NAMES.slice(0, 3)),
      shape: anyShape.map((each): Shape => ({
        ...each,
        ips: each.front ? "10.0.0.1" : "10.0.0.2",
      })),
      field: fc.constantFrom("local", "front", "key", "ips"),
    }),
  },
  { weight: 3, arbitrary: sliceOf(NAMES.slice(0, 3)) },
  { weight: 5, arbitrary: fc.oneof(node, l2Advertisement, bgpAdvertisement, peer, use) },
  { weight: 4, arbitrary: drop(endpointSlices, l2Advertisements, bgpAdvertisements, bgpPeers) },
  { weight: 1, arbitrary: drop(pods, serviceL2Statuses, serviceBgpStatuses, configurationStates) },
  { weight: 1, arbitrary: resync },
  { weight: 8, arbitrary: waits(30, 3_000, 3_000, 40_000) },
);

/** Generates a history: three Services with pods and advertisements, and then random changes. */
export const announcementHistory: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(announced("a", 80), announced("b", 81), announced("c", 82)),
    fc.tuple(sliceOf(["a"]), sliceOf(["b"]), sliceOf(["c"]), peer, bgpAdvertisement),
    fc.array(l2Advertisement, { maxLength: 1 }),
    fc.tuple(waits(3_000)),
    fc.array(announcementStep, { minLength: 1, maxLength: 16, size: "max" }),
  )
  .map((parts) => parts.flat());

/** One event in a test's cluster, such as a new Service, a failed request, or a wait. */
export type Step =
  | (typeof step extends fc.Arbitrary<infer S> ? S : never)
  /** Unlike "create", it doesn't create a plain Service first, and then edit it. */
  | { kind: "createAtOnce"; name: (typeof NAMES)[number]; shape: Shape };
