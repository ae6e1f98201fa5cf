import { load } from "js-yaml";
import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  node,
  pod,
  resource,
  service,
  snapshotWith,
  speakerStatus,
  unreadyEndpoints,
} from "../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../lib/diagnosis/cluster/snapshot.ts";
import { KubeError } from "../lib/kube/client.ts";
import { FakeKubeClient } from "../lib/kube/fake/client-fake.ts";
import {
  admissionPolicies,
  admissionPolicyBindings,
  configMaps,
  daemonSets,
  deployments,
  endpointSlices,
  ipAddressPools,
  serviceL2Statuses,
  validatingWebhookConfigurations,
} from "../lib/kube/objects.ts";
import { herald } from "./command-fake.ts";

/** The Service default/web has a pod, but it isn't ready. */
const UNREADY = { endpointSlices: [unreadyEndpoints("web", "node1")], l2Statuses: [] };

describe("kubectl herald status", () => {
  test("says that there are no problems", async () => {
    const { code, out, err } = await herald("status");
    expect([code, err]).toEqual([0, ""]);
    expect(out).toMatch(
      /^No problems found. 1 of 1 Service is reachable, and 3 of 3 nodes have a ready speaker.\n/,
    );
    expect(out).toMatch(/POOL +USED +FREE +ADDRESSES\npool +1 +255 +10.0.0.0\/24\n/);
  });

  test("shows problems first, and ends with 1", async () => {
    const { code, out } = await herald("status", {
      ...UNREADY,
      services: [service("web", "10.0.0.1", { selector: { app: "web", tier: "front" } })],
    });
    expect(code).toBe(1);
    expect(out).toMatch(
      new RegExp(
        "^1 error found\\. [^\n" +
          "]*\n\n" +
          "ERROR {2}Service default/web: NoReadyEndpoint\n {2}None of the Service's pods is ready",
      ),
    );
    expect(out).toContain(
      "\n    kubectl get pods --namespace default --selector app=web,tier=front\n",
    );
  });

  test("mentions a Service that is scaled to zero, and ends with 0", async () => {
    const { code, out } = await herald("status", { endpointSlices: [], l2Statuses: [] });
    expect(code).toBe(0);
    expect(out).toMatch(
      new RegExp(
        "^1 warning found\\. 1 of 1 Service is unreachable.*\n\n" +
          "WARNING {2}Service default/web: NoPods\n",
      ),
    );
  });

  test("gives the pods of a new Service some time", async () => {
    const young = service("web", "10.0.0.1");
    young.metadata.creationTimestamp = "2026-01-01T00:00:00Z";
    expect((await herald("status", { ...UNREADY, services: [young] })).out).toMatch(
      /^No problems found\. 1 of 1 Service is starting, and 3 of 3/,
    );
    expect((await herald("doctor", { ...UNREADY, services: [young] })).out).toContain(
      "NOT TESTED  default/web, because no pod is ready yet.",
    );
  });

  test("writes the same data as JSON and YAML", async () => {
    const json: unknown = JSON.parse((await herald("status -o json")).out);
    expect(json).toMatchObject({
      healthy: true,
      services: [{ service: "default/web", state: "reachable" }],
    });
    expect(load((await herald("status --output yaml")).out)).toEqual(json);
  });

  test.each([
    [0, "Unreachable", /^Can't reach the API server/],
    [403, "Forbidden", /^You lack an RBAC permission/],
    [404, "NotFound", /^Herald isn't installed in this cluster/],
  ])("ends with 2 when the cluster can't be read (%i)", async (code, reason, message) => {
    const client = new FakeKubeClient();
    const times = code === 403 ? Infinity : 1;
    client.failNext({ times, error: new KubeError({ code, reason, message: "x" }) });
    const result = await herald("status", {}, { client });
    expect(result.code).toBe(2);
    expect(result.err).toMatch(message);
  });

  test("works with the CRDs of MetalLB, which lack the BGP sessions", async () => {
    const client = new FakeKubeClient();
    client.failNext({
      plural: "bgpsessionstates",
      error: new KubeError({ code: 404, reason: "NotFound", message: "x" }),
    });
    expect((await herald("status", {}, { client })).code).toBe(0);
  });

  test("waits until there are no problems", async () => {
    const meanwhile = (client: FakeKubeClient): void => {
      client.put(endpointSlices, endpoints("web", "node1"));
      client.put(serviceL2Statuses, l2Status("web", "node1"));
    };
    expect(await herald("status --wait", UNREADY, { meanwhile })).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^No problems found\./),
    });
  });

  test("doesn't wait for tests that MetalLB's definitions have no field for", async () => {
    const l2Statuses = [
      resource("l2-web", {}, { node: "node1", serviceNamespace: "default", serviceName: "web" }),
    ];
    expect(await herald("status --wait", { l2Statuses })).toMatchObject({ code: 0 });
  });

  test("names a namespace without Herald", async () => {
    expect(await herald("status --herald-namespace a=b")).toMatchObject({
      code: 2,
      err: expect.stringContaining('No namespace can have the name "a=b"'),
    });
    expect(await herald("status --herald-namespace typo")).toMatchObject({
      code: 2,
      err: expect.stringContaining("Herald has no pods in the namespace typo."),
    });
  });

  test("asks which Herald is meant", async () => {
    const other = resource("controller", {});
    other.metadata.namespace = "other";
    const result = await herald("status", {
      configurationStates: [resource("controller", {}), other],
    });
    expect(result).toMatchObject({
      code: 2,
      err: expect.stringContaining("Herald runs in several namespaces: metallb-system, other"),
    });
  });
});

