/**
 * Reads the objects outside Herald's namespace that can disturb Herald, such as kube-proxy's
 * configuration, for `doctor`, `explain`, and `ui`. Skips what the user has no RBAC permission for.
 */

import type { Environment } from "../../lib/diagnosis/cluster/environment.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { isForbidden, isNotFound, type KubeClient } from "../../lib/kube/client.ts";
import { findMetalLb } from "../../lib/kube/coexistence.ts";
import {
  admissionPolicies,
  admissionPolicyBindings,
  bfdProfiles,
  bgpAdvertisements,
  bgpPeers,
  communities,
  configMaps,
  daemonSets,
  ipAddressPools,
  l2Advertisements,
  serviceCidrs,
  speakerStatuses,
  validatingWebhookConfigurations,
} from "../../lib/kube/objects.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { heraldPodsOf, isReady } from "../../lib/status/herald-pods.ts";
import { LeaseObserver, type LeaseState } from "./lease-observer.ts";

/**
 * How long a result is reused (milliseconds). A busy cluster changes many times per second, and a
 * read takes a dozen requests.
 */
const MAX_AGE_MS = 10_000;

const KUBE_PROXY = "the configuration of kube-proxy";
const LEASE = "the controllers' Lease";

const CONFIGURATION = [
  ipAddressPools,
  l2Advertisements,
  bgpAdvertisements,
  bgpPeers,
  bfdProfiles,
  communities,
];

/** The objects that were read, and the names of the checks that they do and don't allow. */
export interface EnvironmentRead {
  readonly environment: Environment;
  /** What was checked, in words for the user, such as "admission webhooks". */
  readonly checked: readonly string[];
  /** What the user isn't allowed to read. */
  readonly forbidden: readonly string[];
}

/**
 * Returns a function that reads the environment, or reuses a recent result. During an outage, the
 * function returns the last result. It throws KubeError until one read has worked.
 *
 * @param waits whether a read may take 15 seconds to find out if the controllers renew their Lease.
 *   Otherwise, only later reads show that.
 */
export function environmentReader(
  client: KubeClient,
  clock: Clock,
  { waits = false } = {},
): (snapshot: Snapshot) => Promise<EnvironmentRead> {
  const lease = new LeaseObserver(client, clock);
  let last: { readonly at: number; readonly read: Promise<EnvironmentRead> } | undefined;
  return (snapshot) => {
    if (last === undefined || clock.now() >= last.at + MAX_AGE_MS) {
      const before = last?.read;
      const readLease = (): Promise<LeaseState> => lease.read(snapshot.namespace, { waits });
      const read = readEnvironment(client, snapshot, readLease).catch(async (error: unknown) => {
        if (before === undefined) throw error;
        return before;
      });
      last = { at: clock.now(), read };
    }
    return last.read;
  };
}

async function readEnvironment(
  client: KubeClient,
  snapshot: Snapshot,
  readLease: () => Promise<LeaseState>,
): Promise<EnvironmentRead> {
  const checked: string[] = [];
  const forbidden: string[] = [];
  const allowed = async <T>(what: string, read: Promise<T>): Promise<T | undefined> => {
    try {
      const found = await read;
      checked.push(what);
      return found;
    } catch (error) {
      if (!isForbidden(error) && !isNotFound(error)) throw error;
      if (isForbidden(error)) forbidden.push(what);
      else checked.push(what);
      return undefined;
    }
  };
  const elsewhere = CONFIGURATION.map(async (type) => {
    const { items } = await client.list(type, {
      fieldSelector: `metadata.namespace!=${snapshot.namespace}`,
    });
    return items.map((object) => ({ kind: type.kind, object }));
  });
  const hasController = heraldPodsOf(snapshot.pods, "controller").some(isReady);
  const [misplaced = [], lease, proxy, metalLb, system, cidrs, lacksSpeakerStatusCrd] =
    await Promise.all([
      allowed("resources in other namespaces", Promise.all(elsewhere)),
      hasController ? allowed(LEASE, readLease()) : undefined,
      allowed(KUBE_PROXY, client.get(configMaps, { namespace: "kube-system", name: "kube-proxy" })),
      allowed("MetalLB's controller", findMetalLb(client, snapshot.namespace)),
      allowed("k3s's ServiceLB", client.list(daemonSets, { namespace: "kube-system" })),
      allowed("the networks of pods and cluster IPs", client.list(serviceCidrs)),
      // List the SpeakerStatuses again to see whether their CRD exists. A snapshot has an empty
      // list both for a missing CRD and for no objects.
      client.list(speakerStatuses, { namespace: snapshot.namespace }).then(() => false, isNotFound),
    ]);
  const webhooks = await allowed(
    "admission webhooks",
    client.list(validatingWebhookConfigurations),
  );
  const admission = marksPods(snapshot)
    ? await allowed("the controller's admission policy", readAdmission(client))
    : undefined;
  const lacksSpeakers =
    heraldPodsOf(snapshot.pods, "speaker").length === 0 &&
    (await allowed("whether speakers are installed", lacksSpeakerDaemonSet(client, snapshot)));
  const kubeProxy = proxy?.data?.["config.conf"];
  return {
    environment: {
      misplaced: misplaced.flat(),
      kubeProxy,
      metalLb: metalLb?.metadata,
      systemDaemonSets: system?.items ?? [],
      webhookConfigurations: webhooks?.items ?? [],
      lacksSpeakerStatusCrd,
      lacksSpeakers,
      isLeaseAbandoned: lease === "abandoned",
      admission,
      serviceCidrs: cidrs?.items ?? [],
    },
    // Without its ConfigMap, kube-proxy wasn't checked. That's normal: k3s has kube-proxy built in,
    // and some CNI plugins replace it.
    checked: checked
      .filter((what) => what !== KUBE_PROXY || kubeProxy !== undefined)
      .filter((what) => what !== LEASE || lease !== "unknown")
      .sort(),
    forbidden: forbidden.sort(),
  };
}

async function lacksSpeakerDaemonSet(
  client: KubeClient,
  { namespace }: Snapshot,
): Promise<boolean> {
  const labelSelector = "app.kubernetes.io/component=speaker";
  const { items } = await client.list(daemonSets, { namespace, labelSelector });
  return items.length === 0;
}

function marksPods({ pods }: Snapshot): boolean {
  return heraldPodsOf(pods, "controller")
    .flatMap(({ spec }) => spec?.containers ?? [])
    .some(({ args = [] }) => args.some((arg) => /^--mark-down-node-pods(=true)?$/.test(arg)));
}

async function readAdmission(client: KubeClient): Promise<Environment["admission"]> {
  const [policies, bindings] = await Promise.all([
    client.list(admissionPolicies),
    client.list(admissionPolicyBindings),
  ]);
  return { policies: policies.items, bindings: bindings.items };
}
