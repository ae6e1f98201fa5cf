import { describe, expect, it } from "vitest";
import type { Pod } from "../../kube/objects.ts";
import { describeConflict } from "../../placement/address-conflict.ts";
import { viewOf } from "../cluster/cluster-view.ts";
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
import { backupOf } from "./backup-report.ts";
import { explainCluster } from "./cluster-report.ts";

/** Severity, reason and subject of every problem. */
function problemsOf(changes: Partial<Snapshot>): string[] {
  return explainCluster(snapshotWith(changes)).problems.map(
    ({ severity, reason, subject: { kind, name } }) => `${severity} ${reason} ${kind}/${name}`,
  );
}

/** The explanation of default/web, which no node announces. */
function webWith(changes: Partial<Snapshot>): string {
  const [web] = explainCluster(snapshotWith({ l2Statuses: [], ...changes })).services;
  const { reason, message, nextStep } = web?.problem ?? {
    reason: "reachable",
    message: web?.summary,
    nextStep: "",
  };
  return `${reason}: ${message} ${nextStep}`;
}

describe("a healthy cluster", () => {
  const report = explainCluster(snapshotWith());

  it("has no problem", () => {
    expect(report.problems).toEqual([]);
    expect(report.healthy).toBe(true);
  });

  it("says which node answers, since when, and why", () => {
    expect(report.services).toEqual([
      {
        service: "default/web",
        addresses: ["10.0.0.1"],
        pool: "pool",
        state: "reachable",
        proof: "connected",
        summary: "node1 announces 10.0.0.1 over layer 2. node2 connected to port 80.",
        layer2: {
          node: "node1",
          since: "2026-01-01T11:00:00Z",
          why: "Initial election.",
          mac: "02:00:00:00:00:01",
          interfaces: [],
        },
        bgp: [],
        history: [],
      },
    ]);
  });

  it("knows the nodes that can take over", () => {
    expect(backupOf("default/web", viewOf(snapshotWith()))).toEqual({
      next: expect.stringMatching(/node[23]/),
      others: ["node2", "node3"],
    });
    expect(backupOf("default/web", viewOf(snapshotWith({ nodes: [node("node1")] })))).toEqual({
      others: [],
    });
    expect(backupOf("default/web", viewOf(snapshotWith({ l2Statuses: [] })))).toBeUndefined();
  });

  it("survives JSON unchanged", () => {
    expect(JSON.parse(JSON.stringify(report))).toEqual(report);
  });
});

