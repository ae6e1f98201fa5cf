/**
 * Compares the RBAC permissions that a chart grants to Herald's programs with their requests to the
 * API server. Pure.
 */
import type { AuditedRequest } from "../kind/audit-trail.ts";
import type { Rendered } from "./objects.ts";

const HTTP_CREATED = 201;
const HTTP_FORBIDDEN = 403;

/** An RBAC permission of a ServiceAccount: one verb on one resource, or on one URL. */
export interface Permission {
  /** Name of the ServiceAccount. */
  readonly user: string;
  readonly verb: string;
  readonly group?: string;
  /** The resource, with its subresource if any, such as `services/status`. */
  readonly resource?: string;
  /** The namespace. If it's absent, the permission applies everywhere. */
  readonly namespace?: string;
  /** If set, the permission applies only to the object with this name. */
  readonly name?: string;
  readonly url?: string;
}

/**
 * A permission that can be unused, and the reason. `permission` has the format of
 * `describePermission`.
 */
export interface Exemption {
  readonly permission: string;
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
export function permissionsOf(objects: readonly Rendered[]): Permission[] {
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
  const permissions = objects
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
  // The verb "obey" grants nothing. It only marks whom Herald's admission policies restrict.
  return withoutDuplicates(permissions.filter(({ verb }) => verb !== "obey"));
}

function expand(
  user: string,
  rules: NonNullable<Rendered["rules"]>,
  namespace: string | undefined,
): Permission[] {
  const place = namespace === undefined ? {} : { namespace };
  return rules.flatMap(
    ({ verbs, apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [] }) =>
      verbs.flatMap((verb): Permission[] => [
        ...nonResourceURLs.map((url) => ({ user, verb, url })),
        ...apiGroups.flatMap((group) =>
          resources.flatMap((resource) => {
            const permission = { user, verb, group, resource, ...place };
            return resourceNames.length === 0
              ? [permission]
              : resourceNames.map((name) => ({ ...permission, name }));
          }),
        ),
      ]),
  );
}

/** Removes the permissions that several roles repeat. */
function withoutDuplicates(permissions: readonly Permission[]): Permission[] {
  return [
    ...new Map(
      permissions.map((permission) => [describePermission(permission), permission]),
    ).values(),
  ];
}

/** A permission as text: "herald-speaker: get secrets in metallb-system named x". */
export function describePermission({
  user,
  verb,
  group = "",
  resource,
  namespace,
  name,
  url,
}: Permission): string {
  const what = url ?? (group === "" ? resource : `${resource}.${group}`);
  const inNamespace = namespace === undefined ? "" : ` in ${namespace}`;
  const named = name === undefined ? "" : ` named ${name}`;
  return `${user}: ${verb} ${what}${inNamespace}${named}`;
}

/** The differences between granted permissions and audited requests. Empty lists mean none. */
export interface PermissionComparison {
  /** Requests that were denied, or that only the permissions of others allow. */
  readonly missing: readonly string[];
  /**
   * Permissions that no request needed. This includes cluster-wide ones that were used only in
   * Herald's namespace.
   */
  readonly surplus: readonly string[];
  /** Exemptions that aren't needed, because their permission was used or doesn't exist. */
  readonly staleExemptions: readonly string[];
}

/**
 * Compares permissions with requests. A patch that created its object (code 201, a server-side
 * apply) also needed the verb `create`.
 *
 * @param home Herald's namespace
 */
export function comparePermissions({
  permissions,
  requests,
  home,
  exemptions = [],
}: {
  readonly permissions: readonly Permission[];
  readonly requests: readonly AuditedRequest[];
  readonly home: string;
  readonly exemptions?: readonly Exemption[];
}): PermissionComparison {
  const users = new Set(permissions.map(({ user }) => user));
  const needs = requests.filter(({ user }) => users.has(user)).flatMap(needsOf);
  const missing = needs.filter(
    (need) =>
      need.code === HTTP_FORBIDDEN ||
      !(isPublic(need) || permissions.some((permission) => allows(permission, need))),
  );
  const met = needs.filter(({ code }) => code !== HTTP_FORBIDDEN);
  const unused = new Set(
    permissions
      .filter(
        (permission) =>
          !met.some(
            (need) =>
              allows(permission, need) &&
              (permission.namespace !== undefined || need.namespace !== home),
          ),
      )
      .map(describePermission),
  );
  const exempt = new Set(exemptions.map(({ permission }) => permission));
  return {
    missing: [...new Set(missing.map(describeNeed))].toSorted(),
    surplus: [...unused].filter((permission) => !exempt.has(permission)).toSorted(),
    staleExemptions: [...exempt].filter((permission) => !unused.has(permission)).toSorted(),
  };
}

/** The permission that a request needs. */
interface Need extends Permission {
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

/**
 * Whether Kubernetes allows the request to everybody, through its roles system:public-info-viewer
 * and system:basic-user.
 */
function isPublic({ url, resource }: Need): boolean {
  return url === "/readyz" || resource === "selfsubjectaccessreviews";
}

function allows(permission: Permission, need: Need): boolean {
  if (
    permission.user !== need.user ||
    permission.verb !== need.verb ||
    permission.url !== need.url ||
    permission.resource !== need.resource ||
    permission.group !== need.group
  ) {
    return false;
  }
  if (permission.namespace !== undefined && permission.namespace !== need.namespace) return false;
  return permission.name === undefined || permission.name === need.name;
}

function describeNeed(need: Need): string {
  const outcome =
    need.code === HTTP_FORBIDDEN ? "refused" : "by a permission that is not the chart's";
  return `${describePermission(need)}, ${outcome}`;
}
