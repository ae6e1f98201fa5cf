/** Our client on a real API server: the compliance tests, and those that the fake can't run. */
import { readFileSync } from "node:fs";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { load } from "js-yaml";
import { afterAll, beforeAll, describe, expect, onTestFailed, test } from "vitest";
import { LeaderElector } from "../../controller/leader-election/lease.ts";
import { EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { Informer } from "../../lib/kube/informer.ts";
import {
  events,
  leases,
  nodes,
  serviceL2Statuses,
  services,
  type Lease,
  type Service,
} from "../../lib/kube/objects.ts";
import { createKubeClient } from "../../lib/kube/transport/http-client.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { systemRandom } from "../../lib/runtime/random.ts";
import { LeaderStatuses } from "../../speaker/main-thread/status/writers/leader-statuses.ts";
import { StatusObjects } from "../../speaker/main-thread/status/writers/status-objects.ts";
import { PATIENCE_MS } from "../patience.ts";
import { startApiServer, type ApiServer } from "./api-server.ts";
import { findApiServerBinaries } from "./binaries.ts";
import { clientCompliance } from "./client-compliance.ts";

const found = findApiServerBinaries();
const missing = found.kind === "missing";

function connect(server: ApiServer): ReturnType<typeof createKubeClient> {
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromFile(server.kubeconfig);
  return createKubeClient({
    kubeConfig,
    userAgent: "herald-test",
    clock: systemClock,
    requestTimeoutMs: PATIENCE_MS,
    pingIntervalMs: 400,
  });
}

describe.skipIf(missing)(`on a real API server${missing ? ` (${found.reason})` : ""}`, () => {
  clientCompliance("HTTP", async () => {
    const server = await startApiServer();
    const client = connect(server);
    return {
      client,
      tearDown: async () => {
        client.close();
        await server.stop();
      },
    };
  });

  describe("a server that comes and goes", () => {
    let server: ApiServer | undefined;
    let client: ReturnType<typeof createKubeClient> | undefined;
    beforeAll(async () => {
      server = await startApiServer();
      client = connect(server);
    });
    afterAll(async () => {
      client?.close();
      await server?.stop();
    });

    test("a Lease passes from a candidate that stops to the next", async () => {
      if (client === undefined) throw new Error("not set up");
      const options = {
        client,
        clock: systemClock,
        random: systemRandom,
        log: silentLogger,
        namespace: "default",
        name: "elected",
      };
      const told: string[] = [];
      const elector = (identity: string): LeaderElector =>
        new LeaderElector({
          ...options,
          identity,
          onStartedLeading: () => told.push(`${identity} started`),
          onStoppedLeading: (reason) => told.push(`${identity} ${reason}`),
        });
      const first = elector("a");
      const second = elector("b");
      onTestFailed(async () => {
        await Promise.all([first.stop(), second.stop()]);
      });
      first.start();
      await expect.poll(() => told).toEqual(["a started"]);
      second.start();
      await first.stop();
      await expect.poll(() => told).toEqual(["a started", "a released", "b started"]);
      await second.stop();
      expect(
        (await client.get(leases, { namespace: "default", name: "elected" })).spec,
      ).toMatchObject({ holderIdentity: "", leaseDurationSeconds: 1 });
    });

    test("events of a Service and of a Node are taken, and counted on repeat", async () => {
      if (client === undefined) throw new Error("not set up");
      const recorder = new EventRecorder({
        client,
        clock: systemClock,
        random: systemRandom,
        log: silentLogger,
        component: "metallb-controller",
        host: "pod",
      });
      // The name is unique, because a retry of this test needs new objects.
      const name = `svc-${Date.now()}`;
      const service = await client.create(services, {
        metadata: { namespace: "default", name },
        spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
      });
      const body = { type: "Normal", reason: "Tested", message: "It was tested." } as const;
      recorder.event(referenceTo(services, service), body);
      recorder.event(referenceTo(nodes, await client.create(nodes, { metadata: { name } })), body);
      await recorder.flush();
      recorder.event(referenceTo(services, service), body);
      await recorder.flush();
      const { items } = await client.list(events, {
        namespace: "default",
        // Just after its start, the API server can record an event of its own about the Service.
        fieldSelector: `involvedObject.name=${name},reason=${body.reason}`,
      });
      expect(
        Object.fromEntries(items.map(({ involvedObject, count }) => [involvedObject.kind, count])),
      ).toEqual({ Service: 2, Node: 1 });
    });

    test("a speaker reports its VIPs with MetalLB's CRD, which lacks some fields", async () => {
      if (server === undefined || client === undefined) throw new Error("not set up");
      const definition = load(
        readFileSync(
          new URL("../../charts/herald/definitions/servicel2status.yaml", import.meta.url),
          "utf8",
        ),
      ) as {
        spec: {
          versions: {
            schema: {
              openAPIV3Schema: { properties: { status: { properties: Record<string, unknown> } } };
            };
          }[];
        };
      };
      for (const { schema } of definition.spec.versions) {
        for (const field of ["since", "reason", "mac"]) {
          delete schema.openAPIV3Schema.properties.status.properties[field];
        }
      }
      expect(
        await server.kubectl(["apply", "-f", "-"], { input: JSON.stringify(definition) }),
      ).toMatchObject({ code: 0 });
      expect(
        await server.kubectl([
          "wait",
          "--for=condition=Established",
          "--timeout=4m",
          "crd/servicel2statuses.metallb.io",
        ]),
      ).toMatchObject({ code: 0 });
      const namespace = "default";
      const statuses = new StatusObjects(serviceL2Statuses, {
        client,
        clock: systemClock,
        random: systemRandom,
        log: silentLogger,
        namespace,
        node: "node1",
        owner: () => undefined,
        onResult: () => {},
      });
      const leaders = new LeaderStatuses("node1", statuses, systemClock, {
        onSoleLeader() {},
        onReplaced() {},
      });
      const address = {
        sinceUnixMs: 0,
        isConfirmed: true,
        reason: "FirstInRank",
        interfaces: [{ name: "eth0", index: 2, mac: "02:00:00:00:00:01", usable: true }],
      } as const;
      const status = { node: "node1", serviceName: "web", serviceNamespace: "default" };
      const written = async (): Promise<unknown[]> =>
        (await client?.list(serviceL2Statuses, { namespace }))?.items.map(
          (object) => object.status,
        ) ?? [];
      leaders.setLeading("default/web", { address, isRestricted: true });
      statuses.start();
      await expect.poll(written).toEqual([{ ...status, interfaces: [{ name: "eth0" }] }]);
      leaders.setLeading("default/web", { address, isRestricted: false });
      await expect.poll(written).toEqual([status]);
      await statuses.stop();
    });

    test("nine Services of maximum size don't break lists and watches of others", async () => {
      if (client === undefined) throw new Error("not set up");
      const api = client;
      const list = async (): Promise<string[]> =>
        (await api.list(services)).items.map(({ metadata }) => metadata.name);
      const remove = (names: readonly string[]): Promise<unknown> =>
        Promise.all(names.map((name) => api.delete(services, { namespace: "default", name })));
      await remove(await list());
      const informer = new Informer({
        client,
        type: services,
        clock: systemClock,
        random: systemRandom,
        log: silentLogger,
      });
      informer.start();
      await informer.whenSynced();
      const create = (name: string, loadBalancerIP: string): Promise<Service> =>
        api.create(services, {
          metadata: { namespace: "default", name },
          spec: { type: "LoadBalancer", loadBalancerIP, ports: [{ port: 80 }] },
        });
      // The API server writes each "<" as six bytes.
      for (let index = 1; index <= 9; index += 1) {
        await create(`large-${index}`, "<".repeat(1_450_000));
      }
      await create("small", "192.0.2.1");
      await expect.poll(() => informer.get("default/small")).toBeDefined();
      await informer.stop();
      const names = await list();
      expect(names).toEqual(expect.arrayContaining(["large-1", "large-9", "small"]));
      await remove(names);
    });

    test("a list longer than a page is whole, and an informer survives a restart", async () => {
      if (server === undefined || client === undefined) throw new Error("not set up");
      const api = client;
      await server.kubectl(["delete", "leases", "--all"]);
      const objects = Array.from({ length: 510 }, (_, index): Lease => ({
        metadata: { namespace: "default", name: `lease-${index}` },
      }));
      await Promise.all(objects.map((object) => api.create(leases, object)));
      expect(
        (
          await client.list(leases, {
            namespace: "default",
            fieldSelector: "metadata.name!=elected",
          })
        ).items,
      ).toHaveLength(510);

      const told: string[] = [];
      const informer = new Informer({
        client,
        type: leases,
        namespace: "default",
        fieldSelector: "metadata.name!=elected",
        clock: systemClock,
        random: systemRandom,
        log: silentLogger,
        onChange: ({ kind, object }) => {
          told.push(`${kind} ${object.metadata.name}`);
        },
      });
      informer.start();
      await informer.whenSynced();
      expect(told).toHaveLength(510);
      await server.stopServer();
      await expect(
        client.get(leases, { namespace: "default", name: "lease-1" }),
      ).rejects.toMatchObject({ code: 0, reason: "Unreachable" });
      expect(informer.list()).toHaveLength(510);
      await server.startServer();
      await client.delete(leases, { namespace: "default", name: "lease-7" });
      await expect.poll(() => told.slice(510)).toEqual(["deleted lease-7"]);
      await informer.stop();
    });
  });
});
