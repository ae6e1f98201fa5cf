import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { HttpRefusal } from "./json-server.ts";
import { decodeAdmissionReview, encodeAdmissionReview, ReviewError } from "./review.ts";
import { webhookRoutes } from "./routes.ts";

const envelope = { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview" };
const created = {
  uid: "u",
  operation: "CREATE",
  namespace: "n",
  name: "x",
  object: { metadata: { name: "x" } },
};

describe("an AdmissionReview", () => {
  test("is read from what an API server sends", () => {
    // As kube-apiserver sends it, shortened.
    const review = {
      ...envelope,
      request: {
        uid: "705ab4f5-6393-11e8-b7cc-42010a800002",
        kind: { group: "metallb.io", version: "v1beta1", kind: "IPAddressPool" },
        resource: { group: "metallb.io", version: "v1beta1", resource: "ipaddresspools" },
        name: "p",
        namespace: "metallb-system",
        operation: "CREATE",
        userInfo: { username: "admin", groups: ["system:masters"] },
        object: {
          apiVersion: "metallb.io/v1beta1",
          kind: "IPAddressPool",
          metadata: {
            name: "p",
            namespace: "metallb-system",
            creationTimestamp: null,
            managedFields: [{}],
          },
          spec: { addresses: ["10.0.0.0/24"] },
        },
        oldObject: null,
        dryRun: false,
        options: { kind: "CreateOptions", apiVersion: "meta.k8s.io/v1" },
      },
    };
    expect(decodeAdmissionReview(review)).toMatchObject({
      uid: "705ab4f5-6393-11e8-b7cc-42010a800002",
      operation: "CREATE",
      namespace: "metallb-system",
      name: "p",
      object: { metadata: { name: "p" }, spec: { addresses: ["10.0.0.0/24"] } },
      oldObject: undefined,
    });
  });

  test("names an object by its prefix that has no name yet", () => {
    const object = { metadata: { generateName: "pool-", namespace: "n" } };
    expect(
      decodeAdmissionReview({ ...envelope, request: { ...created, name: "", object } }),
    ).toMatchObject({ name: "pool-", namespace: "n" });
  });

  test.each([
    [null, "the body: "],
    [{}, "apiVersion: "],
    [{ ...envelope, apiVersion: "admission.k8s.io/v1beta1", request: created }, "apiVersion: "],
    [{ ...envelope, kind: "ConversionReview", request: created }, "kind: "],
    [envelope, "request: "],
    [{ ...envelope, request: { ...created, uid: 7 } }, "request.uid: "],
    [{ ...envelope, request: { ...created, operation: "PATCH" } }, "request.operation: "],
    [{ ...envelope, request: { ...created, object: undefined } }, "request.object: is missing"],
    [{ ...envelope, request: { ...created, object: [] } }, "request.object"],
    [{ ...envelope, request: { ...created, object: {} } }, "request.object.metadata: "],
    [
      { ...envelope, request: { ...created, object: { metadata: { name: {} } } } },
      "request.object.metadata.name: ",
    ],
    [
      { ...envelope, request: { ...created, object: { metadata: { labels: { a: 1 } } } } },
      "request.object.metadata.labels.a: ",
    ],
  ])("%j is refused: %s", (body, message) => {
    expect(() => decodeAdmissionReview(body)).toThrow(ReviewError);
    expect(() => decodeAdmissionReview(body)).toThrow(message);
  });
});

test("whatever is sent, the answer is an answer or a refusal", async () => {
  const routes = webhookRoutes({ client: new FakeKubeClient(), namespace: "n" });
  const object = fc.record(
    {
      metadata: fc.oneof(
        fc.record({ name: fc.oneof(fc.string(), fc.jsonValue()), labels: fc.jsonValue() }),
        fc.jsonValue(),
      ),
      spec: fc.jsonValue(),
    },
    { requiredKeys: [] },
  );
  const request = fc.record(
    {
      uid: fc.oneof(fc.constant("u"), fc.jsonValue()),
      operation: fc.constantFrom("CREATE", "UPDATE", "DELETE", "x"),
      namespace: fc.constantFrom("n", "m", ""),
      name: fc.string(),
      object: fc.oneof(object, fc.jsonValue()),
      oldObject: fc.oneof(object, fc.constant(null)),
    },
    { requiredKeys: [] },
  );
  // Also generate well-formed requests, because few arbitrary ones get as far as the parsers.
  const sound = fc.record({
    uid: fc.constant("u"),
    operation: fc.constantFrom("CREATE", "DELETE"),
    namespace: fc.constant("n"),
    name: fc.string(),
    object: fc.record({ metadata: fc.constant({ name: "x" }), spec: fc.jsonValue() }),
  });
  const body = fc.oneof(
    fc.record({
      apiVersion: fc.constant("admission.k8s.io/v1"),
      kind: fc.constant("AdmissionReview"),
      request: sound,
    }),
    fc.record({
      apiVersion: fc.constant("admission.k8s.io/v1"),
      kind: fc.constant("AdmissionReview"),
      request: fc.oneof(request, fc.jsonValue()),
    }),
    fc.jsonValue(),
  );
  let answered = 0;
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...routes.keys()), body, async (path, sent) => {
      try {
        const answer = await routes.get(path)?.(JSON.parse(JSON.stringify(sent)));
        expect(answer).toHaveProperty("response.uid");
        answered++;
      } catch (error) {
        if (!(error instanceof HttpRefusal && error.code === 400)) throw error;
      }
    }),
    { numRuns: 1000 },
  );
  expect(answered, "no input came so far").toBeGreaterThan(0);
});

test("a long warning ends after a whole word", () => {
  const review = encodeAdmissionReview({ uid: "u" }, { warnings: ["words ".repeat(100)] });
  expect(review).toMatchObject({ response: { warnings: [`${"words ".repeat(41)}words...`] } });
});
