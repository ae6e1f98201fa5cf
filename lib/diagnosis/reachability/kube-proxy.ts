/** What it means for a Service that kube-proxy on one of its nodes calls its rules out of date. */
import { describeKubeProxyFailure } from "../../status/network-faults.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { type Reachability, unreachable } from "./result.ts";
import type { ServiceState } from "./service-state.ts";

/**
 * Names the nodes that announce the Service although their kube-proxy fails. A test that has passed
 * then proves little, because the rules miss the next change of the pods.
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
  if (result.kind === "unreachable") return { ...result, message: `${result.message} ${message}` };
  const effect = "Connections that use those rules can fail once the Service's pods change.";
  return { ...unreachable("StaleRules", `${message} ${effect}`, nextStep), extent: "uncertain" };
}