describe("kubectl herald doctor", () => {
  test("finds nothing in a healthy cluster, and says what it checked", async () => {
    expect(await herald("doctor")).toEqual({
      code: 0,
      err: "",
      out:
        "No problems found. 1 of 1 Service is reachable, and 3 of 3 nodes have a ready speaker.\n" +
        "\nChecked 1 Service, 1 pool, 3 nodes, Herald's configuration and pods, " +
        "MetalLB's controller, admission webhooks, k3s's ServiceLB, " +
        "resources in other namespaces, and the networks of pods and cluster IPs.\n" +
        "Herald tests only TCP ports, and only from another node, " +
        "not from your clients' networks. A result can be minutes old. " +
        "To test now, run 'kubectl herald test'.\n",
    });
  });

  test("says that it didn't test a Service with only BGP routes, and what to check", async () => {
    const overBgp = { l2Statuses: [], bgpStatuses: [bgpStatus("web", "node1", "router")] };
    const { code, out } = await herald("doctor", overBgp);
    expect(code).toBe(0);
    expect(out).toMatch(
      /^No problems found\. 1 of 1 Service is not tested.*\n\nNOT TESTED .*web, because BGP /,
    );
    expect(out).not.toContain("FRR");
    expect((await herald("explain web", overBgp)).out).toMatch(/^Check: [^]*FRR\s+discards/m);
  });

  test("says that it didn't test the UDP port of a Service that it calls reachable", async () => {
    const ports = [{ port: 80 }, { port: 53, protocol: "UDP" as const }];
    const { out } = await herald("doctor", { services: [service("web", "10.0.0.1", { ports })] });
    expect(out).toMatch(/1 of 1 Service is reachable.*tests only TCP ports/s);
  });

  describe("with a Service that has the ports 80 and 443", () => {
    function withSilent(silent: number[], policy: "Cluster" | "Local"): Partial<Snapshot> {
      const tested = l2Status("web", "node1", "FirstInRank", "Silence");
      Object(tested.status).test.ports = silent;
      const spec = { ports: [{ port: 80 }, { port: 443 }], externalTrafficPolicy: policy };
      return { services: [service("web", "10.0.0.1", spec)], l2Statuses: [tested] };
    }

    test.each([
      ["the policy Cluster", withSilent([443], "Cluster")],
      ["the policy Local", withSilent([443], "Local")],
      [
        "a BGP route",
        { ...withSilent([443], "Cluster"), bgpStatuses: [bgpStatus("web", "node1", "router")] },
      ],
    ])("warns if only one of them drops packets, with %s", async (_, changes) => {
      const { code, out } = await herald("doctor", changes);
      expect(code).toBe(0);
      expect(out.replaceAll(/\s+/g, " ")).toMatch(
        /^WARNING Service default\/web: .* node2 got no answer from TCP port 443\./,
      );
    });

    test("warns if both do, even with the policy Local", async () => {
      const { code, out } = await herald("doctor", withSilent([80, 443], "Local"));
      expect(code).toBe(0);
      expect(out).toMatch(/^WARNING +Service default\/web: ConnectionTimeout\n.*1 warning found/s);
    });
  });

  test("names Services with pods on only one node as advice, and so does simulate", async () => {
    const endpointSlices = [endpoints("web", "node1"), endpoints("app", "node2")];
    const doctor = await herald("doctor", { endpointSlices });
    expect(doctor.code).toBe(0);
    expect(doctor.out).toMatch(
      /^No problems.*ADVICE +2 Services.*node1: default\/web\s+node2: default\/app.*replicas/s,
    );
    const drain = await herald("simulate drain node2", { endpointSlices });
    expect(drain.code).toBe(0);
    expect(drain.out).toMatch(
      /ADVICE +1 Service has pods on only one node\s+node2: default\/app\n/,
    );
  });

  test("doesn't count a pod without the port of a Local Service as a second one", async () => {
    const ports = [{ name: "http", port: 80, targetPort: "http" }];
    const worker = endpoints("web", "node2");
    const { out } = await herald("doctor", {
      services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local", ports })],
      endpointSlices: [
        { ...endpoints("web", "node1"), ports },
        { ...worker, metadata: { ...worker.metadata, name: "worker" }, ports: [] },
      ],
    });
    expect(out).toMatch(/has pods on only one node\s+node1: default\/web\n/);
  });

  test("advises to move a controller if all are on one node, and another one is free", async () => {
    const speakers = ["node1", "node2", "node3"].map((name) => pod("speaker", name));
    const second = pod("controller", "node2");
    const spread = [...speakers, pod("controller", "node1"), second];
    const pods = [...spread.slice(0, -1), { ...second, spec: { nodeName: "node1" } }];
    expect(await herald("doctor", { pods })).toMatchObject({
      code: 0,
      out: expect.stringMatching(
        /\nADVICE .* on node1\n.*kubectl delete pod controller-node1 --namespace metallb-system\n/s,
      ),
    });
    const cordoned = { ...node("node2"), spec: { unschedulable: true } };
    const nodes = [node("node1"), cordoned, node("node3", {}, { Ready: "False" })];
    expect((await herald("doctor", { pods, nodes })).out).not.toContain("kubectl delete pod");
    expect((await herald("doctor", { pods: spread })).out).not.toContain("ADVICE");
  });

  test("points to the speakers' DaemonSet only if there is one", async () => {
    const cluster = { pods: [pod("controller", "node1")], services: [], l2Statuses: [] };
    const { code, out } = await herald("doctor", cluster);
    expect([code, out]).toEqual([0, expect.stringMatching(/^WARNING .*NoSpeaker\n.*installed/)]);
    expect(out).not.toMatch(/daemonset/i);

    const client = new FakeKubeClient();
    client.put(daemonSets, { metadata: pod("speaker", "node1").metadata });
    expect((await herald("doctor", cluster, { client })).out).toMatch(
      /^ERROR .*NoSpeaker\n.*kubectl describe daemonsets/s,
    );
  });

  test.each([
    ["k3s", "web", /^ERROR .*: ServiceLBRuns\n.* also handles default\/web\..*k3s\/config.yaml/s],
    ["rke2", "web", /^ERROR .*: ServiceLBRuns\n.*enable-servicelb/s],
    ["k3s", "not-heralds", /^WARNING .*: ServiceLBRuns\n.*loadBalancerClass/s],
    ["another", "web", /^No problems found/],
  ])("looks for the ServiceLB of %s, which handles the Service %s", async (maker, name, says) => {
    const client = new FakeKubeClient();
    const labels = {
      [`svccontroller.${maker}.cattle.io/svcnamespace`]: "default",
      [`svccontroller.${maker}.cattle.io/svcname`]: name,
    };
    client.put(daemonSets, { metadata: { namespace: "kube-system", name: "svclb-1", labels } });
    expect((await herald("doctor", {}, { client })).out).toMatch(says);
  });

  test.each([
    ["=true", true, "Deny", /^No problems found.*the controller's admission policy/s],
    ["=true", true, "Audit", /SlowRecovery\n.*has no binding/],
    ["=true", true, undefined, /SlowRecovery\n.*has no binding/],
    ["", false, "Deny", /SlowRecovery\n.*ValidatingAdmissionPolicy is missing/],
    ["=false", false, undefined, /^No problems found/],
  ])("with marks%s, a policy (%s), and the action %s", async (value, hasPolicy, action, says) => {
    const client = new FakeKubeClient();
    const metadata = { name: "metallb-system-herald-controller-pod-status" };
    const spec = { policyName: metadata.name, validationActions: [action] };
    if (hasPolicy) client.put(admissionPolicies, { metadata });
    if (action !== undefined) client.put(admissionPolicyBindings, { metadata, spec });
    const containers = [{ name: "controller", args: [`--mark-down-node-pods${value}`] }];
    const pods = [...snapshotWith().pods, { ...pod("controller", "node2"), spec: { containers } }];
    expect((await herald("doctor", { pods }, { client })).out).toMatch(says);
  });

  test.each([
    ["bgppeersvalidationwebhook.metallb.io", "metallb-webhook-service", "controller", true],
    ["bgppeervalidationwebhook.metallb.io", "webhook-service", "controller", true],
    ["bgppeervalidationwebhook.metallb.io", "metallb-webhook-service", "", true],
    ["bgppeervalidationwebhook.metallb.io", "metallb-webhook-service", "controller", false],
    ["webhook.cert-manager.io", "cert-manager", "", false],
  ])("checks the webhook %s of %s with the label %j", async (name, service, label, isNamed) => {
    const client = new FakeKubeClient();
    client.put(validatingWebhookConfigurations, {
      metadata: { name: "webhooks", labels: { "app.kubernetes.io/component": label } },
      webhooks: [
        { name, clientConfig: { service: { namespace: "metallb-system", name: service } } },
      ],
    });
    expect((await herald("doctor", {}, { client })).out).toContain(
      isNamed ? name : "No problems found",
    );
  });

  test("names the node whose port is closed, and not the first one that notices", async () => {
    const speakerStatuses = [
      speakerStatus("node1", { unreachableNodes: ["node3"] }),
      speakerStatus("node2", { unreachableNodes: ["node3"] }),
      speakerStatus("node3", { unreachableNodes: ["node1", "node2"] }),
    ];
    const { out } = await herald("doctor", { speakerStatuses });
    expect(out).toMatch(/^WARNING +Node node3: SpeakersUnreachable\n.*1 warning found/s);
  });

  test("warns if the CRD of SpeakerStatus is missing", async () => {
    const client = new FakeKubeClient();
    const error = new KubeError({ code: 404, reason: "NotFound", message: "no such resource" });
    client.failNext({ plural: "speakerstatuses", times: Infinity, error });
    expect(await herald("doctor", {}, { client })).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^WARNING .*CRDMissing.*crds\.enabled/s),
    });
  });

  test("finds Herald although its controller has never started", async () => {
    const client = new FakeKubeClient();
    client.put(deployments, {
      metadata: {
        namespace: "metallb-system",
        name: "herald-controller",
        labels: { "app.kubernetes.io/component": "controller", "app.kubernetes.io/name": "herald" },
      },
    });
    expect(await herald("doctor", { configurationStates: [], pods: [] }, { client })).toMatchObject(
      { code: 1, out: expect.stringContaining("NoController") },
    );
  });

  test("doesn't claim to have checked a kube-proxy that has no ConfigMap", async () => {
    const { out } = await herald("doctor");
    expect(out).toContain("Checked ");
    expect(out).not.toContain("kube-proxy");
  });

  test("says what the user may not read", async () => {
    const client = new FakeKubeClient();
    client.get = () =>
      Promise.reject(new KubeError({ code: 403, reason: "Forbidden", message: "no" }));
    expect(await herald("doctor", {}, { client })).toMatchObject({
      code: 0,
      out: expect.stringMatching(
        / Not checked, because you lack the RBAC permission: the configuration of kube-proxy\.\n/,
      ),
    });
  });

  test("also finds faults outside of Herald's namespace", async () => {
    const client = new FakeKubeClient();
    client.put(configMaps, {
      metadata: { namespace: "kube-system", name: "kube-proxy" },
      data: { "config.conf": "ipvs:\n  strictARP: false\nmode: ipvs\n" },
    });
    client.put(ipAddressPools, {
      ...resource("lost", { addresses: ["10.5.0.0/24"] }),
      metadata: { namespace: "default", name: "lost" },
    });
    const { code, out } = await herald("doctor -o json", UNREADY, { client });
    expect(code).toBe(1);
    expect(out).toContain("the configuration of kube-proxy");
    expect(
      (JSON.parse(out) as { findings: { reason: string }[] }).findings.map(({ reason }) => reason),
    ).toEqual(["NoReadyEndpoint", "KubeProxyWithoutStrictArp", "WrongNamespace"]);
  });
});

