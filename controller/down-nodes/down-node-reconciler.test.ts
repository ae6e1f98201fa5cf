import { Registry } from "prom-client";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { reportsDown, service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { FakeKubeClient } from "../../lib/kube/client-fake.ts";
import {
  endpointSlices,
  nodes,
  pods,
  SERVICE_NAME_LABEL,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { RequestLimiter } from "../../lib/kube/request-limiter.ts";
import { FakeClock, settle } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { seededRandom } from "../../lib/runtime/random.ts";
import { DownNodeReconciler } from "./down-node-reconciler.ts";

const NAMESPACE = "metallb-system";

/** The nodes a, b, and c, each with a speaker. A node's address is its name. */
class Cluster {
  readonly client = new FakeKubeClient();
  readonly clock = new FakeClock();
  /** The nodes that don't answer the controller. */
  readonly silent = new Set<string>();
  /** Each request for a pod, as "verify NAME" or "mark NAME". */
  readonly requests: string[] = [];
  readonly warnings: unknown[] = [];

  constructor() {
    for (const name of ["a", "b", "c"]) {
      const addresses = [{ type: "InternalIP", address: name }];
      this.client.put(nodes, { metadata: { name }, status: { addresses } });
      this.client.put(pods, {
        metadata: {
          namespace: NAMESPACE,
          name,
          labels: { "app.kubernetes.io/component": "speaker" },
        },
        spec: { nodeName: name, containers: [] },
        status: { phase: "Running" },
      });
    }
    // Requests wait for each other, as in the real client.
    const limiter = new RequestLimiter(16);
    vi.spyOn(this.client, "patch").mockImplementation((_type, metadata, _patch, options) =>
      limiter.run(async () => {
        this.requests.push(`${options?.dryRun === true ? "verify" : "mark"} ${metadata.name}`);
        return { metadata };
      }),
    );
  }

  /** A Service with these pods on node a, and one more on node c. */
  addService(namespace: string, podNames: readonly string[]): void {
    const metadata = { namespace, name: "web" };
    this.client.put(services, { ...service("web", "10.0.0.1"), metadata });
    this.client.put(endpointSlices, {
      metadata: { ...metadata, labels: { [SERVICE_NAME_LABEL]: "web" } },
      addressType: "IPv4",
      endpoints: [...podNames, "survivor"].map((name) => ({
        addresses: [],
        nodeName: name === "survivor" ? "c" : "a",
        targetRef: { kind: "Pod", name, uid: name },
      })),
    });
  }

  async start(): Promise<void> {
    const reconciler = new DownNodeReconciler({
      client: this.client,
      urgentClient: this.client,
      clock: this.clock,
      random: seededRandom(1),
      log: { ...silentLogger, warn: (_, fields) => void this.warnings.push(fields?.["msg"]) },
      recorder: { event() {} },
      registry: new Registry(),
      tcpProbe: ({ host }, _, onAnswer) => (this.silent.has(host) ? undefined : onAnswer()),
      namespace: NAMESPACE,
      podName: "",
      lbClass: "",
      marksPods: "true",
    });
    onTestFinished(() => reconciler.stop());
    await reconciler.start();
  }

  /** Writes the SpeakerStatuses of these nodes, and lets five seconds pass. */
  async report(deadByReporter: Record<string, readonly string[]>): Promise<void> {
    for (const [name, dead] of Object.entries(deadByReporter)) {
      const metadata = { namespace: NAMESPACE, name };
      this.client.put(speakerStatuses, { ...reportsDown(name, ...dead), metadata });
    }
    await settle();
    await this.clock.advance(5_000);
  }

  get marks(): string[] {
    return this.requests.filter((request) => request.startsWith("mark"));
  }
}

describe("the pods of a dead node", () => {
  it("are marked when most nodes are alive again", async () => {
    const cluster = new Cluster();
    cluster.addService("default", ["web"]);
    await cluster.start();
    cluster.silent.add("a").add("b");
    await cluster.report({ c: ["a", "b"] });
    expect(cluster.marks).toEqual([]);
    const lists = cluster.client.calls.filter(({ plural }) => plural === endpointSlices.plural);
    expect(lists).toEqual([]);

    cluster.silent.delete("b");
    await cluster.report({ b: ["a"], c: ["a"] });
    await cluster.clock.advance(30_000);
    expect(cluster.marks).toEqual(["mark web"]);
  });

  it("are marked when it stops answering the controller, too", async () => {
    const cluster = new Cluster();
    cluster.addService("default", ["web"]);
    await cluster.start();
    await cluster.report({ b: ["a"], c: ["a"] });
    expect(cluster.marks).toEqual([]);

    cluster.silent.add("a");
    await cluster.clock.advance(30_000);
    expect(cluster.marks).toEqual(["mark web"]);
    expect(cluster.warnings).toEqual([expect.stringContaining("it answers the controller")]);
  });

  it("don't wait for the many pods of another namespace", async () => {
    const cluster = new Cluster();
    cluster.addService(
      "tenant",
      Array.from({ length: 500 }, (_, index) => `forged${index}`),
    );
    cluster.addService("default", ["web"]);
    await cluster.start();
    cluster.silent.add("a");
    await cluster.report({ b: ["a"], c: ["a"] });
    expect(cluster.marks).toHaveLength(501);
    expect(cluster.requests.indexOf("mark web")).toBeLessThan(50);
  });
});