describe("a Service whose pool has next hops", () => {
  const l2Advertisements = [
    resource("routed", { ipAddressPools: ["pool"], nextHops: ["192.0.2.1-192.0.2.2"] }),
  ];
  const hop = (address: string, leader: string, result?: string): ReturnType<typeof resource> =>
    resource(
      address,
      {},
      {
        node: leader,
        serviceNamespace: "NextHop",
        serviceName: address,
        test: { from: "node2", result },
      },
    );
  const l2Statuses = [hop("192.0.2.1", "node1"), hop("192.0.2.2", "node3")];
  const local = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })];

  it.each<[string, Partial<Snapshot>, RegExp]>([
    [
      "names the nodes",
      { l2Statuses },
      /A router sends the traffic of 10.0.0.1 to 2 next hops on node1 and node3\./,
    ],
    ["is unreachable if no node answers for them", {}, /^NoNextHop: /],
    [
      "is unreachable if a node has a next hop, but no pod",
      { l2Statuses, services: local },
      /^NextHopWithoutPods: The router also sends the traffic of 10.0.0.1 to node3, which has no ready pod/,
    ],
    [
      "works with a pod on each of these nodes",
      { l2Statuses, services: local, endpointSlices: [endpoints("web", "node1", "node3")] },
      /^reachable: A router/,
    ],
  ])("%s", (_what, changes, message) => {
    expect(webWith({ l2Advertisements, ...changes })).toMatch(message);
  });

  it("is unreachable if one of its addresses has no next hop of its family", () => {
    const pools = [resource("pool", { addresses: ["10.0.0.0/24", "2001:db8:1::/64"] })];
    const services = [
      {
        ...service("web"),
        status: { loadBalancer: { ingress: [{ ip: "10.0.0.1" }, { ip: "2001:db8:1::1" }] } },
      },
    ];
    expect(webWith({ l2Advertisements, l2Statuses, pools, services })).toMatch(
      /^NoNextHop: No node announces an IPv6 next hop, so routers can't reach 2001:db8:1::1\./,
    );
  });

  it.each<[string, Partial<Snapshot>, string[]]>([
    [
      "nodes without a next hop, if others have several",
      { l2Statuses: [hop("192.0.2.1", "node1"), hop("192.0.2.2", "node1")] },
      ["warning IdleNode L2Advertisement/routed"],
    ],
    ["no node if there are fewer next hops than nodes", { l2Statuses }, []],
    [
      "no node if you prefer another one",
      {
        l2Advertisements: [
          resource("routed", {
            ipAddressPools: ["pool"],
            nextHops: ["192.0.2.1-192.0.2.2"],
            preferredNodeSelectors: [{ weight: 1, preference: { matchLabels: { a: "b" } } }],
          }),
        ],
        nodes: [node("node1", { a: "b" }), node("node2")],
        pods: [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node2")],
        l2Statuses: [hop("192.0.2.1", "node1"), hop("192.0.2.2", "node1")],
      },
      [],
    ],
    [
      "next hops that no node answers for",
      { l2Statuses: l2Statuses.slice(1) },
      ["error NextHopFails L2Advertisement/routed"],
    ],
    [
      "no idle nodes before the first node answers",
      { l2Statuses: [] },
      ["error NoNextHop Service/web", "error NextHopFails L2Advertisement/routed"],
    ],
    [
      "the address of a node",
      {
        l2Statuses,
        nodes: [
          {
            ...node("node1"),
            status: { addresses: [{ type: "InternalIP", address: "192.0.2.2" }] },
          },
          node("node3"),
        ],
        pods: [pod("controller", "node1"), pod("speaker", "node1"), pod("speaker", "node3")],
      },
      ["error NodeAddressIsNextHop L2Advertisement/routed"],
    ],
    [
      "another machine with a next hop",
      { l2Statuses: [hop("192.0.2.1", "node1", "OtherHost"), hop("192.0.2.2", "node3")] },
      ["error NextHopFails L2Advertisement/routed"],
    ],
    [
      "packets that circle",
      { l2Statuses: [hop("192.0.2.1", "node1", "Circle"), hop("192.0.2.2", "node3")] },
      ["warning PacketsCircle L2Advertisement/routed"],
    ],
  ])("comes with a report about %s", (_what, changes, expected) => {
    expect(problemsOf({ l2Advertisements, ...changes })).toEqual(expected);
  });
});

