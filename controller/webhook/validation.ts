/**
 * Validates a resource before the API server stores it, together with the existing ones. It uses
 * the same parsers as the controller and the speakers. An error in the object leads to a refusal. A
 * conflict with other objects leads to a warning, because the next change may solve it.
 */

import {
  type BgpResources,
  type ConfiguredNodes,
  parseBgp,
} from "../../lib/config/bgp/parse-bgp.ts";
import { describeFieldError, type FieldError } from "../../lib/config/config.ts";
import { type ConfigResources, parseConfig } from "../../lib/config/parse-config.ts";
import {
  bfdProfiles,
  bgpAdvertisements,
  bgpPeers,
  communities,
  type CustomResource,
  ipAddressPools,
  l2Advertisements,
  type ResourceType,
} from "../../lib/kube/objects.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";
import type { ExistingObjects } from "./existing-objects.ts";
import type { AdmissionRequest, AdmissionResponse } from "./review.ts";
import {
  bgpAdvertisementWarnings,
  l2AdvertisementWarnings,
  peerWarnings,
  poolWarnings,
  type WarningContext,
} from "./warnings.ts";

interface Validation {
  readonly type: ResourceType<CustomResource>;
  readonly warnings?: (
    object: CustomResource,
    context: WarningContext,
  ) => Promise<readonly string[]>;
  readonly onDelete?: (
    request: AdmissionRequest,
    existing: ExistingObjects,
  ) => Promise<AdmissionResponse>;
}

/** How each kind is validated, by the path of its webhook. */
export const validations: ReadonlyMap<string, Validation> = new Map<string, Validation>([
  ["/validate-metallb-io-v1beta1-ipaddresspool", { type: ipAddressPools, warnings: poolWarnings }],
  [
    "/validate-metallb-io-v1beta1-l2advertisement",
    { type: l2Advertisements, warnings: l2AdvertisementWarnings },
  ],
  [
    "/validate-metallb-io-v1beta1-bgpadvertisement",
    { type: bgpAdvertisements, warnings: bgpAdvertisementWarnings },
  ],
  ["/validate-metallb-io-v1beta1-community", { type: communities }],
  ["/validate-metallb-io-v1beta1-bfdprofile", { type: bfdProfiles, onDelete: refuseWhileUsed }],
  ["/validate-metallb-io-v1beta2-bgppeer", { type: bgpPeers, warnings: peerWarnings }],
]);

type Resources = ConfigResources & Required<BgpResources>;

const KINDS: Readonly<Record<keyof Resources, ResourceType<CustomResource>>> = {
  pools: ipAddressPools,
  l2Advertisements,
  peers: bgpPeers,
  advertisements: bgpAdvertisements,
  communities,
  bfdProfiles,
};

/** Maximum number of errors, of conflicts, and of other warnings in one response. */
const MAX_ERRORS_SHOWN = 10;

/**
 * Decides whether the API server may create, update, or delete an object. The promise rejects if
 * the existing objects can't be listed. `context.namespace` is Herald's own namespace.
 */
export async function validate(
  validation: Validation,
  request: AdmissionRequest,
  context: { readonly namespace: string; readonly existing: ExistingObjects },
): Promise<AdmissionResponse> {
  const { namespace, existing } = context;
  const { object, oldObject, name, isDryRun } = request;
  const { type } = validation;
  if (request.operation === "DELETE") {
    return request.namespace === namespace && validation.onDelete !== undefined
      ? validation.onDelete(request, existing)
      : {};
  }
  if (object === undefined) return {};
  if (request.namespace !== namespace) {
    // Existing objects in other namespaces can be updated, for example to remove a finalizer.
    if (request.operation !== "CREATE") return {};
    return {
      refusal:
        `${type.kind} ${JSON.stringify(name)}: resource must be created in ${namespace} ` +
        "namespace, because Herald reads its configuration only there",
    };
  }
  if (oldObject !== undefined && changesNothing(oldObject, object)) return {};
  const [warnings = [], stored] = await Promise.all([
    validation.warnings?.(object, { existing, isDryRun }),
    listRelated(type, existing),
  ]);
  const change: ProposedChange = {
    kind: type.kind,
    name,
    before: withVersion(stored, { type, name }, oldObject),
    after: withVersion(stored, { type, name }, object),
  };
  let caused = errorsCausedBy(change, "any");
  // Lists of nodes are large, so the first check assumes that any selectors can overlap. The nodes
  // are listed only if that check finds a conflict between BGP objects, which is no conflict if the
  // objects select different nodes.
  if (caused.some(({ kind, isConflict }) => isConflict && kind.startsWith("BGP"))) {
    const nodes = await existing.nodes();
    const labels = nodes.map(({ metadata }) => metadata.labels);
    caused = errorsCausedBy(change, labels);
  }
  const errors = caused.filter(({ isConflict }) => !isConflict);
  const conflicts = caused
    .filter(({ isConflict }) => isConflict)
    .slice(0, MAX_ERRORS_SHOWN)
    .map(describeFieldError);
  return {
    warnings: [...warnings.slice(0, MAX_ERRORS_SHOWN), ...conflicts],
    ...(errors.length === 0 ? {} : { refusal: describe(errors) }),
  };
}

