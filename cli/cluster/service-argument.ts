/** Which Services the user means: by an argument, or by the flags -n, -A, and -l. */
import type { TypedPositionalParameter } from "@stricli/core";
import { isAbout } from "../../lib/diagnosis/problem.ts";
import { keyOf, services } from "../../lib/kube/objects.ts";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  tryParseIpAddress,
} from "../../lib/net/ip-address.ts";
import { parseIngress } from "../../lib/placement/service-pool.ts";
import { listOf } from "../../lib/wording.ts";
import { type CliContext, CliError } from "../context.ts";
import { reportOf } from "../diagnosis/summary/cluster-report.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { explainUnmanagedService } from "../diagnosis/view/unmanaged-service.ts";
import type { SelectorFlags } from "../input/cluster-flags.ts";
import { serviceNames } from "../input/completions.ts";
import { commandLinesFor } from "../output/cluster-commands.ts";
import { type Cluster, nameCluster } from "./open-cluster.ts";

/** No name of a Service or a namespace has a dot or a colon. */
const RESEMBLES_ADDRESS = /^\d+\.|:/;

/** The positional argument that names a Service. Like kubectl, it accepts the prefix "svc/". */
export const serviceArgument: TypedPositionalParameter<string, CliContext> = {
  parse: (text) => text.replace(/^(svc|services?)\//, "").replace(/^\[(.+)\]$/, "$1"),
  placeholder: "service",
  brief: "The Service: NAME, svc/NAME, NAMESPACE/NAME, or its address",
  proposeCompletions: serviceNames,
};

/**
 * Returns the "namespace/name" of each Service that the argument means. There are several if the
 * argument is an address that they share, or with -A, a name that several namespaces have.
 *
 * @throws CliError if there is none
 */
export function findServices(argument: string, cluster: Cluster): string[] {
  const { flags, namespace, view } = cluster;
  const ip = tryParseIpAddress(argument);
  if (ip !== undefined) return findByAddress(ip, view);
  if (RESEMBLES_ADDRESS.test(argument)) {
    throw new CliError(
      `${argument} is neither an IP address nor a Service's name. ` +
        "Write an IP without a port, a prefix length, or leading zeros.",
    );
  }
  const key = argument.includes("/") ? argument : `${namespace}/${argument}`;
  const namesakes = [...view.services.keys()].filter((each) => each.endsWith(`/${argument}`));
  if (flags.allNamespaces && namesakes.length > 0) return namesakes;
  if (view.services.has(key)) return [key];
  if (namesakes.length === 0 || exists(key, view)) {
    const problems = reportOf(view).problems.filter((problem) => isAbout(key, problem));
    const fixes = problems.flatMap(({ command }) => command ?? []);
    if (fixes.length > 0) nameCluster(cluster);
    const commands = commandLinesFor(flags, fixes);
    throw new CliError(explainUnmanagedService(key, view, problems), { commands });
  }
  const flagsToTry = namesakes.map((each) => `-n ${each.split("/", 1).join()}`);
  throw new CliError(
    `There is no Service ${key}, but other namespaces have this name. Try ${listOf(flagsToTry)}.`,
  );
}

/** Returns the "namespace/name" of each of Herald's Services that has this IP. */
export function servicesWith(ip: IpAddress, { services: entries }: ClusterView): string[] {
  return [...entries].flatMap(([key, { info }]) =>
    includesAddress(parseIngress(info.ingress) ?? [], ip) ? key : [],
  );
}

function findByAddress(ip: IpAddress, view: ClusterView): string[] {
  const found = servicesWith(ip, view);
  if (found.length > 0) return found;
  throw new CliError(
    `No Service of Herald has the IP ${formatIpAddress(ip)}. ` +
      "To list Services, run 'kubectl herald services -A'.",
  );
}

function exists(key: string, { snapshot }: ClusterView): boolean {
  return snapshot.services.some((service) => keyOf(service) === key);
}

/**
 * Returns a function that says whether the flags select a Service ("namespace/name").
 *
 * @param namespace undefined means all namespaces
 * @throws KubeError if the API server rejects the selector
 */
export async function selectServices(
  { client }: Cluster,
  { selector, allNamespaces }: SelectorFlags,
  namespace: string | undefined,
): Promise<(key: string) => boolean> {
  const isInNamespace = (key: string): boolean =>
    allNamespaces || namespace === undefined || key.startsWith(`${namespace}/`);
  if (selector === undefined) return isInNamespace;
  const { items } = await client.list(services, { labelSelector: selector });
  const matching = new Set(items.map(keyOf));
  return (key) => matching.has(key) && isInNamespace(key);
}