describe("a Service that no node announces", () => {
  it.each<[string, Partial<Snapshot>, RegExp]>([
    [
      "no advertisement includes the pool",
      {
        l2Advertisements: [resource("other", { ipAddressPools: ["none"] })],
        pools: [
          resource("pool", { addresses: ["10.0.0.0/24"] }),
          resource("none", { addresses: ["10.9.0.0/24"] }),
        ],
      },
      /^NoAdvertisement: No L2Advertisement or BGPAdvertisement includes pool "pool"/,
    ],
    [
      "the advertisement selects other Services",
      {
        l2Advertisements: [
          resource("layer2", { serviceSelectors: [{ matchLabels: { tier: "front" } }] }),
        ],
      },
      /^NoAdvertisement: "layer2" would announce pool "pool", but its serviceSelectors don't match/,
    ],
    [
      "no pod is ready",
      { endpointSlices: [unreadyEndpoints("web", "node1")] },
      /^NoReadyEndpoint: None of the Service's pods is ready/,
    ],
    [
      "it has no pods",
      { endpointSlices: [endpoints("web")] },
      /^NoPods: The Service has no running pods.* If you scaled them to zero, nothing is wrong/,
    ],
    [
      "no node is selected",
      {
        l2Advertisements: [resource("layer2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] })],
      },
      /^NoEligibleNode: .*no advertisement of this Service selects the nodes node1, node2, and node3/,
    ],
    [
      "every node has the label that excludes it",
      { nodes: [node("node1", { "node.kubernetes.io/exclude-from-external-load-balancers": "" })] },
      /^NoEligibleNode: .*node1 has the label/,
    ],
    [
      "the pods of a Local Service run on a node that can't announce",
      {
        services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })],
        endpointSlices: [endpoints("web", "node3")],
        nodes: [node("node1"), node("node3", {}, { NetworkUnavailable: "True" })],
      },
      /^NoEligibleNode: .*node1 has no ready pod of the Service.*; node3 reports that its network is unavailable/,
    ],
    [
      "no speaker runs on the nodes",
      { pods: [pod("controller", "node1")] },
      /^NoSpeaker: Only node1, node2, and node3 can announce 10.0.0.1, but no speaker is ready there/,
    ],
    ["the speakers are starting", {}, /^NotAnnouncedYet: /],
    [
      "its node has none of the interfaces",
      {
        l2Advertisements: [resource("layer2", { interfaces: ["eth9"] })],
        events: [event("Service", "web", "announceFailed", "cannot announce")],
      },
      /^NoUsableInterface: .* none of the interfaces in the L2Advertisement: eth9\. Correct the interfaces/,
    ],
    [
      "the configuration is invalid",
      { pools: [resource("pool", { addresses: ["nonsense"] })] },
      /^AddressNotInPool: .*fix any invalid pool/,
    ],
    [
      "no pool contains the address",
      { pools: [resource("pool", { addresses: ["10.5.0.0/24"] })] },
      /^AddressNotInPool: No pool contains 10.0.0.1/,
    ],
  ])("because %s", (_why, changes, expected) => {
    expect(webWith(changes)).toMatch(expected);
  });

  const overBgp = {
    l2Advertisements: [resource("none", { ipAddressPools: ["other"] })],
    bgpAdvertisements: [resource("bgp", { ipAddressPools: ["pool"] })],
    pools: [
      resource("pool", { addresses: ["10.0.0.0/24"] }),
      resource("other", { addresses: ["10.9.0.0/24"] }),
    ],
  };

  it("because there is no BGP session, or none that works", () => {
    expect(webWith(overBgp)).toMatch(/^NoBgpSession: .*there is no BGP session. Create a BGPPeer/);
    expect(
      webWith({ ...overBgp, bgpSessions: [session("node1", "Connect", "Connection refused.")] }),
    ).toMatch(/^NoBgpSession: .*between node1 and 10.0.0.254: Connection refused/);
  });

  it("is reachable when a node announces it over BGP", () => {
    expect(
      webWith({
        ...overBgp,
        bgpStatuses: [
          bgpStatus("web", "node1", "router"),
          bgpStatus("web", "node2", "router"),
          bgpStatus("web", "node3"),
        ],
      }),
    ).toMatch(/2 nodes announce 10.0.0.1 over BGP/);
    expect(
      webWith({
        ...overBgp,
        bgpStatuses: [bgpStatus("web", "node1", "router")],
        bgpSessions: [session("node1", "Idle", "Connection refused.")],
      }),
    ).toMatch(/^NoBgpSession: /);
  });
});