describe("kubectl herald explain", () => {
  test.each(["web", "default/web", "10.0.0.1"])("finds the Service by %s", async (name) => {
    const { code, out } = await herald(`explain ${name}`);
    expect(code).toBe(0);
    expect(out).toMatch(
      new RegExp(
        "^default/web is reachable\\. node1 announces 10\\.0\\.0\\.1 over layer 2\\. " +
          "node2 connected to TCP port 80 in 32 of 32 attempts\\.\n\n" +
          'Address: 10\\.0\\.0\\.1 from pool "pool"\n' +
          "Leader: {2}node1, MAC address 02:00:00:00:00:01\n",
      ),
    );
    expect(out).toMatch(
      /Backup: {2}node[23] takes over if node1 fails\. Eligible nodes: node2 and node3\./,
    );
  });

  test("shows the former leader through which connections drain", async () => {
    const draining = [{ address: "10.0.0.1", formerLeader: "node3" }];
    const reportedBy = async (reporter: string): Promise<string> =>
      (await herald("explain web", { speakerStatuses: [speakerStatus(reporter, { draining })] }))
        .out;
    expect(await reportedBy("node1")).toMatch(/Drain: {3}Connections .* through node3\./);
    expect(await reportedBy("node2")).not.toContain("Drain:");
  });

  test("says why a Service isn't reachable, and ends with 1", async () => {
    const { code, out } = await herald("explain web", UNREADY);
    expect(code).toBe(1);
    expect(load((await herald("explain web -o yaml", UNREADY)).out)).toMatchObject({
      state: "unreachable",
    });
    expect(out).toMatch(/Reason: {2}NoReadyEndpoint\. .*\nFix: {5}Find out why/);
  });

  test.each([
    ["other -n shop", /^There is no Service shop\/other\./],
    ["10.0.0.1:80", /^10\.0\.0\.1:80 is neither an IP address nor a Service's name\./],
    ["10.0.0.1/32", /is neither an IP address/],
    ["10.0.0.01", /is neither an IP address/],
    ["2001:db8::g", /is neither an IP address/],
    ["internal", /^default\/internal has the type ClusterIP\./],
    [
      "foreign",
      new RegExp(
        "^The Service has no address\\. " +
          'Herald ignores the Service, because it has the loadBalancerClass "x"',
      ),
    ],
    ["elsewhere", /^Another load balancer assigned 10\.9\.0\.1\. Herald ignores the Service, /],
  ])(
    "ends with 2 for a Service that Herald doesn't handle, and says why (%s)",
    async (words, why) => {
      const services = [
        service("internal", undefined, { type: "ClusterIP" }),
        service("foreign", undefined, { loadBalancerClass: "x" }),
        service("elsewhere", "10.9.0.1", { loadBalancerClass: "x" }),
      ];
      expect(await herald(`explain ${words}`, { services })).toMatchObject({
        code: 2,
        err: expect.stringMatching(why),
      });
    },
  );
});

describe("kubectl herald simulate", () => {
  test("shows where the addresses of a node go", async () => {
    const { code, out } = await herald("simulate drain node1");
    expect(code).toBe(0);
    expect(out).toMatch(
      new RegExp(
        "^SERVICE +ADDRESS +FROM +TO +WHAT HAPPENS\n" +
          "default/web +10\\.0\\.0\\.1 +node1 +(node[23]) +\\1 takes over when node1 stops\\.\n" +
          "\nNot checked: firewalls, .* where evicted pods start again\\.\n$",
      ),
    );
  });

  test("ends with 1 when an address becomes unreachable", async () => {
    expect((await herald("simulate drain node1", { nodes: [node("node1")] })).code).toBe(1);
  });
});

test("refuses an unknown command with 2", async () => {
  expect(await herald("frob")).toMatchObject({ code: 2, out: "" });
});

test("kubectl herald help lists each command once", async () => {
  const { out } = await herald("help");
  expect(out.match(/rebalance/g)).toEqual(["rebalance"]);
});
