/** Connects the informers to the components that react to their changes. */
import { affects, type Change } from "../../../lib/kube/informer.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { isApiService } from "../../../lib/kube/strip.ts";
import { isNotReady, serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import type { ConnectionTester } from "../connection-test/connection-tester.ts";
import { type LeaderStatuses, serviceOf } from "../status/writers/leader-statuses.ts";
import type { Context } from "./context.ts";
import type { Reconcilers } from "./reconcilers.ts";
import type { Reporters } from "./reporters.ts";

/** Passes the changes of the informers to the components that need them. */
export function dispatchChanges(
  { options, informers, leaders, staleRules }: Context,
  { tableReconciler, configReconciler }: Reconcilers,
  leaderStatuses: LeaderStatuses,
  tester: ConnectionTester,
): void {
  informers.services.listen({ onChange: (change) => tableReconciler.serviceChanged(change) });
  informers.slices.listen({ onChange: (change) => tableReconciler.endpointsChanged(change) });
  informers.nodes.listen({ onChange: (change) => tableReconciler.nodeChanged(change) });
  informers.nodes.listen({
    onChange({ object }) {
      if (object.metadata.name === options.node) staleRules.setNotReady(isNotReady(object));
    },
  });
  // An informer reports its first list before the callbacks of `whenSynced` run.
  let isFirstList = true;
  void leaders.whenSynced().then(() => (isFirstList = false));
  leaders.listen({
    onChange: (change) =>
      isFirstList ? leaderStatuses.listed(change) : leaderStatuses.changed(change),
  });
  leaders.listen({
    onChange({ object }) {
      const service = serviceOf(object);
      if (service !== undefined) tableReconciler.leaderChanged(service);
    },
  });

  informers.services.listen({ onChange: (change) => tester.serviceChanged(change) });
  informers.slices.listen({
    onChange(change) {
      // Most Services aren't load balancers, and are never tested.
      const service = informers.services.get(serviceKeyOfSlice(change.object) ?? "");
      if (service?.spec.type === "LoadBalancer") tester.endpointsChanged(change);
    },
  });
  leaders.listen({ onChange: (change) => tester.statusChanged(change) });

  const onConfigChange = (change: Change<CustomResource>): void => {
    // The status of a pool changes with each new Service.
    if (!affects(change, ({ metadata, spec }) => [metadata.labels, spec])) return;
    // Ignore changes during the initial sync. `Speaker.start` runs the first reconciliation, when
    // all resources are known.
    if (tableReconciler.started) configReconciler.changed();
  };
  informers.pools.listen({ onChange: onConfigChange });
  informers.advertisements.listen({ onChange: onConfigChange });
}

/**
 * Tells the forwarding probes of both threads the address of the Service `kubernetes`. The variable
 * `KUBERNETES_SERVICE_HOST` can't be used instead, because some users set it to the API server's
 * own address.
 */
export function watchApiService({ options, thread, informers }: Context): void {
  informers.services.listen({
    onChange({ object: { metadata, spec } }) {
      if (!isApiService(metadata) || spec.clusterIP === undefined) return;
      const service = { address: spec.clusterIP, port: spec.ports?.[0]?.port ?? 443 };
      options.forwarding.apiService = service;
      thread.send({ kind: "apiService", service });
    },
  });
}

/** Checks the pools again whenever the addresses of this speaker's Node change. */
export function watchOwnNode({ options, informers }: Context, reporters: Reporters): void {
  informers.nodes.listen({
    onChange(change) {
      if (change.object.metadata.name !== options.node) return;
      if (affects(change, ({ status }) => status?.addresses)) reporters.poolWarnings.recheck();
      // The controller deletes the SpeakerStatus while the Node is missing.
      if (change.kind !== "added") return;
      for (const writer of [reporters.speakerStatus, reporters.speakerReports]) writer.rewrite();
    },
  });
}
