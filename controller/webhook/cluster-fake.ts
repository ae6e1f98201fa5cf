/** A fake API server that calls the webhooks, for their tests. */
import assert from "node:assert/strict";
import { expect } from "vitest";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import {
  bfdProfiles,
  bgpAdvertisements,
  bgpPeers,
  communities,
  type CustomResource,
  ipAddressPools,
  l2Advertisements,
  nodes,
  type ResourceType,
} from "../../lib/kube/objects.ts";
import { webhookRoutes } from "./routes.ts";

const namespace = "metallb-system";
/** A kind that the webhooks validate, spelled as in the path of its webhook. */
export type Kind =
  | "ipaddresspool"
  | "l2advertisement"
  | "bgpadvertisement"
  | "community"
  | "bfdprofile"
  | "bgppeer";
/** The resource type of each kind that the webhooks validate. */
export const types: Readonly<Record<Kind, ResourceType<CustomResource>>> = {
  ipaddresspool: ipAddressPools,
  l2advertisement: l2Advertisements,
  bgpadvertisement: bgpAdvertisements,
  community: communities,
  bfdprofile: bfdProfiles,
  bgppeer: bgpPeers,
};

/** Builds a custom resource in Herald's namespace. */
export function object(name: string, spec?: unknown, metadata: object = {}): CustomResource {
  return { metadata: { namespace, name, ...metadata }, ...(spec === undefined ? {} : { spec }) };
}

interface Answer {
  readonly uid: string;
  readonly allowed: boolean;
  readonly status?: { readonly message: string; readonly code: number };
  readonly warnings?: readonly string[];
}

/** A fake API server that stores objects, and sends AdmissionReviews to the webhooks' handlers. */
export class Cluster {
  readonly client = new FakeKubeClient();
  readonly #routes = webhookRoutes({ client: this.client, namespace });

  /** Stores an object without asking the webhooks. */
  has(kind: Kind, name: string, spec: unknown, metadata: object = {}): this {
    this.client.put(types[kind], object(name, spec, metadata));
    return this;
  }

  /** Stores a Node with these labels. */
  node(name: string, labels: Record<string, string>): this {
    this.client.put(nodes, { metadata: { name, labels } });
    return this;
  }

  async sendReview(kind: Kind, request: object): Promise<Answer> {
    const version = kind === "bgppeer" ? "v1beta2" : "v1beta1";
    const route = this.#routes.get(`/validate-metallb-io-${version}-${kind}`);
    assert.ok(route !== undefined);
    const review = await route({
      apiVersion: "admission.k8s.io/v1",
      kind: "AdmissionReview",
      request: { uid: "u-1", namespace, ...request },
    });
    expect(review).toMatchObject({
      apiVersion: "admission.k8s.io/v1",
      kind: "AdmissionReview",
      response: { uid: "u-1" },
    });
    return (review as { response: Answer }).response;
  }

  /** Asks the webhook whether the object may be created. It doesn't store the object. */
  create(kind: Kind, name: string, spec: unknown, metadata: object = {}): Promise<Answer> {
    return this.sendReview(kind, {
      operation: "CREATE",
      name,
      object: object(name, spec, metadata),
      oldObject: null,
    });
  }

  /** Stores the object with the spec `from`, and asks the webhook whether it may change to `to`. */
  update(
    kind: Kind,
    name: string,
    { from, to, metadata = {} }: { from: unknown; to: unknown; metadata?: object },
  ): Promise<Answer> {
    this.client.put(types[kind], object(name, from));
    return this.sendReview(kind, {
      operation: "UPDATE",
      name,
      object: object(name, to, metadata),
      oldObject: object(name, from),
    });
  }
}
