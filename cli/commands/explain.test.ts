/** Tests that `explain` says everything that `doctor` knows about a Service. */
import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  node as nodeNamed,
  pendingService,
  reportsDown,
  resource,
  service,
  session,
  speakerStatus,
  unreadyEndpoints,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { Problem } from "../../lib/diagnosis/problem.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { configMaps, type Service } from "../../lib/kube/objects.ts";
import { herald } from "../command-fake.ts";

const web = service("web", "10.0.0.1");
const refused: Service = {
  ...web,
  status: {
    ...web.status,
    conditions: [
      {
        type: "metallb.io/AddressAssigned",
        status: "True",
        reason: "RequestRefused",
        message: 'There is no IPAddressPool "pubilc".',
        lastTransitionTime: "2026-01-01T11:00:00Z",
      },
    ],
  },
};
const misspelled = { annotations: { "metallb.io/adress-pool": "x" } };

/** Runs `kubectl herald explain` against the fake cluster, and returns its output as one line. */
async function explain(changes: Partial<Snapshot>, client = new FakeKubeClient()): Promise<string> {
  const { out, err } = await herald("explain web", changes, { client });
  return (out + err).replaceAll(/\s+/g, " ");
}

describe("kubectl herald explain", () => {
  test.each<[string, Partial<Snapshot>, number]>([
    ["a refused request", { services: [refused] }, 1],
    [
      "a refused request beside another problem",
      { services: [refused], endpointSlices: [unreadyEndpoints("web", "node1")], l2Statuses: [] },
      2,
    ],
    ["a misspelled annotation", { services: [service("web", "10.0.0.1", misspelled)] }, 1],
    [
      "a conflict while a node announces the VIP",
      {
        speakerStatuses: [
          speakerStatus("node1", { addressConflicts: [{ address: "10.0.0.1", mac: "02:aa" }] }),
        ],
      },
      1,
    ],
    [
      "a closed port",
      { speakerStatuses: [speakerStatus("node1", { unreachableNodes: ["node2"] })] },
      1,
    ],
    ["another class", { services: [service("web", undefined, { loadBalancerClass: "x" })] }, 1],
    [
      "an external IP",
      { services: [service("web", undefined, { type: "ClusterIP", externalIPs: ["10.0.0.7"] })] },
      1,
    ],
  ])("says all that doctor says about %s", async (_, changes, count) => {
    const { out } = await herald("doctor -o json", changes);
    const { findings } = JSON.parse(out) as { findings: Problem[] };
    expect(findings).toHaveLength(count);
    const explained = await explain(changes);
    for (const { message, nextStep, command = "" } of findings) {
      for (const text of [message, nextStep, command]) expect(explained).toContain(text);
    }
  });

  test("says which pods of a node that is down wait for Kubernetes", async () => {
    const speakerStatuses = [reportsDown("node1", "node2"), reportsDown("node3", "node2")];
    expect(await explain({ speakerStatuses })).toMatch(/Pods: .* StatefulSet.* until Kubernetes/);
    expect(await explain({})).not.toContain("StatefulSet");
  });

  test("shows a pin, also that of a Service with the same address", async () => {
    const pinned = (name: string, node: string): Service =>
      service(name, "10.0.0.1", { annotations: { "metallb.io/preferred-node": node } });
    expect(await explain({ services: [pinned("web", "node1")] })).toContain(
      "Pinned: To node1. To unpin it, run: " +
        "kubectl annotate service web --namespace default metallb.io/preferred-node- ",
    );
    const endpointSlices = [endpoints("web", "node1"), endpoints("mail", "node1")];
    expect(await explain({ services: [web, pinned("mail", "node1")], endpointSlices })).toMatch(
      /Pinned: To node1 by default\/mail, .* annotate service mail /,
    );
    expect(await explain({ services: [pinned("web", "no node")] })).not.toContain("Pinned");
  });

  test.each([
    ["default/shop", "2999-01-01T00:00:00Z", true],
    ["default/shop", "2001-01-01T00:00:00Z", false],
    // This Service is back with another IP, which has ended the record.
    ["default/web", "2999-01-01T00:00:00Z", false],
  ])("says that a free IP is remembered for %s until %s: %s", async (key, until, isNamed) => {
    const rememberedAddresses = [{ service: key, addresses: ["10.0.0.77"], until }];
    const spec = { addresses: ["10.0.0.0/24"] };
    const pools = [{ ...resource("pool", spec), status: { rememberedAddresses } }];
    const { out } = await herald("explain 10.0.0.77", { pools });
    expect(out).toContain("10.0.0.77 is free");
    expect(out.includes(`Service ${key} had it`)).toBe(isNamed);
  });

  test("checks kube-proxy too", async () => {
    const client = new FakeKubeClient();
    client.put(configMaps, {
      metadata: { namespace: "kube-system", name: "kube-proxy" },
      data: { "config.conf": "mode: ipvs\n" },
    });
    expect(await explain({}, client)).toContain("KubeProxyWithoutStrictArp");
  });

  test("leaves out other Services, other pools, and routers that it doesn't use", async () => {
    const changes = {
      services: [web, service("other", "10.0.1.1", misspelled)],
      pools: [
        resource("pool", { addresses: ["10.0.0.0/24"] }),
        resource("unannounced", { addresses: ["10.0.1.0/24"] }),
      ],
      bgpSessions: [session("node1", "Active")],
    };
    expect((await herald("doctor", changes)).out).toMatch(/ERROR[^]*WARNING/);
    expect(await explain(changes)).not.toMatch(/ERROR|WARNING/);
  });

  test.each([
    ["AddressInUse", []],
    ["AddressNotInPool", ["ConfigurationError"]],
    ["NoFreeAddress", ["ConfigurationError", "PoolFull"]],
  ])("shows only the pools' problems that can cause %s", async (reason, expected) => {
    const pools = [
      resource("pool", { addresses: ["10.0.0.1/32"] }, { assignedIPv4: 1, availableIPv4: 0 }),
      resource("unannounced", { addresses: ["10.0.1.0/24"] }),
      resource("invalid", { addresses: ["x"] }),
    ];
    const services = [pendingService("web", reason)];
    const explained = await explain({ services, pools, l2Statuses: [] });
    expect(explained.match(/(?<=IPAddressPool \S+: )\w+/g) ?? []).toEqual(expected);
  });
});

