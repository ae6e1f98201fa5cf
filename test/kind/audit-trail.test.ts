import assert from "node:assert/strict";
import { describe, test } from "vitest";
import { type AuditedRequest, auditedRequests } from "./audit-trail.ts";

const SECOND = 1000;
const INSTALLED = 1 * SECOND;

interface Options {
  readonly at?: number;
  readonly code?: number;
  readonly user?: string;
  readonly url?: string;
  readonly objectRef?: object;
}

/** A line of an audit log. */
function line({
  at = 3,
  code = 200,
  user = "system:serviceaccount:metallb-system:herald-speaker",
  url = "/api/v1/services?limit=500",
  objectRef = { resource: "services", apiVersion: "v1" },
}: Options = {}): string {
  return JSON.stringify({
    stage: "ResponseComplete",
    verb: "list",
    requestURI: url,
    user: { username: user },
    ...(url === "/version" ? {} : { objectRef }),
    responseStatus: { code },
    requestReceivedTimestamp: new Date(at * SECOND).toISOString(),
  });
}

const LISTED: AuditedRequest = {
  user: "herald-speaker",
  verb: "list",
  group: "",
  resource: "services",
  code: 200,
};

describe("what Herald asked for, from an audit log", () => {
  test("is summarized: each kind of request once, without the requests of others", async () => {
    const log = [
      line(),
      line({ at: 4 }),
      "",
      line({ user: "system:node:node1" }),
      line({ user: "system:serviceaccount:metallb-system-2:herald-speaker" }),
      line({ url: "/version" }),
      line({
        objectRef: {
          apiGroup: "metallb.io",
          resource: "servicel2statuses",
          subresource: "status",
          namespace: "metallb-system",
          name: "l2-x",
        },
      }),
    ];
    assert.deepEqual(await auditedRequests(log, INSTALLED), [
      LISTED,
      { user: "herald-speaker", verb: "list", url: "/version", code: 200 },
      {
        user: "herald-speaker",
        verb: "list",
        group: "metallb.io",
        resource: "servicel2statuses",
        subresource: "status",
        namespace: "metallb-system",
        name: "l2-x",
        code: 200,
      },
    ]);
  });

  test("leaves out dry runs", async () => {
    const url = "/api/v1/namespaces/default/pods/web/status?dryRun=All";
    const log = [line({ url, code: 403 }), line()];
    assert.deepEqual(await auditedRequests(log, INSTALLED), [LISTED]);
  });

  test("leaves out what an administrator asks in a ServiceAccount's name", async () => {
    const asked = JSON.stringify({
      ...(JSON.parse(line()) as object),
      user: { username: "admin" },
      impersonatedUser: { username: "system:serviceaccount:metallb-system:herald-speaker" },
    });
    assert.deepEqual(await auditedRequests([asked], INSTALLED), []);
  });

  test("leaves out requests before the installation, but not denied ones after it", async () => {
    const log = [line({ at: 0.5 }), line({ at: 1.5, code: 403 })];
    assert.deepEqual(await auditedRequests(log, INSTALLED), [{ ...LISTED, code: 403 }]);
  });
});