describe("commands", () => {
  const commandFor = (changes: Partial<Snapshot>): string | undefined =>
    explainCluster(snapshotWith({ l2Statuses: [], ...changes })).services[0]?.problem?.command;

  it("create an advertisement under a free name", () => {
    const command = commandFor({
      l2Advertisements: [resource("pool", { ipAddressPools: ["other"] })],
      pools: [
        resource("pool", { addresses: ["10.0.0.0/24"] }),
        resource("other", { addresses: ["10.9.0.0/24"] }),
      ],
    });
    expect(command).toBe(
      `echo '{"apiVersion":"metallb.io/v1beta1","kind":"L2Advertisement","metadata":{"name":"pool-layer2","namespace":"metallb-system"},"spec":{"ipAddressPools":["pool"]}}' | kubectl create --filename -`,
    );
  });

  it("correct an advertisement that includes no pool", () => {
    expect(commandFor({ l2Advertisements: [resource("typo", { ipAddressPools: ["pol"] })] })).toBe(
      "kubectl edit l2advertisement typo --namespace metallb-system",
    );
  });

  it("remove the label only when it is on every node", () => {
    const label = { "node.kubernetes.io/exclude-from-external-load-balancers": "" };
    expect(commandFor({ nodes: [node("node1", label), node("node2", label)] })).toBe(
      "kubectl label nodes node1 node2 node.kubernetes.io/exclude-from-external-load-balancers-",
    );
  });
});