describe("a Service without a selector, such as that of a Cilium Gateway", () => {
  test("needs an EndpointSlice", async () => {
    const explained = await explain({
      services: [service("web", "10.0.0.1", { selector: {} })],
      endpointSlices: [],
      l2Statuses: [],
    });
    expect(explained).toMatch(/no EndpointSlice .* kubectl get endpointslices/);
    expect(explained).not.toContain("scaled");
  });

  test("needs the policy Cluster if its endpoint is on no node", async () => {
    const explained = await explain({
      services: [service("web", "10.0.0.1", { selector: {}, externalTrafficPolicy: "Local" })],
      endpointSlices: [{ ...endpoints("web"), endpoints: [{ addresses: ["192.192.192.192"] }] }],
      l2Statuses: [],
    });
    expect(explained).toContain("Set externalTrafficPolicy to Cluster");
    expect(explained).not.toContain("Run a pod of the Service");
  });
});

describe("an IP without a Service", () => {
  const changes = {
    pools: [resource("pool", { addresses: ["10.0.0.0/24", "fd00::/64"], avoidBuggyIPs: true })],
    nodes: [
      {
        ...nodeNamed("node1"),
        status: { addresses: [{ type: "InternalIP", address: "10.0.0.8" }] },
      },
    ],
    services: [
      service("six", "fd00::a"),
      service("db", undefined, { type: "ClusterIP", externalIPs: ["10.0.0.7"] }),
      service("new", undefined, {
        loadBalancerIP: "10.9.0.1",
        clusterIP: "10.96.0.1",
        clusterIPs: ["10.96.0.1"],
        ipFamilies: ["IPv4"],
      }),
    ],
  };

  test.each([
    ["10.0.0.2", "free", '10.0.0.2 is free in pool "pool".'],
    ["FD00:0::B", "free", 'fd00::b is free in pool "pool".'],
    ["10.0.0.255", "unavailable", "avoidBuggyIPs excludes it"],
    ["10.0.0.7", "unavailable", "Service default/db has it in spec.externalIPs."],
    ["10.0.0.8", "unavailable", "It's an address of node1."],
    ["10.9.0.2", "notInPool", "10.9.0.2 isn't in any pool"],
    ["10.9.0.1", "notInPool", "Service default/new requests it."],
  ])("%s is %s", async (ip, state, text) => {
    const { code, out } = await herald(`explain ${ip}`, changes);
    expect([code, out]).toEqual([1, expect.stringContaining(text)]);
    const json = await herald(`explain ${ip} -o json`, changes);
    expect(JSON.parse(json.out)).toMatchObject({ state });
  });

  test("isn't mistaken for one that is only spelled differently", async () => {
    expect((await herald("explain FD00:0::A", changes)).out).toMatch(/^default\/six /);
  });
});

