import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  l2Status,
  node,
  pod,
  resource,
  statusWithSettings,
  service,
  session,
  snapshotWith,
  speakerStatus,
  unreadyEndpoints,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { SpeakerStatus } from "../../../lib/status/speaker-status.ts";
import { explainCluster, problemsOf } from "../summary/report-fake.ts";
import { viewOf } from "../view/cluster-view.ts";
import { configurationProblems } from "./configuration-problems.ts";

const MAC = "02:00:00:00:00:09";

function reported(status: SpeakerStatus): Partial<Snapshot> {
  return { speakerStatuses: [speakerStatus("node1", status)] };
}

function overwritten(at: string, reason = "StatusContested"): Partial<Snapshot> {
  const contestedServices = [{ service: "default/web", reason, at }];
  return { configurationStates: [resource("controller", {}, { contestedServices })] };
}

function preferring(name: string): Partial<Snapshot> {
  const annotations = { "metallb.io/preferred-node": name };
  return { services: [service("web", "10.0.0.1", { annotations })] };
}

function podSecurity(level: string): Partial<Snapshot> {
  const labels = { "pod-security.kubernetes.io/enforce": level };
  return { namespaces: [{ metadata: { name: "metallb-system", labels } }] };
}

describe("problems", () => {
  test("doesn't say which of two conflicting BGP resources a speaker uses", () => {
    const bgpAdvertisements = [resource("a", { localPref: 1 }), resource("b", { localPref: 2 })];
    const [problem] = configurationProblems(viewOf(snapshotWith({ bgpAdvertisements })));
    expect(problem?.message).toMatch(/BGPAdvertisement "a" .* refuses one of the two/);
    expect(problem?.nextStep).toBe("Correct one of the two resources.");
  });

  test("reports a refused status of each Service that exists", () => {
    const refusedServices = ["default/web", "default/gone"].map((key) => ({
      service: key,
      message: "no",
    }));
    const configurationStates = [resource("controller", {}, { refusedServices })];
    const problems = (changes: object): string[] =>
      problemsOf({
        configurationStates,
        services: [{ ...service("web", "10.0.0.1"), ...changes }],
      });
    expect(problems({})).toEqual(["error StatusRefused Service/web"]);
    expect(problems({ spec: { type: "ClusterIP" } })).toEqual(["error StatusRefused Service/web"]);
    expect(problems({ status: {} })).toEqual(["error StatusRefused Service/web"]);
  });

  test("lists errors first", () => {
    const pools = [
      resource("pool", { addresses: ["10.0.0.1/32"] }, { assignedIPv4: 1, availableIPv4: 0 }),
    ];
    expect(
      problemsOf({ pools, endpointSlices: [unreadyEndpoints("web", "node1")], l2Statuses: [] }),
    ).toEqual(["error NoReadyEndpoint Service/web", "warning PoolFull IPAddressPool/pool"]);
  });

  test("doesn't mention a full pool whose addresses are meant for certain Services", () => {
    expect(
      problemsOf({
        pools: [
          resource(
            "pool",
            { addresses: ["10.0.0.1/32"], autoAssign: false },
            { assignedIPv4: 1, availableIPv4: 0 },
          ),
        ],
      }),
    ).toEqual([]);
  });

  test("shows the controller's message as it is", () => {
    const pending = service("web");
    pending.status = {
      conditions: [
        {
          type: "metallb.io/AddressAssigned",
          status: "False",
          reason: "NoFreeAddress",
          lastTransitionTime: "",
          message:
            'Pool "p" doesn\'t have free IPv4 addresses. ' +
            "Add a range to a pool, or delete a Service that you don't need.",
        },
      ],
    };
    expect(
      explainCluster(snapshotWith({ services: [pending], l2Statuses: [] })).problems,
    ).toMatchObject([
      {
        reason: "NoFreeAddress",
        message: pending.status.conditions?.[0]?.message,
      },
    ]);
  });

  test.each<[string, Partial<Snapshot>, string[]]>([
    [
      "an error in a resource",
      { bgpPeers: [resource("router", {})] },
      ["error ConfigurationError BGPPeer/router"],
    ],
    [
      "a configuration that one speaker refuses",
      {
        configurationStates: [
          resource(
            "speaker-node1",
            {},
            { result: "Invalid", errorSummary: "configuration error: x" },
          ),
        ],
      },
      ["error ConfigurationError ConfigurationState/speaker-node1"],
    ],
    [
      "a node that may have no speaker on purpose",
      { pods: [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node2")] },
      ["warning NoSpeaker Node/node3"],
    ],
    [
      "a speaker that isn't ready",
      {
        pods: [
          pod("controller", "node1"),
          pod("speaker", "node1"),
          pod("speaker", "node2"),
          pod("speaker", "node3", "Pending"),
        ],
      },
      ["warning NoSpeaker Node/node3"],
    ],
    [
      "no speakers",
      { pods: [pod("controller", "node1")], services: [], l2Statuses: [] },
      ["error NoSpeaker Nodes/node1, node2, and node3"],
    ],
    [
      "a node that is down",
      {
        nodes: [node("node1"), node("node2"), node("node3", {}, { Ready: "Unknown" })],
        pods: [
          pod("controller", "node1"),
          pod("speaker", "node1"),
          pod("speaker", "node2"),
          pod("speaker", "node3", "Failed"),
        ],
      },
      ["warning NodeNotReady Node/node3"],
    ],
    [
      "no controller",
      { pods: ["node1", "node2", "node3"].map((name) => pod("speaker", name)) },
      ["error NoController Namespace/metallb-system"],
    ],
    [
      "no session of a node that is down",
      {
        nodes: [node("node1"), node("node2"), node("node3", {}, { Ready: "Unknown" })],
        pods: [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node2")],
        bgpSessions: [session("node3", "Established", "an old error")],
      },
      ["warning NodeNotReady Node/node3"],
    ],
    [
      "a node that sends backup routes",
      { speakerStatuses: [{ metadata: { name: "node2" }, status: { backupRoutes: "NotReady" } }] },
      ["warning BackupRoutes Node/node2"],
    ],
    [
      "a broken BGP session",
      { bgpSessions: [session("node1", "Idle", "The router refused the connection.")] },
      ["error BgpSessionDown Router/10.0.0.254"],
    ],
    [
      "a broken BGP session next to one that works",
      { bgpSessions: [session("node1", "Idle", "Refused."), session("node2", "Established")] },
      ["warning BgpSessionDown Router/10.0.0.254"],
    ],
    [
      "a pool that contains the gateway",
      reported({
        poolWarnings: [{ pool: "pool", reason: "GatewayInPool", address: "10.0.0.254" }],
      }),
      ["warning GatewayInPool IPAddressPool/pool"],
    ],
    [
      "a pool in the subnet of the nodes, if it's only announced over BGP",
      {
        ...reported({
          poolWarnings: ["pool", "bgp"].map((pool) => ({
            pool,
            reason: "PoolInsideNetwork",
            address: "10.0.1.0",
          })),
        }),
        pools: ["pool", "bgp"].map((name, index) =>
          resource(name, { addresses: [`10.0.${index}.0/24`] }),
        ),
        l2Advertisements: [resource("layer2", { ipAddressPools: ["pool"] })],
        bgpAdvertisements: [resource("all", {})],
      },
      ["warning PoolInsideNetwork IPAddressPool/bgp"],
    ],
    [
      "silence of a Service that a router knows",
      {
        l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")],
        bgpStatuses: [bgpStatus("web", "node1", "router")],
      },
      ["warning ConnectionTimeout Service/web"],
    ],
    [
      "speakers that can't reach each other",
      reported({ unreachableNodes: ["node2"] }),
      ["warning SpeakersUnreachable Node/node1"],
    ],
    [
      "a node on which connection draining doesn't work",
      reported({ firewallProblems: [{ feature: "connectionDraining", reason: "NoKubeProxy" }] }),
      ["warning NoKubeProxy Node/node1"],
    ],
    ["no speakers that can reach each other again", reported({ unreachableNodes: [] }), []],
    [
      "nothing that a former speaker reported",
      { speakerStatuses: [speakerStatus("gone", { unreachableNodes: ["node2"] })] },
      [],
    ],
    [
      "another machine with the address of a Service",
      reported({ addressConflicts: [{ address: "10.0.0.1", mac: MAC }] }),
      ["error AddressConflict Service/web"],
    ],
    [
      "no machine with the former address of a Service",
      reported({ addressConflicts: [{ address: "10.0.0.9", mac: MAC }] }),
      [],
    ],
    [
      "another program that writes the status of a Service",
      overwritten("2026-01-01T11:59:50Z"),
      ["error StatusContested Service/web"],
    ],
    [
      "an operator that removes Herald's annotation",
      overwritten("2026-01-01T11:59:50Z", "MetadataContested"),
      ["warning MetadataContested Service/web"],
    ],
    [
      "no program that wrote the status of a Service before",
      overwritten("2026-01-01T11:58:00Z"),
      [],
    ],
    [
      "speakers that Pod Security forbids",
      {
        ...podSecurity("baseline"),
        pods: [pod("controller", "node1")],
        l2Statuses: [],
        services: [],
      },
      ["error SpeakersForbidden Namespace/metallb-system"],
    ],
    [
      "a missing speaker that Pod Security allows",
      {
        ...podSecurity("privileged"),
        pods: [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node2")],
      },
      ["warning NoSpeaker Node/node3"],
    ],
    [
      "nodeSelectors that match no node",
      {
        l2Advertisements: [
          resource("layer2", {}),
          resource("rack", { nodeSelectors: [{ matchLabels: { rack: "b" } }] }),
        ],
        bgpPeers: [
          resource("router", {
            myASN: 64512,
            peerASN: 64512,
            peerAddress: "10.0.0.254",
            nodeSelectors: [{ matchLabels: { rack: "b" } }],
          }),
        ],
      },
      ["warning NoNodeSelected L2Advertisement/rack", "warning NoNodeSelected BGPPeer/router"],
    ],
    [
      "a Service of another class that has no address",
      {
        services: [
          service("web", "10.0.0.1"),
          service("other", "10.9.0.1", { loadBalancerClass: "x" }),
          service("late", undefined, { loadBalancerClass: "x" }),
        ],
      },
      ["warning OtherLoadBalancerClass Service/late"],
    ],
    [
      "a Service that was served before the class was set",
      {
        services: [
          service("web", "10.0.0.1", {
            loadBalancerClass: "x",
            annotations: { "metallb.io/ip-allocated-from-pool": "pool" },
          }),
        ],
        l2Statuses: [],
      },
      ["error OtherLoadBalancerClass Service/web"],
    ],
    [
      "nothing about a Service that MetalLB in another namespace serves",
      {
        services: [
          service("web", "10.0.0.1"),
          service("other", "10.9.0.1", {
            loadBalancerClass: "x",
            annotations: { "metallb.io/ip-allocated-from-pool": "pool" },
          }),
        ],
      },
      [],
    ],
    [
      "a Service whose pods don't answer",
      { l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")] },
      ["warning ConnectionTimeout Service/web"],
    ],
    [
      "a Service with the policy Local whose pods don't answer",
      {
        services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })],
        l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")],
      },
      ["warning ConnectionTimeout Service/web"],
    ],
    [
      "mistyped annotations",
      {
        services: [
          service("web", "10.0.0.1", {
            annotations: {
              "metallb.io/pool": "p",
              "metallb.io/allow-shared-ip": "k",
              "example.com/pool": "p",
            },
          }),
        ],
      },
      ["warning UnknownAnnotation Service/web"],
    ],
    [
      "an annotation that is written as a label",
      { services: [service("web", "10.0.0.1", { labels: { "metallb.io/address-pool": "p" } })] },
      ["warning AnnotationAsLabel Service/web"],
    ],
    [
      "a preferred node that doesn't exist",
      preferring("nod2"),
      ["warning UnknownPreferredNode Service/web"],
    ],
    ["no preferred node that exists", preferring("node2"), []],
    [
      "a pool without an advertisement",
      { l2Advertisements: [], services: [], l2Statuses: [] },
      ["warning PoolNotAnnounced IPAddressPool/pool"],
    ],
  ])("finds %s", (_name, changes, expected) => {
    expect(problemsOf(changes)).toEqual(expected);
  });

  test.each([
    ["metallb.io/loadBalancerIP", "metallb.io/loadBalancerIPs"],
    ["metallb.io/loadbalancerIPs", "metallb.io/loadBalancerIPs"],
    ["metallb.universe.tf/pool", "metallb.io/address-pool"],
    ["metallb.io/prefered-node", "metallb.io/preferred-node"],
    ["metallb.io/allow-share-ip", "metallb.io/allow-shared-ip"],
  ])("knows what the annotation %s should be", (wrong, right) => {
    const { problems } = explainCluster(
      snapshotWith({ services: [service("web", "10.0.0.1", { annotations: { [wrong]: "x" } })] }),
    );
    expect(problems.map(({ message }) => message)).toEqual([
      `The annotation ${wrong} has no effect. Did you mean ${right}?`,
    ]);
  });

  test("names the real range of a CIDR with host bits", () => {
    const pools = [resource("lan", { addresses: ["10.0.0.240/24"] })];
    const { problems } = explainCluster(snapshotWith({ pools }));
    expect(problems.find(({ reason }) => reason === "PoolHasHostBits")).toMatchObject({
      severity: "warning",
      message: "10.0.0.240/24 has host bits, so it means all of 10.0.0.0-10.0.0.255.",
    });
  });

  test("names the typing mistake in a preferred node", () => {
    const annotations = { "metallb.io/preferred-node": "node1 " };
    const services = [service("web", "10.0.0.1", { annotations })];
    const [problem] = explainCluster(snapshotWith({ services })).problems;
    expect(problem?.message).toContain("Its value ends with a space.");
  });

  test("ignores Services of another load balancer", () => {
    const services = [
      service("web", "10.0.0.1", { loadBalancerClass: "other" }),
      service("internal", undefined, { type: "ClusterIP" }),
    ];
    expect(explainCluster(snapshotWith({ services })).services).toEqual([]);
    const speakerStatuses = [statusWithSettings("node1", { loadBalancerClass: "other" })];
    expect(
      explainCluster(snapshotWith({ services, speakerStatuses })).services.map(
        ({ state }) => state,
      ),
    ).toEqual(["reachable"]);
    // Once a controller has reported its settings, its loadBalancerClass counts, and not the
    // speakers'.
    expect(
      problemsOf({
        services,
        pods: [pod("controller", "node1")],
        configurationStates: [
          resource("controller", {}, { settings: { loadBalancerClass: "other" } }),
        ],
        l2Statuses: [],
      }),
    ).toEqual(["error NoSpeaker Nodes/node1, node2, and node3", "error NoSpeaker Service/web"]);
  });
});

test("one node's report doesn't decide the settings of the cluster", () => {
  const lie = { loadBalancerClass: "x", connectionDraining: true, answerPing: true };
  const snapshot = snapshotWith({
    speakerStatuses: [
      statusWithSettings("node1", { ...lie, failback: "rank" }),
      statusWithSettings("node2", {}),
    ],
  });
  const { speakers } = viewOf(snapshot).cluster.parts;
  expect(speakers).toEqual(viewOf(snapshotWith()).cluster.parts.speakers);
  expect(
    problemsOf({
      speakerStatuses: [statusWithSettings("node1", lie)],
      configurationStates: [resource("controller", {}, { result: "Valid" })],
    }),
  ).toEqual(["warning SpeakerClassDiffers Node/node1"]);
});

test("a node without a speaker has no fast recovery, and the warning says so", () => {
  const pods = [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node2")];
  expect(explainCluster(snapshotWith({ pods })).problems[0]?.message).toContain(
    "its pods stay in their Services until Kubernetes notices",
  );
});
