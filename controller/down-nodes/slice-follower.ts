/**
 * Makes EndpointSlices follow the readiness of pods, if kube-controller-manager doesn't. Its active
 * replica may have run on the node that is down, and the next one takes over after 15 to 20
 * seconds. Herald makes the same change that kube-controller-manager would make, so the two never
 * disagree.
 *
 * The chart's policy, templates/controller/slice-policy.yaml, allows only this change.
 */
import { isConflict, isForbidden, isNotFound, type KubeClient } from "../../lib/kube/client.ts";
import {
  type Endpoint,
  type EndpointSlice,
  endpointSlices,
  keyOf,
  namespacedNameOf,
  type Pod,
} from "../../lib/kube/objects.ts";
import { isSliceOfAny } from "../../lib/placement/object-info.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { readWorkloads } from "./workloads.ts";

const MANAGED_BY = "endpointslice.kubernetes.io/managed-by";
const KUBERNETES = "endpointslice-controller.k8s.io";
/**
 * How long kube-controller-manager gets to update the slices first (milliseconds). A conflict with
 * Herald's write would make it back off.
 */
const HEAD_START_MS = 100;

/** The dependencies of a `SliceFollower`. */
export interface SliceFollowerOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Copies the readiness of pods into their EndpointSlices, if kube-controller-manager hasn't. */
export class SliceFollower {
  readonly #options: SliceFollowerOptions;
  #hasWarned = false;

  constructor(options: SliceFollowerOptions) {
    this.#options = options;
  }

  /**
   * Sets the endpoints of these pods to ready or not ready, in each slice that lags behind. Returns
   * false if another program changed a slice in the meantime.
   *
   * @throws KubeError
   */
  async updateEndpoints(pods: readonly Pod[], { ready }: { ready: boolean }): Promise<boolean> {
    if (pods.length === 0) return true;
    const { client, clock } = this.#options;
    await sleep(clock, HEAD_START_MS);
    const nodes = new Set(pods.flatMap(({ spec }) => spec?.nodeName ?? []));
    const { services, slices } = await readWorkloads(client, nodes);
    const following = new Set(
      services.filter(({ spec }) => spec.publishNotReadyAddresses !== true).map(keyOf),
    );
    const byUid = new Map(pods.map((pod) => [pod.metadata.uid, pod]));
    const isBehind = ({ targetRef, addresses, conditions }: Endpoint): boolean => {
      const ips = byUid.get(targetRef?.uid)?.status?.podIPs ?? [];
      // After a reboot, the slice can have the pod's old IP.
      const isCurrent = ips.some(({ ip }) => ip === addresses[0]);
      return isCurrent && conditions?.terminating !== true && conditions?.ready !== ready;
    };
    const patches = slices
      .filter(({ metadata }) => metadata.labels?.[MANAGED_BY] === KUBERNETES)
      .filter((slice) => isSliceOfAny(slice, following))
      .filter(({ endpoints }) => endpoints?.some(isBehind))
      .map((slice) => {
        const endpoints = slice.endpoints?.map((each) =>
          isBehind(each) ? withReadiness(each, ready) : each,
        );
        return this.#patch(slice, endpoints ?? []);
      });
    return (await Promise.all(patches)).every(Boolean);
  }

  async #patch({ metadata }: EndpointSlice, endpoints: readonly Endpoint[]): Promise<boolean> {
    const { client, log } = this.#options;
    const { namespace, name } = namespacedNameOf(metadata);
    const { resourceVersion } = metadata;
    try {
      const patch = { metadata: { resourceVersion }, endpoints };
      await client.patch(endpointSlices, { namespace, name }, patch);
      log.info("endpointSliceUpdated", {
        msg: "Updated an EndpointSlice, because kube-controller-manager hadn't done it yet",
        key: `${namespace}/${name}`,
      });
      return true;
    } catch (error) {
      if (isNotFound(error) || isConflict(error)) return false;
      if (!isForbidden(error)) throw error;
      this.#warnOnce(error);
      return true;
    }
  }

  #warnOnce(reason: unknown): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#options.log.warn("endpointSliceRefused", {
      msg:
        "The controller isn't allowed to update EndpointSlices, so clients wait for " +
        "kube-controller-manager. Grant it patch on endpointslices, as the chart does",
      reason,
    });
  }
}

function withReadiness(endpoint: Endpoint, ready: boolean): Endpoint {
  return { ...endpoint, conditions: { ...endpoint.conditions, ready, serving: ready } };
}
