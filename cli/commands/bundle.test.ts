import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  node,
  pod,
  resource,
  service,
  session,
  snapshotWith,
  OTHER_APP_SECRET,
  otherAppPod,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { KubeObject } from "../../lib/kube/objects.ts";
import { shareableEvents, shareableSnapshot } from "../bundle/shareable-snapshot.ts";
import { herald } from "../command-fake.ts";
import { explainCluster } from "../diagnosis/summary/report-fake.ts";

const SECRET = "hunter2-do-not-share";

/**
 * The object with a secret in every place of its metadata that a user or a tool can fill with any
 * text.
 */
function withSecrets<T extends KubeObject>(object: T): T {
  const annotations = {
    ...object.metadata.annotations,
    "kubectl.kubernetes.io/last-applied-configuration": JSON.stringify({
      spec: { password: SECRET },
    }),
    "example.com/token": SECRET,
  };
  return {
    ...object,
    metadata: {
      ...object.metadata,
      annotations,
      managedFields: [{ manager: SECRET }],
      finalizers: [SECRET],
    },
  };
}

/** A cluster with a secret everywhere. */
function cluster(): Snapshot {
  const container = { env: [{ name: "TOKEN", value: SECRET }], command: ["run", SECRET] };
  const speaker = pod("speaker", "node1");
  const pods = [
    pod("controller", "node1"),
    pod("speaker", "node2"),
    otherAppPod("node1"),
    {
      ...speaker,
      spec: {
        ...speaker.spec,
        containers: [
          { ...speaker.spec?.containers?.[0], name: "speaker", ...container },
          { name: "sidecar", args: [`--password=${SECRET}`] },
        ],
        volumes: [{ name: SECRET }],
      },
      status: {
        ...speaker.status,
        containerStatuses: [
          {
            name: "speaker",
            restartCount: 1,
            lastState: { terminated: { exitCode: 1, reason: "Error", message: SECRET } },
          },
        ],
      },
    },
    {
      metadata: { namespace: "metallb-system", name: "other" },
      spec: { containers: [{ name: "speaker", args: [SECRET] }] },
    },
  ];
  const lists = snapshotWith({
    services: [
      service("web", "10.0.0.1", { annotations: { "metallb.io/allow-shared-ip": SECRET } }),
      service("internal", undefined, { type: "ClusterIP", labels: { note: SECRET } }),
    ],
    endpointSlices: [endpoints("web", "node1"), endpoints(SECRET, "node1")],
    nodes: [
      { ...node("node1"), spec: { providerID: SECRET } } as ReturnType<typeof node>,
      node("node2", { "node.kubernetes.io/exclude-from-external-load-balancers": "" }),
    ],
    bgpPeers: [
      resource("router", { myASN: 1, peerASN: 2, peerAddress: "10.0.0.254", password: SECRET }),
      resource("second", {
        myASN: 1,
        peerASN: 2,
        peerAddress: "10.0.0.253",
        passwordSecret: { name: "router-password" },
      }),
    ],
    bgpAdvertisements: [resource("all", {})],
    bgpStatuses: [bgpStatus("web", "node1", "router")],
    bgpSessions: [session("node1", "Established")],
    configurationStates: [resource("controller", {}, { result: "Valid" })],
    pods,
  });
  const all = Object.entries(lists).map(([name, value]) => [
    name,
    Array.isArray(value) ? (value as KubeObject[]).map(withSecrets) : value,
  ]);
  // The cast is safe, because the lists are the same, and their objects only have more metadata.
  return Object.fromEntries(all) as unknown as Snapshot;
}

describe("kubectl herald bundle", () => {
  test("contains no secret, but everything that the report depends on", () => {
    const snapshot = cluster();
    const shared = shareableSnapshot(snapshot);
    expect(JSON.stringify(snapshot).split(SECRET).length).toBeGreaterThan(50);
    expect(JSON.stringify(shared)).not.toContain(SECRET);
    const report = explainCluster(snapshot);
    // The archive doesn't even name the Services without a VIP.
    const singleNodeServices = report.singleNodeServices.filter(({ hasVip }) => hasVip);
    expect(explainCluster(shared)).toEqual({ ...report, singleNodeServices });
    expect(shared.bgpPeers.map(({ spec }) => spec)).toMatchObject([
      { password: "(removed)" },
      { passwordSecret: { name: "router-password" } },
    ]);
  });

  test("contains the events of load balancers, but not those of other Services", () => {
    const events = ["web", "internal"].map((name) => ({
      metadata: { namespace: "default", name },
      involvedObject: { kind: "Service", namespace: "default", name },
      type: "Normal" as const,
      reason: "Any",
      message: "",
    }));
    expect(shareableEvents(events, shareableSnapshot(cluster()))).toEqual(events.slice(0, 1));
  });

  test.each([
    ["Pod", "speaker-node1", true],
    ["Pod", "metallb-herald-speaker-gone1", true],
    ["DaemonSet", "herald-speaker", true],
    ["Pod", "ingress-nginx-controller-node1", false],
    ["Pod", "herald-ingress-nginx-controller-5d8f-abcde", false],
    ["ReplicaSet", "ingress-nginx-controller-5d8f", false],
  ])("contains the events about the %s %s in Herald's namespace: %s", (kind, name, isShared) => {
    const event = {
      metadata: { namespace: "metallb-system", name },
      involvedObject: { kind, namespace: "metallb-system", name },
      type: "Warning" as const,
      reason: "Any",
      message: "",
    };
    expect(shareableEvents([event], shareableSnapshot(cluster()))).toEqual(isShared ? [event] : []);
  });

  test("writes an archive with objects, logs, and versions, and lists its contents", async () => {
    const archives = new Map<string, ReadonlyMap<string, string>>();
    const kubectl = (args: readonly string[]): string => {
      if (args[0] === "version") return '{"serverVersion":{"gitVersion":"v1.35.0"}}';
      if (args.includes("speaker-node2")) throw new Error("the node is gone");
      return `log of ${args[3]}${args.includes("--previous") ? " before its restart" : ""}\n`;
    };
    const { code, out } = await herald("bundle", cluster(), { archives, kubectl });
    expect(code).toBe(0);
    const [[file, files = new Map<string, string>()] = []] = archives;
    expect(file).toBe("herald-bundle-20260101T000000Z.tar.gz");
    expect(out).toContain(`Wrote ${file}. It contains no passwords`);
    const text = (path: string): string | undefined =>
      files.get(`herald-bundle-20260101T000000Z/${path}`);
    expect(text("logs/controller-node1.log")).toBe("log of controller-node1\n");
    expect(text("logs/speaker-node1.previous.log")).toBe(
      "log of speaker-node1 before its restart\n",
    );
    expect(text("logs/speaker-node2.log")).toBeUndefined();
    expect(text("unread.json")).toContain("the node is gone");
    expect(out).toMatch(/^MISSING +REASON\nlogs\/speaker-node2\.log +the node is gone\n$/m);
    expect(text("versions.json")).toContain("v1.35.0");
    expect(text("status.txt")).toMatch(/1 of 1 Service is reachable/);
    for (const [path, content] of files) {
      expect(content).not.toContain(SECRET);
      expect(content).not.toContain(OTHER_APP_SECRET);
      expect(path + content).not.toContain("ingress-nginx");
      expect(out).toContain(path.split("/").slice(1).join("/"));
    }
  });
});
