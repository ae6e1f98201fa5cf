import assert from "node:assert/strict";
import { describe, test } from "vitest";
import { findProgram } from "../../lab/programs.ts";
import type { AuditedRequest } from "../kind/audit-trail.ts";
import { renderedObjects, type Rendered, type Rule } from "./objects.ts";
import {
  comparePermissions,
  describePermission,
  type Permission,
  permissionsOf,
} from "./permissions.ts";

const HOME = "metallb-system";

function workload(serviceAccountName: string): Rendered {
  return {
    kind: "Deployment",
    metadata: { name: serviceAccountName },
    spec: { template: { spec: { containers: [], serviceAccountName } } },
  };
}

/** A role and its binding to a ServiceAccount, in a namespace or in the cluster. */
function bound(user: string, namespace: string | undefined, rules: readonly Rule[]): Rendered[] {
  const prefix = namespace === undefined ? "Cluster" : "";
  const metadata = { name: user, ...(namespace === undefined ? {} : { namespace }) };
  const binding = {
    kind: `${prefix}RoleBinding`,
    metadata,
    roleRef: { kind: `${prefix}Role`, name: user },
    subjects: [{ kind: "ServiceAccount", name: user, namespace: HOME }],
  };
  return [{ kind: `${prefix}Role`, metadata, rules }, binding];
}

const RULES: readonly Rule[] = [
  { apiGroups: [""], resources: ["services", "nodes"], verbs: ["list", "watch"] },
  { nonResourceURLs: ["/version"], verbs: ["get"] },
];
const OWN_RULES: readonly Rule[] = [
  { apiGroups: [""], resources: ["secrets"], resourceNames: ["key"], verbs: ["get"] },
  { apiGroups: ["metallb.io"], resources: ["states", "states/status"], verbs: ["create", "patch"] },
];
const OBJECTS = [
  workload("c"),
  ...bound("c", undefined, RULES),
  ...bound("c", HOME, OWN_RULES),
  ...bound("prometheus", HOME, RULES),
];

const SERVICES = { user: "c", group: "", resource: "services", code: 200 } as const;
const STATES = {
  user: "c",
  group: "metallb.io",
  resource: "states",
  namespace: HOME,
  name: "x",
} as const;
/** Requests that need every permission in OBJECTS. */
const REQUESTS: readonly AuditedRequest[] = [
  { ...SERVICES, verb: "list" },
  { ...SERVICES, verb: "watch" },
  { ...SERVICES, verb: "list", resource: "nodes" },
  { ...SERVICES, verb: "watch", resource: "nodes" },
  { user: "c", verb: "get", url: "/version", code: 200 },
  {
    user: "c",
    verb: "get",
    group: "",
    resource: "secrets",
    namespace: HOME,
    name: "key",
    code: 404,
  },
  { ...STATES, verb: "patch", code: 201 },
  { ...STATES, verb: "patch", subresource: "status", code: 200 },
  { ...STATES, verb: "create", subresource: "status", code: 201 },
];

function compare(
  requests: readonly AuditedRequest[],
  objects: readonly Rendered[] = OBJECTS,
  more: object = {},
): ReturnType<typeof comparePermissions> {
  return comparePermissions({ permissions: permissionsOf(objects), requests, home: HOME, ...more });
}

describe("permissions that objects give", () => {
  test("belong to the workloads' ServiceAccounts, each one verb on one resource", () => {
    assert.deepEqual(permissionsOf(OBJECTS).map(describePermission), [
      "c: list services",
      "c: list nodes",
      "c: watch services",
      "c: watch nodes",
      "c: get /version",
      `c: get secrets in ${HOME} named key`,
      `c: create states.metallb.io in ${HOME}`,
      `c: create states/status.metallb.io in ${HOME}`,
      `c: patch states.metallb.io in ${HOME}`,
      `c: patch states/status.metallb.io in ${HOME}`,
    ]);
  });

  test("count once, whichever role gives them", () => {
    assert.deepEqual(permissionsOf([...OBJECTS, ...OBJECTS]), permissionsOf(OBJECTS));
  });

  test("need the role that is bound", () => {
    assert.throws(
      () => permissionsOf(OBJECTS.filter(({ kind }) => kind !== "Role")),
      /there is no Role c/,
    );
  });
});