describe("the BGP routes of a Service", () => {
  const peer = (name: string, peerASN: number, peerAddress: string): Snapshot["pools"][number] =>
    resource(name, { myASN: 64500, peerASN, peerAddress });
  const bgp = {
    l2Advertisements: [],
    l2Statuses: [],
    bgpPeers: [peer("core", 64500, "10.0.0.253"), peer("isp", 64501, "10.0.0.254")],
    bgpAdvertisements: [
      resource("all", { aggregationLength: 24, localPref: 150, communities: ["65000:1"] }),
    ],
    bgpStatuses: [bgpStatus("web", "node1", "core", "isp")],
  };

  test("have the attributes that each peer gets", async () => {
    expect(await explain(bgp)).toContain(
      "node1 10.0.0.0/24 core 65000:1 150 node1 10.0.0.0/24 isp 65000:1 not sent with eBGP",
    );
  });

  test("include a host route only if the speaker adds one, and mark a backup", async () => {
    const annotations = { "metallb.io/allow-shared-ip": "key" };
    const local = (name: string): Service =>
      service(name, "10.0.0.1", { externalTrafficPolicy: "Local", annotations });
    const routesWith = async (...services: Service[]): Promise<unknown> => {
      const endpointSlices = [endpoints("web", "node1", "node2"), endpoints("git", "node2")];
      const bgpStatuses = [bgpStatus("web", "node1", "core")];
      const changes = { ...bgp, services, endpointSlices, bgpStatuses };
      const { out } = await herald("explain web -o json", changes);
      return (JSON.parse(out) as { routes: unknown }).routes;
    };
    const aggregate = { prefix: "10.0.0.0/24", localPref: 150, isBackup: false };
    expect(await routesWith(local("web"))).toMatchObject([aggregate]);
    expect(await routesWith(local("web"), local("git"))).toMatchObject([
      { node: "node1", prefix: "10.0.0.1/32", peers: ["core"], localPref: 4, isBackup: true },
      aggregate,
    ]);
  });
});

test("prints the loadBalancerSourceRanges, because other clients can't connect", async () => {
  const loadBalancerSourceRanges = ["10.1.0.0/16", " fd00::/64"];
  const services = [service("web", "10.0.0.1", { loadBalancerSourceRanges })];
  expect((await herald("explain web", { services })).out).toContain(
    "Clients: Only from 10.1.0.0/16, fd00::/64 (loadBalancerSourceRanges)",
  );
  expect((await herald("explain web", {})).out).not.toContain("Clients:");
});
