import { beforeEach, expect, test } from "vitest";
import { KubeError } from "../kube/client.ts";
import { FakeKubeClient } from "../kube/fake/client-fake.ts";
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
    expect.assert(answer.kind === "unknown");
    expect(answer.message).toMatch(/A token is required/);
  }
  expect(client.calls).toStrictEqual([]);
});

test("a TokenReview authenticates, and a SubjectAccessReview authorizes", async () => {
  expect(await kindOf("good")).toBe("allowed");
  expect(client.calls.map(({ body }) => body)).toStrictEqual([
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
  ]);
  const forbidden = await access.check("bearer other");
  expect(forbidden).toStrictEqual({
    kind: "forbidden",
    message:
      "system:serviceaccount:default:other has no RBAC permission to read /metrics. " +
      'Bind it to a ClusterRole with the verb "get" on the nonResourceURL "/metrics".',
  });
  expect(await kindOf("nonsense")).toBe("unknown");
});

test("an allowed token is reviewed once a minute, others each time", async () => {
  await kindOf("good");
  await kindOf("other");
  await clock.advance(59_999);
  expect(await kindOf("good")).toBe("allowed");
  expect(tokenReviewCount()).toBe(2);
  allowed = new Set(["system:serviceaccount:default:other"]);
  expect(await kindOf("other")).toBe("allowed");
  await clock.advance(1);
  expect(await kindOf("good")).toBe("forbidden");
  client.outage(true);
  expect(await kindOf("good"), "a token that lost its right isn't allowed during an outage").toBe(
    "unavailable",
  );
});

test("during an outage, only allowed tokens keep access, for ten minutes", async () => {
  await kindOf("good");
  client.outage(true);
  await clock.advance(599_999);
  expect(await kindOf("good")).toBe("allowed");
  const answer = await access.check("Bearer other");
  expect.assert(answer.kind === "unavailable");
  expect(answer.message).toMatch(/^The access review for \/metrics failed: /);
  await clock.advance(1);
  expect(await kindOf("good")).toBe("unavailable");
  client.outage(false);
  expect(await kindOf("other")).toBe("forbidden");
});

test("names the RBAC permissions that Herald lacks", async () => {
  client.failNext({
    plural: "tokenreviews",
    error: new KubeError({ code: 403, reason: "Forbidden", message: "no" }),
  });
  const answer = await access.check("Bearer good");
  expect.assert(answer.kind === "unavailable");
  expect(answer.message).toMatch(/create tokenreviews and subjectaccessreviews/);
});

test("a review times out after five seconds, before the scrape does", async () => {
  const silent = new AccessReview({
    client: { create: () => new Promise(() => {}) },
    clock,
    path: "/metrics",
  });
  const answer = silent.check("Bearer good");
  await clock.advance(5_000);
  expect(await answer).toStrictEqual({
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
  expect(await kindOf("good")).toBe("allowed");
  await clock.advance(5_000);
  expect(new Set(await Promise.all(flood))).toStrictEqual(new Set(["unavailable"]));
  expect(await kindOf("nonsense"), "the API server still works on the first ones").toBe(
    "unavailable",
  );
  expect(hanging).toBe(2);
});