describe("permissions against requests", () => {
  test("meet when each permission was needed and each need was met", () => {
    assert.deepEqual(compare(REQUESTS), { missing: [], surplus: [], staleExemptions: [] });
  });

  test.each(
    REQUESTS.map(
      (request, index) => [`${request.verb} ${request.resource ?? request.url}`, index] as const,
    ),
  )("show what is left over without a request: %s", (_, index) => {
    const { missing, surplus } = compare(REQUESTS.toSpliced(index, 1));
    assert.deepEqual(missing, []);
    assert.ok(surplus.length > 0);
  });

  test("show a verb that was added for nothing", () => {
    const { surplus } = compare(REQUESTS, [
      ...OBJECTS,
      ...bound("c", "kube-system", [
        { apiGroups: [""], resources: ["secrets"], verbs: ["list"] },
      ]).map((object) => ({
        ...object,
        metadata: { ...object.metadata, name: "c2" },
        roleRef: { kind: "Role", name: "c2" },
      })),
    ]);
    assert.deepEqual(surplus, ["c: list secrets in kube-system"]);
  });

  test("call a permission everywhere left over when its own namespace was enough", () => {
    const requests = REQUESTS.map((request) =>
      request.resource === "services" ? { ...request, namespace: HOME } : request,
    );
    assert.deepEqual(compare(requests).surplus, ["c: list services", "c: watch services"]);
  });

  test("don't count a permission for another object, namespace, or user", () => {
    const secret = REQUESTS.find(({ resource }) => resource === "secrets");
    assert.ok(secret);
    for (const change of [{ name: "other" }, { namespace: "default" }]) {
      const { missing, surplus } = compare(
        REQUESTS.map((request) => (request === secret ? { ...secret, ...change } : request)),
      );
      assert.equal(missing.length, 1);
      assert.match(missing[0] ?? "", /by a permission that is not the chart's$/);
      assert.deepEqual(surplus, [`c: get secrets in ${HOME} named key`]);
    }
    assert.deepEqual(
      compare(
        REQUESTS.map((request) =>
          request === secret ? { ...secret, user: "prometheus" } : request,
        ),
      ),
      { missing: [], surplus: [`c: get secrets in ${HOME} named key`], staleExemptions: [] },
    );
  });

  test("show a request that was refused, and don't take it for a use", () => {
    const refused = REQUESTS.map((request) =>
      request.url === "/version" ? { ...request, code: 403 } : request,
    );
    assert.deepEqual(compare(refused), {
      missing: ["c: get /version, refused"],
      surplus: ["c: get /version"],
      staleExemptions: [],
    });
  });

  test("allow an exempt permission to be unused, and report stale exemptions", () => {
    const exemptions = [{ permission: "c: get /version", why: "for this test" }];
    assert.deepEqual(
      compare(
        REQUESTS.filter(({ url }) => url === undefined),
        OBJECTS,
        { exemptions },
      ),
      { missing: [], surplus: [], staleExemptions: [] },
    );
    assert.deepEqual(compare(REQUESTS, OBJECTS, { exemptions }).staleExemptions, [
      "c: get /version",
    ]);
  });
});

describe.skipIf(findProgram("helm") === undefined)("the chart's permissions", () => {
  const permissions = (values: object): Permission[] =>
    permissionsOf(renderedObjects({ values: JSON.stringify(values) }));

  test("are those of its two programs, none for every verb, group or resource", () => {
    const all = permissions({});
    assert.deepEqual([...new Set(all.map(({ user }) => user))].toSorted(), [
      "herald-controller",
      "herald-speaker",
    ]);
    assert.ok(
      !all.some(({ verb, group, resource, url }) =>
        [verb, group, resource, url].some((word) => word?.includes("*")),
      ),
    );
  });

  test("fail the comparison as soon as a verb is added without a need", () => {
    const objects = renderedObjects();
    const requests = permissionsOf(objects).map(({ resource, ...permission }): AuditedRequest => {
      const [base, subresource] = (resource ?? "").split("/");
      return {
        ...permission,
        ...(resource === undefined ? {} : { resource: base ?? "" }),
        ...(subresource === undefined ? {} : { subresource }),
        code: 200,
      };
    });
    assert.deepEqual(compare(requests, objects), { missing: [], surplus: [], staleExemptions: [] });
    const wider = objects.map((object) =>
      object.kind === "Role" && object.metadata.name === "herald-speaker"
        ? {
            ...object,
            rules:
              object.rules?.map((rule) =>
                rule.resources?.includes("pods") === true
                  ? { ...rule, verbs: [...rule.verbs, "delete"] }
                  : rule,
              ) ?? [],
          }
        : object,
    );
    assert.deepEqual(compare(requests, wider), {
      missing: [],
      surplus: [`herald-speaker: delete pods in ${HOME}`],
      staleExemptions: [],
    });
    const narrower = objects.map((object) =>
      object.kind === "Role" && object.metadata.name === "herald-speaker"
        ? { ...object, rules: [] }
        : object,
    );
    assert.ok(
      compare(requests, narrower).missing.includes(
        `herald-speaker: list pods in ${HOME}, by a permission that is not the chart's`,
      ),
    );
  });

  test("let only the speaker list Secrets, and neither program change pods, nodes or roles", () => {
    const all = permissions({ crds: { enabled: false } });
    assert.deepEqual(
      all
        .filter(
          ({ resource, verb, name }) =>
            resource === "secrets" && verb !== "create" && name === undefined,
        )
        .map(describePermission),
      ["list", "watch"].map((verb) => `herald-speaker: ${verb} secrets in ${HOME}`),
    );
    const ofSecrets = (passwordSecrets: readonly string[]): string[] =>
      permissions({ speaker: { passwordSecrets } })
        .filter(({ user, resource }) => user === "herald-speaker" && resource === "secrets")
        .filter(({ name }) => name !== "herald-memberlist")
        .map(describePermission);
    assert.deepEqual(
      ofSecrets(["router"]),
      ["list", "watch"].map((verb) => `herald-speaker: ${verb} secrets in ${HOME} named router`),
    );
    assert.deepEqual(ofSecrets([]), []);
    const sensitive = /^(pods|nodes|services$|(cluster)?role(s|bindings)|serviceaccounts)/;
    const changing = all.filter(
      ({ verb, resource = "" }) =>
        !["get", "list", "watch"].includes(verb) && sensitive.test(resource),
    );
    // The controller may patch the status of pods, but an admission policy limits how.
    assert.deepEqual(changing.map(describePermission), ["herald-controller: patch pods/status"]);
  });
});
