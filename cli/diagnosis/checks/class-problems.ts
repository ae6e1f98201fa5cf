/** Checks for Services and speakers whose loadBalancerClass isn't Herald's. */
import { ANNOTATION_PREFIX, LOAD_BALANCER_IPS } from "../../../lib/config/annotations.ts";
import { requestsAddress } from "../../../lib/config/service-conditions.ts";
import { helmValueAdvice } from "../../../lib/diagnosis/helm-value-advice.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import {
  explainClass,
  hasAddressFromHerald,
} from "../../../lib/diagnosis/reachability/reachability.ts";
import { namespacedNameOf, type Service } from "../../../lib/kube/objects.ts";
import { formatIpAddress, rangeContains } from "../../../lib/net/ip-address.ts";
import { otherClassIpsOf } from "../../../lib/placement/external-ips.ts";
import { serviceInfo } from "../../../lib/placement/object-info.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** The older way to set `spec.loadBalancerSourceRanges`. */
const SOURCE_RANGES_ANNOTATION = "service.beta.kubernetes.io/load-balancer-source-ranges";

/** Reports the speakers that have another class than the controller. */
export function speakerClassProblems({ cluster: { parts, reports } }: ClusterView): Problem[] {
  const own = parts.speakers.settings.loadBalancerClass;
  const nodes = [...reports.byNode]
    .filter(([, { settings }]) => settings !== undefined && settings.loadBalancerClass !== own)
    .map(([node]) => node);
  if (nodes.length === 0) return [];
  return [
    {
      severity: "warning",
      subject: { kind: nodes.length === 1 ? "Node" : "Nodes", name: listOf(nodes) },
      reason: "SpeakerClassDiffers",
      message:
        `Herald's Services aren't announced from ${listOf(nodes)}, ` +
        "because the speaker there reports another loadBalancerClass.",
      nextStep: "Give the controller and all speakers the same --lb-class.",
    },
  ];
}

/**
 * Reports each Service that Herald ignores because of its class, if the Service has no address, or
 * an address of one of Herald's pools.
 */
export function serviceClassProblems(view: ClusterView): Problem[] {
  const { snapshot, cluster } = view;
  const own = cluster.parts.speakers.settings.loadBalancerClass;
  return snapshot.services
    .filter(({ spec }) => spec.type === "LoadBalancer" && spec.loadBalancerClass !== own)
    .flatMap((service): Problem[] => {
      const { namespace, name } = namespacedNameOf(service.metadata);
      const info = serviceInfo(service);
      const hasOurAddress = hasAddressFromHerald(info, cluster);
      if (!hasOurAddress && info.ingress.length > 0) return overlapWithPools(service, view);
      const problem: Problem = {
        ...explainClass(info, cluster),
        severity: hasOurAddress ? "error" : "warning",
        subject: { kind: "Service", namespace, name },
      };
      const asksForAnother = !hasOurAddress && info.loadBalancerClass !== undefined;
      if (asksForAnother) {
        const nextStep =
          "Check the load balancer of that class. " +
          "If Herald should handle this Service, create it again with Herald's class.";
        return [{ ...problem, nextStep }];
      }
      if (hasSourceRanges(service)) return [{ ...problem, nextStep: createAgain(service, own) }];
      const nextStep = "If Herald should handle this Service, change its class.";
      return [{ ...problem, nextStep, command: changeClass(service, own) }];
    });
}

/** Warns if another load balancer has given the Service an IP of one of Herald's pools. */
function overlapWithPools(
  service: Service,
  { snapshot, cluster: { parts } }: ClusterView,
): Problem[] {
  const pools = [...parts.config.pools.values()];
  for (const address of otherClassIpsOf(service, parts.speakers.settings.loadBalancerClass)) {
    const pool = pools.find(({ ranges }) => ranges.some((each) => rangeContains(each, address)));
    if (pool === undefined) continue;
    return [
      {
        severity: "warning",
        subject: { kind: "Service", ...namespacedNameOf(service.metadata) },
        reason: "OtherLoadBalancerClass",
        message:
          `The Service has ${formatIpAddress(address)} of pool "${pool.name}" from another load ` +
          "balancer. Herald doesn't announce the Service, because of its loadBalancerClass, and " +
          "can give the same IP to another one.",
        nextStep:
          "If Herald should announce it, create the Service again with Herald's class. NGINX " +
          "Gateway Fabric sets its own class if the Gateway has spec.addresses. If something " +
          "else announces the IP, remove it from the pool." +
          helmValueAdvice(snapshot.pools, pool.name),
      },
    ];
  }
  return [];
}

/**
 * Whether the Service limits its clients. Kubernetes allows that only for the type LoadBalancer, so
 * a command that changes the type would have to remove the limit.
 */
function hasSourceRanges({ metadata, spec }: Service): boolean {
  const { loadBalancerSourceRanges = [] } = spec;
  return (
    loadBalancerSourceRanges.length > 0 ||
    metadata.annotations?.[SOURCE_RANGES_ANNOTATION] !== undefined
  );
}

/** Returns the advice to create the Service again with this class, and with its present IPs. */
function createAgain(service: Service, loadBalancerClass: string | undefined): string {
  const withClass =
    loadBalancerClass === undefined
      ? "without a loadBalancerClass"
      : `with the loadBalancerClass "${loadBalancerClass}"`;
  const advice =
    `If Herald should handle this Service, create it again ${withClass}, ` +
    "and with the same source ranges.";
  const { ingress } = serviceInfo(service);
  if (ingress.length === 0) return advice;
  // Herald refuses a Service that has both the field and the annotation.
  const instead =
    service.spec.loadBalancerIP === undefined ? "" : " instead of spec.loadBalancerIP";
  return (
    `${advice} To keep its IP, give it the annotation ` +
    `${ANNOTATION_PREFIX}${LOAD_BALANCER_IPS}: ${ingress.join(",")}${instead}.`
  );
}

/**
 * Returns a command that changes the Service's loadBalancerClass. Kubernetes allows a new class
 * only together with a new type, so the command sets the type NodePort, which keeps the node ports,
 * and then the type LoadBalancer again.
 */
function changeClass(service: Service, loadBalancerClass: string | undefined): ShellCommand {
  const { namespace, name } = namespacedNameOf(service.metadata);
  const { allocateLoadBalancerNodePorts, healthCheckNodePort } = service.spec;
  const { ingress } = serviceInfo(service);
  const patch = (spec: object, metadata?: object): string => JSON.stringify({ metadata, spec });
  // Changing the type releases the address, so the Service must request it.
  const lacksRequest = ingress.length > 0 && !requestsAddress(service);
  const annotations = { [ANNOTATION_PREFIX + LOAD_BALANCER_IPS]: ingress.join(",") };
  const toNodePort = patch({ type: "NodePort" }, lacksRequest ? { annotations } : undefined);
  const toLoadBalancer = patch({
    type: "LoadBalancer",
    loadBalancerClass,
    // The API server resets these fields when the type changes, so the patch sets them again.
    healthCheckNodePort,
    ...(allocateLoadBalancerNodePorts === false && { allocateLoadBalancerNodePorts }),
  });
  return shell`kubectl patch service ${name} --namespace ${namespace} --patch ${toNodePort}
    && kubectl patch service ${name} --namespace ${namespace} --patch ${toLoadBalancer}`;
}