/**
 * Lists the objects that can conflict with one of this kind, and leaves the other kinds empty.
 * Peers and BFD profiles are independent of pools and advertisements. In a large configuration,
 * parsing all of them for each review would make a burst of reviews time out.
 */
async function listRelated(
  changed: ResourceType<CustomResource>,
  existing: ExistingObjects,
): Promise<Resources> {
  const isAboutSessions = (type: typeof changed): boolean =>
    type === bgpPeers || type === bfdProfiles;
  const lists = Object.entries(KINDS).map(async ([key, type]) => {
    const isRelated = isAboutSessions(type) === isAboutSessions(changed);
    return [key, isRelated ? await existing.list(type) : []];
  });
  return Object.fromEntries(await Promise.all(lists)) as Resources;
}

/** The resources with this version of one object, or without the object if it's undefined. */
function withVersion(
  resources: Resources,
  { type, name }: { readonly type: ResourceType<CustomResource>; readonly name: string },
  version: CustomResource | undefined,
): Resources {
  const keys = Object.keys(KINDS) as (keyof Resources)[];
  const key = keys.find((each) => KINDS[each] === type);
  if (key === undefined) return resources;
  const objects = resources[key].filter(({ metadata }) => metadata.name !== name);
  if (version !== undefined) objects.push({ ...version, metadata: { ...version.metadata, name } });
  return { ...resources, [key]: objects };
}

/** All resources before and after a change of one object. */
interface ProposedChange {
  readonly kind: string;
  readonly name: string;
  readonly before: Resources;
  readonly after: Resources;
}

/** The errors of the changed object, and the new errors of the others. */
function errorsCausedBy(
  { kind, name, before, after }: ProposedChange,
  nodes: ConfiguredNodes,
): readonly FieldError[] {
  const layer2 = parseConfig(before);
  const bgp = parseBgp(before, nodes);
  const known = new Set([...layer2.errors, ...bgp.errors].map(describeFieldError));
  const errors = [
    ...parseConfig(after, layer2.config).errors,
    ...parseBgp(after, nodes, bgp.config).errors,
  ];
  const isOwn = (error: FieldError): boolean => error.kind === kind && error.name === name;
  return errors.filter((error) => isOwn(error) || !known.has(describeFieldError(error)));
}

/**
 * Whether the change has no effect on the configuration: the object is being deleted, or its spec
 * and labels are the same.
 */
function changesNothing(oldObject: CustomResource, object: CustomResource): boolean {
  if (object.metadata.deletionTimestamp !== undefined) return true;
  // The API server writes the keys of both in the same order.
  const text = ({ spec, metadata: { labels = {} } }: CustomResource): string =>
    JSON.stringify({ spec, labels });
  return text(oldObject) === text(object);
}

function describe(errors: readonly FieldError[]): string {
  const shown = errors.slice(0, MAX_ERRORS_SHOWN).map(describeFieldError);
  const more = errors.length - shown.length;
  return [...shown, ...(more === 0 ? [] : [`and ${more} more`])].join("; ");
}

async function refuseWhileUsed(
  request: AdmissionRequest,
  existing: ExistingObjects,
): Promise<AdmissionResponse> {
  const peers = await existing.list(bgpPeers);
  const user = peers.find(
    ({ metadata, spec }) =>
      metadata.deletionTimestamp === undefined && fieldsOf(spec)["bfdProfile"] === request.name,
  );
  if (user === undefined) return {};
  return {
    refusal:
      `failed to delete BFDProfile ${JSON.stringify(request.name)}, used by BGPPeer ` +
      `${JSON.stringify(user.metadata.name)}. Remove spec.bfdProfile from that BGPPeer first`,
  };
}
