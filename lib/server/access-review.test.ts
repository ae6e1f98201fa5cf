import assert from "node:assert/strict";
import { beforeEach, test } from "vitest";
import { FakeKubeClient } from "../kube/client-fake.ts";
import { KubeError } from "../kube/client.ts";
import { subjectAccessReviews, tokenReviews } from "../kube/objects.ts";
import { FakeClock } from "../runtime/clock-fake.ts";
import { AccessReview } from "./access-review.ts";

const scraper = "system:serviceaccount:monitoring:prometheus";
let client = new FakeKubeClient();
let clock = new FakeClock();
let access = new AccessReview({ client, clock, path: "/metrics" });
/** Users that may read /metrics. */
let allowed = new Set<string>();

beforeEach(() => {
  client = new FakeKubeClient();
  clock = new FakeClock();
  access = new AccessReview({ client, clock, path: "/metrics" });
  allowed = new Set([scraper]);
  client.onReview(tokenReviews, (review) => {
    const username = { good: scraper, other: "system:serviceaccount:default:other" }[
      review.spec.token
    ];
    return {
      ...review,
      status:
        username === undefined
          ? { authenticated: false }
          : {
              authenticated: true,
              user: { username, uid: "1", groups: ["system:authenticated"], extra: { pod: ["p"] } },
            },
    };
  });
  client.onReview(subjectAccessReviews, (review) => ({
    ...review,
    status: { allowed: allowed.has(review.spec.user ?? "") },
  }));
});

const kindOf = async (token: string): Promise<string> =>
  (await access.check(`Bearer ${token}`)).kind;
const tokenReviewCount = (): number =>
  client.calls.filter(({ plural }) => plural === "tokenreviews").length;

test("without a bearer token, no review is sent", async () => {
  for (const header of [undefined, "", "Bearer", "Bearer a b", "Basic Z29vZA=="]) {
    const answer = await access.check(header);
    assert.equal(answer.kind, "unknown");
    assert.match(answer.message, /A token is required/);
  }
  assert.deepEqual(client.calls, []);
});

test("a TokenReview authenticates, and a SubjectAccessReview authorizes", async () => {
  assert.equal(await kindOf("good"), "allowed");
  assert.deepEqual(
    client.calls.map(({ body }) => body),
    [
      { metadata: { name: "" }, spec: { token: "good" } },
      {
        metadata: { name: "" },
        spec: {
          user: scraper,
          uid: "1",
          groups: ["system:authenticated"],
          extra: { pod: ["p"] },
          nonResourceAttributes: { path: "/metrics", verb: "get" },
        },
      },
    ],
  );
  const forbidden = await access.check("bearer other");
  assert.deepEqual(forbidden, {
    kind: "forbidden",
    message:
      "system:serviceaccount:default:other has no RBAC permission to read /metrics. " +
      'Bind it to a ClusterRole with the verb "get" on the nonResourceURL "/metrics".',
  });
  assert.equal(await kindOf("nonsense"), "unknown");
});

test("an allowed token is reviewed once a minute, others each time", async () => {
  await kindOf("good");
  await kindOf("other");
  await clock.advance(59_999);
  assert.equal(await kindOf("good"), "allowed");
  assert.equal(tokenReviewCount(), 2);
  allowed = new Set(["system:serviceaccount:default:other"]);
  assert.equal(await kindOf("other"), "allowed");
  await clock.advance(1);
  assert.equal(await kindOf("good"), "forbidden");
  client.outage(true);
  assert.equal(
    await kindOf("good"),
    "unavailable",
    "a token that lost its right isn't held during an outage",
  );
});

test("during an outage, only allowed tokens keep access, for ten minutes", async () => {
  await kindOf("good");
  client.outage(true);
  await clock.advance(599_999);
  assert.equal(await kindOf("good"), "allowed");
  const answer = await access.check("Bearer other");
  assert.equal(answer.kind, "unavailable");
  assert.match(answer.message, /^The access review for \/metrics failed: /);
  await clock.advance(1);
  assert.equal(await kindOf("good"), "unavailable");
  client.outage(false);
  assert.equal(await kindOf("other"), "forbidden");
});

test("names the RBAC permissions that Herald lacks", async () => {
  client.failNext({
    plural: "tokenreviews",
    error: new KubeError({ code: 403, reason: "Forbidden", message: "no" }),
  });
  const answer = await access.check("Bearer good");
  assert.equal(answer.kind, "unavailable");
  assert.match(answer.message, /create tokenreviews and subjectaccessreviews/);
});

test("a review times out after five seconds, before the scrape does", async () => {
  const silent = new AccessReview({
    client: { create: () => new Promise(() => {}) },
    clock,
    path: "/metrics",
  });
  const answer = silent.check("Bearer good");
  await clock.advance(5_000);
  assert.deepEqual(await answer, {
    kind: "unavailable",
    message: "The access review for /metrics timed out after 5 s.",
  });
});

test("a flood of invalid tokens is limited, and never blocks an allowed token", async () => {
  await kindOf("good");
  await clock.advance(60_000);
  const create = client.create.bind(client);
  let hanging = 0;
  client.create = (type, object) => {
    if (!JSON.stringify(object).includes("nonsense")) return create(type, object);
    hanging += 1;
    return new Promise(() => {});
  };
  const flood = Array.from({ length: 600 }, (_, index) => kindOf(`nonsense-${index}`));
  assert.equal(await kindOf("good"), "allowed");
  await clock.advance(5_000);
  assert.deepEqual(new Set(await Promise.all(flood)), new Set(["unavailable"]));
  assert.equal(
    await kindOf("nonsense"),
    "unavailable",
    "the API server still works on the first ones",
  );
  assert.equal(hanging, 2);
});
