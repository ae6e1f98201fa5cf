/** A real controller and three real speakers on a fake API server, to check predictions against. */

import { herald, type Result } from "../../cli/command-fake.ts";
import type { Effect } from "../../cli/diagnosis/change/effect.ts";
import { NAMESPACE, World } from "../../controller/scenarios/world-fake.ts";
import { IP_ALLOCATED_FROM_POOL } from "../../lib/config/annotations.ts";
import { SNAPSHOT_SOURCES } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { Problem } from "../../lib/diagnosis/problem.ts";
import {
  configurationStates,
  type CustomResource,
  endpointSlices,
  keyOf,
  type KubeObject,
  namespaces,
  nodes,
  pods,
  type ResourceType,
  type Service,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { familyOf } from "../../lib/net/ip-address.ts";
import { rfc3339Seconds } from "../../lib/runtime/clock.ts";
import { fieldsOf, textOf } from "../../lib/status/parse-statuses.ts";
import { stopCluster } from "../../speaker/main-thread/scenarios/bgp-cluster-fake.ts";
import { Cluster, setPool } from "../../speaker/main-thread/scenarios/cluster-fake.ts";
import { NODES, POD_PORT, type TestChange, type TestManifest } from "./random-changes.ts";

/** Longer than a grace period, and than the limit on the writes of one Service (milliseconds). */
const SETTLE_MS = 80_000;

/** The network of all nodes and clients. The fake speakers have no interfaces to report. */
const LAN = { name: "eth0", addresses: ["10.0.0.250/24", "fd00::fa/64"], hasIpv6: true };
const IN_LAN = /^(10\.0\.0\.|fd00::)/;

/** The exit code of `simulate`, and what it states. */
export interface Judgment {
  readonly code: unknown;
  readonly effects: readonly Effect[];
  readonly notChecked: readonly string[];
}

/** What clients get from a Service of type LoadBalancer. */
export interface ActualService {
  readonly addresses: readonly string[];
  readonly pool: string | undefined;
  /** Those of `addresses` that a speaker leads, and can serve. */
  readonly layer2: readonly string[];
  /** Those of `addresses` that the router has a route to. */
  readonly bgp: readonly string[];
  /** Those of `addresses` at which a client in the LAN, or behind the router, reaches a pod. */
  readonly reached: readonly string[];
  /** Whether its condition says that it has what it requests. */
  readonly isGranted: boolean;
}

/** What the controller and the speakers have made of the objects. */
export interface ActualState {
  readonly services: ReadonlyMap<string, ActualService>;
  /** The resources that a ConfigurationState reports, as "KIND NAME". */
  readonly invalid: ReadonlySet<string>;
}

/** The cluster, with its API server's part of applying manifests. */
export class PredictedCluster {
  readonly #world = new World();
  readonly #speakers = new Cluster(this.#world.client, this.#world.clock);
  readonly #podNodes = new Map<string, readonly string[]>();
  readonly #manifests = new Map<string, TestManifest>();
  #stopController = async (): Promise<void> => {};

  /** Starts all programs. The pools of `configuration` come beside one with two addresses. */
  async start(configuration: readonly TestManifest[]): Promise<void> {
    const { client } = this.#world;
    this.#speakers.router.holdTimeSeconds = 0;
    this.#speakers.connectionTest = false;
    setPool(client, ["10.0.0.20-10.0.0.21"]);
    client.put(namespaces, { metadata: { name: "shop" } });
    for (const node of client.peekAll(nodes)) {
      client.put(nodes, { ...node, spec: { podCIDRs: ["10.1.0.0/24", "fd02::/64"] } });
    }
    for (const pod of client.peekAll(pods)) {
      client.put(pods, { ...pod, status: { ...pod.status, phase: "Running" } });
    }
    for (const manifest of configuration) this.#apply(manifest, NODES);
    const controller = await this.#world.lead();
    this.#stopController = () => controller.stop();
    await this.#speakers.start(...NODES);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#stopController(), stopCluster(this.#speakers)]);
  }

  /** Runs `kubectl herald simulate`. */
  async predict({ verb, manifests }: TestChange, flags = ""): Promise<Judgment> {
    const change = JSON.stringify({ apiVersion: "v1", kind: "List", items: manifests });
    const { code, out, err } = await this.#run(`simulate ${verb} -f change${flags}`, { change });
    if (err !== "") throw new Error(err);
    const { effects, notChecked } = JSON.parse(out);
    return { code, effects, notChecked };
  }

  /** The errors of the cluster that `doctor` goes by, each as "KIND NAME REASON". */
  async errorsOfDoctor(): Promise<string[]> {
    const problems: Problem[] = JSON.parse((await this.#run("status")).out).problems;
    return problems
      .filter(({ severity }) => severity === "error")
      .map(({ subject, reason }) => `${subject.kind} ${subject.name} ${reason}`);
  }

  /** The manifests that are applied now. */
  manifests(): TestManifest[] {
    return [...this.#manifests.values()];
  }

  /** Runs the plugin on a copy of the cluster. */
  #run(words: string, files: Record<string, string> = {}): Promise<Result> {
    const { client, clock } = this.#world;
    const lists = Object.entries(SNAPSHOT_SOURCES).map(([name, { type }]) => [
      name,
      client.peekAll(type),
    ]);
    const reports = client
      .peekAll(speakerStatuses)
      .map((each) => ({ ...each, status: { ...fieldsOf(each.status), interfaces: [LAN] } }));
    const snapshot = { ...Object.fromEntries(lists), speakerStatuses: reports };
    return herald(`${words} -o json`, snapshot, { files, clock });
  }

  /**
   * Makes the change, and waits until all programs have settled. New Services get pods on
   * `podNodes`.
   */
  async make({ verb, manifests }: TestChange, podNodes: readonly string[] = NODES): Promise<void> {
    for (const manifest of manifests) {
      if (verb === "apply") this.#apply(manifest, podNodes);
      else this.#delete(manifest);
    }
    await this.#world.settle(SETTLE_MS);
  }

  /**
   * Deletes the invalid resources. Only the running programs know the last valid version of such a
   * resource, so the commands say that they can't check it.
   */
  async deleteInvalid(): Promise<void> {
    const manifests = [...this.actual().invalid].map((each) => {
      const [kind = "", name = ""] = each.split(" ");
      return { apiVersion: "", kind, metadata: { namespace: NAMESPACE, name } };
    });
    if (manifests.length > 0) await this.make({ verb: "delete", manifests });
  }

  /** Reads the statuses, the speakers' tables, and the router's routes. */
  actual(): ActualState {
    const { client } = this.#world;
    const own = client.peekAll(services).filter(({ spec }) => spec.type === "LoadBalancer");
    const summaries = client
      .peekAll(configurationStates)
      .map(({ status }) => textOf(fieldsOf(status)["errorSummary"]));
    const named = summaries.flatMap((text) => [...text.matchAll(/(\w+) "([\w-]+)": spec/g)]);
    return {
      services: new Map(own.map((service) => [keyOf(service), this.#actualService(service)])),
      invalid: new Set(named.map(([, kind, name]) => `${kind} ${name}`)),
    };
  }

  #actualService(service: Service): ActualService {
    const { metadata, spec, status } = service;
    const addresses = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
    const serving =
      spec.externalTrafficPolicy === "Local" ? this.#podNodes.get(keyOf(service)) : NODES;
    const routes = this.#speakers.router.routes();
    const layer2 = addresses.filter((ip) =>
      this.#speakers.leaders(ip).some((node) => serving?.includes(node)),
    );
    const bgp = addresses.filter((ip) => routes.includes(`${ip}/32`));
    const isListening = spec.ports?.every(({ targetPort }) => targetPort === POD_PORT) === true;
    const arrives = (ip: string): boolean =>
      bgp.includes(ip) || (layer2.includes(ip) && IN_LAN.test(ip));
    return {
      addresses,
      pool: metadata.annotations?.[IP_ALLOCATED_FROM_POOL],
      layer2,
      bgp,
      reached: isListening ? addresses.filter(arrives) : [],
      isGranted: status?.conditions?.some(({ reason }) => reason === "Assigned") === true,
    };
  }

  #delete(manifest: TestManifest): void {
    this.#world.client.remove(typeOf(manifest), manifest.metadata);
    this.#manifests.delete(`${manifest.kind} ${keyOf(manifest)}`);
  }

  #apply(manifest: TestManifest, podNodes: readonly string[]): void {
    this.#manifests.set(`${manifest.kind} ${keyOf(manifest)}`, manifest);
    const { client, clock } = this.#world;
    const type = typeOf(manifest);
    const stored = client.peek<CustomResource>(type, manifest.metadata);
    const pool = stored?.metadata.annotations?.[IP_ALLOCATED_FROM_POOL];
    const { labels = {}, annotations } = manifest.metadata;
    const owned = Object.fromEntries(Object.keys(labels).map((key) => [`f:${key}`, {}]));
    const isSameSpec = JSON.stringify(stored?.spec) === JSON.stringify(manifest.spec);
    const metadata = {
      creationTimestamp: rfc3339Seconds(clock.wallMs()),
      ...stored?.metadata,
      ...manifest.metadata,
      annotations: {
        ...annotations,
        ...(pool !== undefined && { [IP_ALLOCATED_FROM_POOL]: pool }),
      },
      generation: (stored?.metadata.generation ?? 0) + (isSameSpec ? 0 : 1),
      // Without such a record, the labels of a Node or a Namespace count as those of others.
      ...(manifest.spec === undefined && {
        managedFields: [{ manager: "kubectl", fieldsV1: { "f:metadata": { "f:labels": owned } } }],
      }),
    };
    const isDual = manifest.spec?.["ipFamilyPolicy"] === "PreferDualStack";
    const clusterIPs = isDual ? ["10.96.0.1", "fd01::1"] : ["10.96.0.1"];
    const spec =
      type === services ? { ...manifest.spec, clusterIPs } : (manifest.spec ?? stored?.spec);
    client.put<CustomResource>(type, { ...stored, metadata, spec });
    if (type !== services) return;
    if (stored === undefined) this.#podNodes.set(keyOf(manifest), podNodes);
    this.#putSlices(manifest, clusterIPs);
  }

  #putSlices(service: TestManifest, clusterIps: readonly string[]): void {
    const { name, namespace = "" } = service.metadata;
    const { selector, ports } = service.spec ?? {};
    const isSelected = fieldsOf(selector)["app"] === name;
    const hasPort = [ports].flat().every((port) => fieldsOf(port)["targetPort"] === POD_PORT);
    const podNodes = isSelected ? (this.#podNodes.get(keyOf(service)) ?? []) : [];
    const endpoints = podNodes.map((nodeName) => ({
      addresses: [],
      nodeName,
      conditions: { ready: true },
    }));
    for (const addressType of clusterIps.map(familyOf)) {
      const labels = { "kubernetes.io/service-name": name };
      this.#world.client.put(endpointSlices, {
        metadata: { namespace, name: `${name}-${addressType}`, labels },
        addressType,
        ports: hasPort ? [{ name: "", port: 8080 }] : [],
        endpoints,
      });
    }
  }
}

function typeOf({ kind }: TestManifest): ResourceType<KubeObject> {
  const source = Object.values(SNAPSHOT_SOURCES).find(({ type }) => type.kind === kind);
  if (source === undefined) throw new Error(`unknown kind ${kind}`);
  return source.type;
}