describe("a Service that another node has tested", () => {
  it.each([
    [
      "Refused",
      /^unreachable ConnectionRefused: node1 announces 10.0.0.1, but the Service's pods refuse connections to port 80\. Compare the targetPort/,
    ],
    [
      "OtherHost",
      /^unreachable AddressConflict: Another machine uses 10.0.0.1.* 02:00:00:00:00:99\. Remove the address/,
    ],
    [
      "NotForwarded",
      /^unreachable NotForwarded: .* doesn't forward .* Check kube-proxy and the firewall of node1\.$/,
    ],
    ["NoHost", /^unreachable NoAnswer: node1 is the leader for 10.0.0.1, but node2 got no ARP/],
    [
      "NoRoute",
      /^unreachable NoRoute: 10.0.0.1 is outside the subnet of your nodes, and node2 has no route to it\./,
    ],
    ["OtherNetwork", /^announced : .* because node2 isn't on the subnet of the address\. $/],
    [
      "Silence",
      /^announced : .* node2 got no answer from port 80\. Clients probably time out too, unless a NetworkPolicy/,
    ],
  ])("explains %s", (result, expected) => {
    const [web] = explainCluster(
      snapshotWith({ l2Statuses: [l2Status("web", "node1", "FirstInRank", result)] }),
    ).services;
    expect(
      `${web?.state} ${web?.problem?.reason ?? ""}: ${web?.summary} ${web?.problem?.nextStep ?? ""}`,
    ).toMatch(expected);
  });

  it.each([
    ["NoRoute", "announced"],
    ["Refused", "unreachable"],
  ])("with a BGP route, %s means %s", (result, state) => {
    const [web] = explainCluster(
      snapshotWith({
        l2Statuses: [l2Status("web", "node1", "FirstInRank", result)],
        bgpStatuses: [bgpStatus("web", "node2", "router")],
      }),
    ).services;
    expect(web?.state).toBe(state);
  });

  it.each<[string, Partial<Snapshot>]>([
    [
      "the Service has no TCP port",
      { services: [service("web", "10.0.0.1", { ports: [{ port: 53, protocol: "UDP" }] })] },
    ],
    [
      "loadBalancerSourceRanges may exclude the nodes",
      { services: [service("web", "10.0.0.1", { loadBalancerSourceRanges: ["192.0.2.0/24"] })] },
    ],
    [
      "no speaker is ready on another node",
      { pods: [pod("controller", "node1"), pod("speaker", "node1")] },
    ],
  ])("doesn't call it reachable if %s", (why, changes) => {
    const [web] = explainCluster(snapshotWith(changes)).services;
    expect([web?.state, web?.summary]).toEqual([
      "announced",
      `node1 announces 10.0.0.1 over layer 2. Herald can't test the connection, because ${why}.`,
    ]);
  });
});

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
            "Pool \"p\" doesn't have free IPv4 addresses. Add a range to a pool, or delete a Service that you don't need.",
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
      ["error BgpSessionDown Node/node1"],
    ],
    [
      "a pool that contains the gateway",
      {
        events: [
          event(
            "IPAddressPool",
            "pool",
            "GatewayInPool",
            "The pool contains 10.0.0.254, the default gateway of this node. Remove it from the pool: a Service that gets this address cuts the node off",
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
            "The pool contains 10.9.0.254, the default gateway of this node. Remove it from the pool",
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
            "The speaker of node1 can't reach those of these nodes: node2. Open port 7947 for UDP and TCP between all nodes.",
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
            'Error creating: pods "speaker-x" is forbidden: violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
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

describe("pods of Herald that can't start", () => {
  const stuck = (component: "speaker" | "controller", on: string, reason: string): Pod => {
    const fake = pod(component, on, [], "Pending");
    return {
      ...fake,
      status: {
        ...fake.status,
        containerStatuses: [{ image: "herald:0.1.0", state: { waiting: { reason } } }],
      },
    };
  };

  it("are one finding for all nodes that lack the image", () => {
    const pods = [
      pod("controller", "node1"),
      pod("speaker", "node1"),
      ...["node2", "node3"].map((name) => stuck("speaker", name, "ImagePullBackOff")),
    ];
    expect(problemsOf({ pods })).toEqual(["error ImageMissing Pod/speaker-node2"]);
    expect(explainCluster(snapshotWith({ pods })).problems[0]?.message).toBe(
      "The image herald:0.1.0 isn't on node2 and node3, and can't be pulled. Herald's pods can't start there.",
    );
    expect(
      problemsOf({ pods: [...pods.slice(1), stuck("controller", "node2", "ErrImagePull")] }),
    ).toEqual(["error ImageMissing Pod/speaker-node2"]);
  });

  it("say why Kubernetes finds no node", () => {
    const message =
      "0/3 nodes are available: 3 node(s) didn't have free ports for the requested pod ports.";
    const { spec: _, ...unplaced } = pod("speaker", "", [], "Pending");
    const pods = [
      pod("controller", "node1"),
      {
        ...unplaced,
        status: {
          phase: "Pending",
          conditions: [{ type: "PodScheduled", status: "False", message }],
        },
      },
    ];
    const { problems } = explainCluster(snapshotWith({ pods, l2Statuses: [], services: [] }));
    expect(problems.map((problem) => `${problem.reason}: ${problem.message}`)).toEqual([
      `NotScheduled: Kubernetes can't schedule speaker-: ${message}`,
    ]);
  });

  it("have the command that shows a crash", () => {
    const pods = [
      pod("speaker", "node1"),
      pod("speaker", "node2"),
      pod("speaker", "node3"),
      stuck("controller", "node1", "CrashLoopBackOff"),
    ];
    expect(explainCluster(snapshotWith({ pods })).problems).toMatchObject([
      {
        reason: "Crashing",
        message: "The controller is crash looping on node1.",
        command: expect.stringContaining("--previous"),
      },
    ]);
  });

  it("are one finding for many nodes", () => {
    expect(problemsOf({ pods: [pod("controller", "node1"), pod("speaker", "node1")] })).toEqual([
      "warning NoSpeaker Nodes/node2 and node3",
    ]);
  });
});

describe("a node", () => {
  it("says what it leads, and why it can't announce", () => {
    const nodes = [
      node("node1"),
      node("node2", { "node.kubernetes.io/exclude-from-external-load-balancers": "" }),
    ];
    const report = explainCluster(snapshotWith({ nodes, l2Statuses: [l2Status("web", "node1")] }));
    expect(report.nodes).toMatchObject([
      { name: "node1", leads: ["default/web"], speaker: "ready" },
      { name: "node2", leads: [], obstacle: expect.stringContaining("has the label") },
    ]);
    expect(report.nodes[0]?.obstacle).toBeUndefined();
  });
});
