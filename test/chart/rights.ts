/**
 * Compares the RBAC permissions that a chart grants to Herald's programs with their requests to the
 * API server. Pure.
 */
import type { AuditedRequest } from "../kind/audit-trail.ts";
import type { Rendered } from "./objects.ts";

const HTTP_CREATED = 201;
const HTTP_FORBIDDEN = 403;

/** One verb on one resource, or on one URL. */
export interface Right {
  /** Name of the ServiceAccount. */
  readonly user: string;
  readonly verb: string;
  readonly group?: string;
  /** With the subresource, for example `services/status`. */
  readonly resource?: string;
  /** The namespace. If it's absent, the permission applies everywhere. */
  readonly namespace?: string;
  /** If set, the permission applies only to the object with this name. */
  readonly name?: string;
  readonly url?: string;
}

/** A permission that can be unused, and the reason. `right` has the format of `describeRight`. */
export interface Exemption {
  readonly right: string;
  readonly why: string;
}

interface Bound {
  readonly roleRef: { readonly kind: string; readonly name: string };
  readonly subjects?: readonly {
    readonly kind: string;
    readonly name: string;
    readonly namespace?: string;
  }[];
}

/** All permissions of the ServiceAccounts in Deployments and DaemonSets, without duplicates. */
export function rightsOf(objects: readonly Rendered[]): Right[] {
  const users = new Set(
    objects
      .filter(({ kind }) => kind === "Deployment" || kind === "DaemonSet")
      .map(({ spec }) =>
        String(
          (spec?.template?.spec as { serviceAccountName?: string } | undefined)
            ?.serviceAccountName ?? "default",
        ),
      ),
  );
  const rights = objects
    .filter(({ kind }) => kind === "RoleBinding" || kind === "ClusterRoleBinding")
    .flatMap((binding) => {
      const { roleRef, subjects = [] } = binding as unknown as Bound;
      const role = objects.find(
        ({ kind, metadata }) => kind === roleRef.kind && metadata.name === roleRef.name,
      );
      if (role === undefined) {
        throw new Error(
          `${binding.kind} ${binding.metadata.name}: there is no ${roleRef.kind} ${roleRef.name}`,
        );
      }
      const namespace = binding.kind === "RoleBinding" ? binding.metadata.namespace : undefined;
      return subjects
        .filter(({ kind, name }) => kind === "ServiceAccount" && users.has(name))
        .flatMap(({ name }) => expand(name, role.rules ?? [], namespace));
    });
  // This verb only marks whom the admission policies restrict.
  return distinct(rights.filter(({ verb }) => verb !== "obey"));
}

function expand(
  user: string,
  rules: NonNullable<Rendered["rules"]>,
  namespace: string | undefined,
): Right[] {
  const place = namespace === undefined ? {} : { namespace };
  return rules.flatMap(
    ({ verbs, apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [] }) =>
      verbs.flatMap((verb): Right[] => [
        ...nonResourceURLs.map((url) => ({ user, verb, url })),
        ...apiGroups.flatMap((group) =>
          resources.flatMap((resource) => {
            const right = { user, verb, group, resource, ...place };
            return resourceNames.length === 0
              ? [right]
              : resourceNames.map((name) => ({ ...right, name }));
          }),
        ),
      ]),
  );
}

/** The permissions of several renderings together, without duplicates. */
export function distinct(rights: readonly Right[]): Right[] {
  return [...new Map(rights.map((right) => [describeRight(right), right])).values()];
}

/** A permission as text: "herald-speaker: get secrets in metallb-system named x". */
export function describeRight({
  user,
  verb,
  group = "",
  resource,
  namespace,
  name,
  url,
}: Right): string {
  const what = url ?? (group === "" ? resource : `${resource}.${group}`);
  const inNamespace = namespace === undefined ? "" : ` in ${namespace}`;
  const named = name === undefined ? "" : ` named ${name}`;
  return `${user}: ${verb} ${what}${inNamespace}${named}`;
}

/** The problems, one per line. Empty if permissions and requests match. */
export interface RightsComparison {
  /** Requests that were denied, or that only the permissions of others allow. */
  readonly missing: readonly string[];
  /**
   * Permissions that no request needed. This includes cluster-wide ones that were used only in
   * Herald's namespace.
   */
  readonly surplus: readonly string[];
  /** Exceptions for permissions that were used, or that don't exist. */
  readonly idleExemptions: readonly string[];
}

/**
 * Compares permissions with requests. A patch that created its object (code 201, a server-side
 * apply) also needed the verb `create`.
 *
 * @param home Herald's namespace
 */
export function compareRights({
  rights,
  requests,
  home,
  exemptions = [],
}: {
  readonly rights: readonly Right[];
  readonly requests: readonly AuditedRequest[];
  readonly home: string;
  readonly exemptions?: readonly Exemption[];
}): RightsComparison {
  const users = new Set(rights.map(({ user }) => user));
  const needs = requests.filter(({ user }) => users.has(user)).flatMap(needsOf);
  const missing = needs.filter(
    (need) =>
      need.code === HTTP_FORBIDDEN ||
      !(isPublic(need) || rights.some((right) => allows(right, need))),
  );
  const met = needs.filter(({ code }) => code !== HTTP_FORBIDDEN);
  const unused = new Set(
    rights
      .filter(
        (right) =>
          !met.some(
            (need) =>
              allows(right, need) && (right.namespace !== undefined || need.namespace !== home),
          ),
      )
      .map(describeRight),
  );
  const exempt = new Set(exemptions.map(({ right }) => right));
  return {
    missing: [...new Set(missing.map(describeNeed))].toSorted(),
    surplus: [...unused].filter((right) => !exempt.has(right)).toSorted(),
    idleExemptions: [...exempt].filter((right) => !unused.has(right)).toSorted(),
  };
}

/** The permission that a request needs. */
interface Need extends Right {
  readonly code: number;
}

function needsOf({ subresource, resource, ...request }: AuditedRequest): Need[] {
  const need: Need = {
    ...request,
    ...(resource === undefined
      ? {}
      : { resource: subresource === undefined ? resource : `${resource}/${subresource}` }),
  };
  const alsoCreated =
    request.verb === "patch" && request.code === HTTP_CREATED && subresource === undefined;
  return alsoCreated ? [need, { ...need, verb: "create" }] : [need];
}

/** Kubernetes' roles system:public-info-viewer and system:basic-user allow these to everybody. */
function isPublic({ url, resource }: Need): boolean {
  return url === "/readyz" || resource === "selfsubjectaccessreviews";
}

function allows(right: Right, need: Need): boolean {
  if (
    right.user !== need.user ||
    right.verb !== need.verb ||
    right.url !== need.url ||
    right.resource !== need.resource ||
    right.group !== need.group
  ) {
    return false;
  }
  if (right.namespace !== undefined && right.namespace !== need.namespace) return false;
  return right.name === undefined || right.name === need.name;
}

function describeNeed(need: Need): string {
  const outcome = need.code === HTTP_FORBIDDEN ? "refused" : "by a right that is not the chart's";
  return `${describeRight(need)}, ${outcome}`;
}
