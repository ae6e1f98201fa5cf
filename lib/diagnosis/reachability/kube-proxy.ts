/** What it means for a Service that kube-proxy on one of its nodes calls its rules out of date. */
import { describeKubeProxyFailure } from "../../status/network-faults.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { type Reachability, unreachable } from "./result.ts";
import type { ServiceState } from "./service-state.ts";

/**
 * Names the nodes that announce the Service although their kube-proxy fails. If clients use one of
 * them, a test that has passed proves little, because the rules miss the next change of the pods.
 */
export function withFailingKubeProxies(
  result: Reachability,
  { leader, routes }: Pick<ServiceState, "leader" | "routes">,
  { reports }: ClusterInfo,
): Reachability {
  const nodes = new Set([...(leader ? [leader] : []), ...routes].map(({ node }) => node));
  const failing = [...nodes.intersection(reports.failingKubeProxies)].sort();
  if (failing.length === 0) return result;
  const { message, nextStep } = describeKubeProxyFailure(failing);
  const hasUsualRoute = (node: string): boolean =>
    reports.byNode.get(node)?.backupRoutes === undefined;
  const hasBetterRoute = routes.some(({ node }) => hasUsualRoute(node));
  const isUsed = (node: string): boolean =>
    node === leader?.node || hasUsualRoute(node) || !hasBetterRoute;
  if (result.kind === "unreachable" || !failing.some(isUsed)) {
    return { ...result, message: `${result.message} ${message}` };
  }
  const effect = "Clients use those rules, so connections can fail once the Service's pods change.";
  return { ...unreachable("StaleRules", `${message} ${effect}`, nextStep), extent: "uncertain" };
}
