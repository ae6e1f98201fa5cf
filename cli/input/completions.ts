/** The names that the shell can complete. */
import {
  ipAddressPools,
  type KubeObject,
  namespaces,
  nodes,
  type ResourceType,
  type Service,
  services,
} from "../../lib/kube/objects.ts";
import type { CliContext } from "../context.ts";

/**
 * A function that lists the possible values of an argument for shell completion. It may return all
 * of them, because Stricli, the command-line library, keeps only those that begin with `partial`.
 */
export type Completer = (this: CliContext, partial: string) => Promise<readonly string[]>;

/** Completes the names of the cluster's namespaces. */
export const namespaceNames = namesOf(namespaces);
/** Completes the names of the cluster's nodes. */
export const nodeNames = namesOf(nodes);
/** Completes the names of the IPAddressPools. */
export const poolNames = namesOf(ipAddressPools);

/** Completes the names of the kubeconfig's contexts. */
export const contextNames = completer(async ({ kubectl }) => {
  const names = await kubectl({}, ["config", "get-contexts", "--output=name"]);
  return names.split("\n").filter((name) => name !== "");
});

/**
 * Completes the names of the LoadBalancer Services in the current namespace. If the user has typed
 * a prefix such as "svc/", the proposed names have it too.
 */
export const serviceNames = completer(async ({ connect }, partial) => {
  const { client, namespace } = await connect({});
  const { items } = await client.list(services, { namespace });
  const prefix = /^(svc|services?)\//.exec(partial)?.[0] ?? "";
  return items.filter(isLoadBalancer).map(({ metadata }) => prefix + metadata.name);
});

function isLoadBalancer({ spec }: Service): boolean {
  return spec.type === "LoadBalancer";
}

function namesOf(type: ResourceType<KubeObject>): Completer {
  return completer(async ({ connect }) => {
    const { client } = await connect({});
    const { items } = await client.list(type);
    return items.map(({ metadata }) => metadata.name);
  });
}

/** Adapts a function to Stricli, which passes the context as `this`. */
function completer(list: (context: CliContext, partial: string) => Promise<string[]>): Completer {
  return function (partial) {
    return list(this, partial);
  };
}
