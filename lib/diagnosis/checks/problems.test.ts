import { describe, expect, it } from "vitest";
import { describeConflict } from "../../placement/address-conflict.ts";
import {
  bgpStatus,
  endpoints,
  event,
  l2Status,
  node,
  pod,
  resource,
  service,
  session,
  snapshotWith,
  unreadyEndpoints,
} from "../cluster/snapshot-fake.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explainCluster } from "../reports/cluster-report.ts";
import { problemsOf } from "../reports/report-fake.ts";

describe("problems", () => {
  it("lists errors first", () => {
    const pools = [
      resource("pool", { addresses: ["10.0.0.1/32"] }, { assignedIPv4: 1, availableIPv4: 0 }),
    ];
    expect(
      problemsOf({ pools, endpointSlices: [unreadyEndpoints("web", "node1")], l2Statuses: [] }),
    ).toEqual(["error NoReadyEndpoint Service/web", "warning PoolFull IPAddressPool/pool"]);
  });

  it("doesn't mention a full pool whose addresses are meant for certain Services", () => {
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

  it("splits the controller's message into what happened and what to do", () => {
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
        message: 'Pool "p" doesn\'t have free IPv4 addresses.',
        nextStep: "Add a range to a pool, or delete a Service that you don't need.",
      },
    ]);
  });

  it.each<[string, Partial<Snapshot>, string[]]>([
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
          pod("speaker", "node3", [], "Pending"),
        ],
      },
      ["error NoSpeaker Node/node3"],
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
          pod("speaker", "node3", [], "Failed"),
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
      "a broken BGP session",
      { bgpSessions: [session("node1", "Idle", "The router refused the connection.")] },
      ["error BgpSessionDown Router/10.0.0.254"],
    ],
    [
      "a pool that contains the gateway",
      {
        events: [
          event(
            "IPAddressPool",
            "pool",
            "GatewayInPool",
            "The pool contains 10.0.0.254, the default gateway of this node. " +
              "Remove it from the pool: a Service that gets this address cuts the node off",
          ),
        ],
      },
      ["error GatewayInPool IPAddressPool/pool"],
    ],
    [
      "a pool that no longer contains the gateway",
      {
        events: [
          event(
            "IPAddressPool",
            "pool",
            "GatewayInPool",
            "The pool contains 10.9.0.254, the default gateway of this node. " +
              "Remove it from the pool",
          ),
        ],
      },
      [],
    ],
    [
      "a pool outside of the network, unless routers know it",
      {
        events: ["pool", "bgp", "hops"].map((name) =>
          event(
            "IPAddressPool",
            name,
            "PoolOutsideNetwork",
            "The pool contains 10.0.0.0, which doesn't belong to a network of the node.",
          ),
        ),
        pools: ["pool", "bgp", "hops"].map((name, index) =>
          resource(name, { addresses: [`10.0.${index}.0/24`] }),
        ),
        l2Advertisements: [
          resource("all", {}),
          resource("routed", { ipAddressPools: ["hops"], nextHops: ["192.0.2.1"] }),
        ],
        bgpAdvertisements: [resource("routed", { ipAddressPools: ["bgp"] })],
        l2Statuses: [
          l2Status("web", "node1"),
          resource(
            "hop",
            {},
            { node: "node1", serviceNamespace: "NextHop", serviceName: "192.0.2.1" },
          ),
        ],
      },
      ["warning PoolOutsideNetwork IPAddressPool/pool"],
    ],
    [
      "no silence of a Service that a router knows",
      {
        l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")],
        bgpStatuses: [bgpStatus("web", "node1", "router")],
      },
      [],
    ],
    [
      "speakers that can't reach each other",
      {
        events: [
          event(
            "Node",
            "node1",
            "SpeakersUnreachable",
            "The speaker of node1 can't reach those of these nodes: node2. " +
              "Open port 7947 for UDP and TCP between all nodes.",
          ),
        ],
      },
      ["error SpeakersUnreachable Node/node1"],
    ],
    [
      "no speakers that can reach each other again",
      {
        events: [
          event(
            "Node",
            "node1",
            "SpeakersUnreachable",
            "The speaker of node1 can't reach those of these nodes: node2.",
          ),
          {
            ...event(
              "Node",
              "node1",
              "SpeakersReachable",
              "The speaker of node1 can reach all others again.",
            ),
            lastTimestamp: "2026-01-01T11:59:00Z",
          },
        ],
      },
      [],
    ],
    [
      "nothing that a former speaker reported",
      {
        pods: [
          pod("controller", "node1"),
          ...["node1", "node2", "node3"].map((name) => ({
            ...pod("speaker", name),
            metadata: {
              ...pod("speaker", name).metadata,
              creationTimestamp: "2026-01-01T11:59:00Z",
            },
          })),
        ],
        events: [
          event(
            "Node",
            "node1",
            "SpeakersUnreachable",
            "The speaker of node1 can't reach those of these nodes: node2.",
          ),
        ],
      },
      [],
    ],
    [
      "another machine with the address of a Service",
      {
        events: [
          event(
            "Service",
            "web",
            "AddressConflict",
            describeConflict({ address: "10.0.0.1", mac: "02:00:00:00:00:09" }),
          ),
        ],
      },
      ["error AddressConflict Service/web"],
    ],
    [
      "no machine with the former address of a Service",
      {
        events: [
          event(
            "Service",
            "web",
            "AddressConflict",
            describeConflict({ address: "10.0.0.9", mac: "02:00:00:00:00:09" }),
          ),
        ],
      },
      [],
    ],
    [
      "another program that writes the status of a Service",
      {
        events: [
          {
            ...event(
              "Service",
              "web",
              "StatusContested",
              "Another program keeps overwriting the status of this Service. Turn it off.",
            ),
            lastTimestamp: "2026-01-01T11:59:50Z",
          },
        ],
      },
      ["error StatusContested Service/web"],
    ],
    [
      "no program that wrote the status of a Service before",
      {
        events: [
          event(
            "Service",
            "web",
            "StatusContested",
            "Another program keeps overwriting the status of this Service.",
          ),
        ],
      },
      [],
    ],
    [
      "speakers that Pod Security forbids",
      {
        pods: [pod("controller", "node1")],
        l2Statuses: [],
        services: [],
        events: [
          event(
            "DaemonSet",
            "speaker",
            "FailedCreate",
            'Error creating: pods "speaker-x" is forbidden: ' +
              'violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
          ),
        ],
      },
      ["error SpeakersForbidden Namespace/metallb-system"],
    ],
    [
      "a missing speaker that Pod Security allows again",
      {
        pods: [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node2")],
        events: [
          event("DaemonSet", "speaker", "FailedCreate", "violates PodSecurity"),
          {
            ...event("DaemonSet", "speaker", "SuccessfulCreate", "Created pod: speaker-x"),
            lastTimestamp: "2026-01-01T11:59:00Z",
          },
        ],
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
      "a Service whose targetPort no pod has",
      { endpointSlices: [{ ...endpoints("web", "node1"), ports: null }] },
      ["error NoTargetPort Service/web"],
    ],
    [
      "a Service whose pods don't answer",
      { l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")] },
      ["warning ConnectionTimeout Service/web"],
    ],
    [
      "no Service whose pods can allow clients but not nodes",
      {
        services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })],
        l2Statuses: [l2Status("web", "node1", "FirstInRank", "Silence")],
      },
      [],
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
      "a pool without an advertisement",
      { l2Advertisements: [], services: [], l2Statuses: [] },
      ["warning PoolNotAnnounced IPAddressPool/pool"],
    ],
  ])("finds %s", (_name, changes, expected) => {
    expect(problemsOf(changes)).toEqual(expected);
  });

  it.each([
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

  it("ignores Services of another load balancer", () => {
    const services = [
      service("web", "10.0.0.1", { loadBalancerClass: "other" }),
      service("internal", undefined, { type: "ClusterIP" }),
    ];
    expect(explainCluster(snapshotWith({ services })).services).toEqual([]);
    const pods = [
      pod("controller", "node1"),
      ...["node1", "node2", "node3"].map((name) => pod("speaker", name, ["--lb-class=other"])),
    ];
    expect(
      explainCluster(snapshotWith({ services, pods })).services.map(({ state }) => state),
    ).toEqual(["reachable"]);
    // Without speakers, the controllers show the class.
    expect(
      problemsOf({
        services,
        pods: [pod("controller", "node1", ["--lb-class=other"])],
        l2Statuses: [],
      }),
    ).toEqual(["error NoSpeaker Nodes/node1, node2, and node3", "error NoSpeaker Service/web"]);
  });
});
