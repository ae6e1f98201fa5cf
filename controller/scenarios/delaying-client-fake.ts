/** An API server whose watches, answers and changes are late, for the controller's tests. */

import {
  type KubeClient,
  KubeError,
  type ListOptions,
  type ObjectName,
  type PatchOptions,
  type WatchEvent,
  type WatchOptions,
} from "../../lib/kube/client.ts";
import type { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { type KubeObject, type ResourceType, services } from "../../lib/kube/objects.ts";
import type { World } from "./world-fake.ts";

/**
 * A fake Kubernetes client that delays the kinds of traffic chosen with `delay`, until `release` is
 * called. Everything else passes at once.
 */
export class DelayingClient implements KubeClient {
  readonly #inner: FakeKubeClient;
  readonly get: KubeClient["get"];
  readonly create: KubeClient["create"];
  readonly delete: KubeClient["delete"];
  readonly probe: KubeClient["probe"];
  readonly checkConnection = (): void => {};
  /** Called after each patch, before its answer. `before`: the object without the patch. */
  onPatched: (name: ObjectName, plural: string, before: KubeObject | undefined) => void = () => {};
  /** The error that a patch ends with when its answer gets lost. */
  lostAnswer = new KubeError({ code: 0, reason: "Unreachable", message: "the answer got lost" });
  /** Number of answers to patches of Services that will get lost. The patches take effect. */
  answersToLose = 0;
  /** Whether the API server refuses this patch of a Service. */
  refuses: (name: ObjectName, patch: object) => boolean = () => false;
  readonly #delayed = new Set<string>();
  #release: (() => void)[] = [];

  constructor(inner: FakeKubeClient) {
    this.#inner = inner;
    this.get = inner.get.bind(inner);
    this.create = inner.create.bind(inner);
    this.delete = inner.delete.bind(inner);
    this.probe = inner.probe.bind(inner);
  }

  /**
   * Starts to delay one kind of traffic for the resource `plural`: the events of a "watch", or the
   * responses to a "list" or a "patch". With "change", patches wait before they even take effect.
   */
  delay(verb: "watch" | "list" | "patch" | "change", plural = "services"): void {
    this.#delayed.add(`${verb} ${plural}`);
  }

  /** Ends all delays. */
  release(): void {
    this.#delayed.clear();
    for (const release of this.#release.splice(0)) release();
  }

  async list<T extends KubeObject>(
    type: ResourceType<T>,
    options?: ListOptions,
  ): Promise<{ items: T[]; resourceVersion: string }> {
    const answer = await this.#inner.list(type, options);
    await this.#wait(`list ${type.plural}`);
    return answer;
  }

  async patch<T extends KubeObject>(
    type: ResourceType<T>,
    name: ObjectName,
    patch: object,
    options?: PatchOptions,
  ): Promise<T> {
    await this.#wait(`change ${type.plural}`);
    if (type.plural === "services" && this.refuses(name, patch)) {
      throw new KubeError({ code: 422, reason: "Invalid", message: "refused" });
    }
    const before = this.#inner.peek(type, name);
    const answer = await this.#inner.patch(type, name, patch, options);
    this.onPatched(name, type.plural, before);
    if (type.plural === "services" && this.answersToLose-- > 0) throw this.lostAnswer;
    await this.#wait(`patch ${type.plural}`);
    return answer;
  }

  async *watch<T extends KubeObject>(
    type: ResourceType<T>,
    options: WatchOptions,
  ): AsyncGenerator<WatchEvent<T>> {
    for await (const event of this.#inner.watch(type, options)) {
      await this.#wait(`watch ${type.plural}`);
      yield event;
    }
  }

  async #wait(what: string): Promise<void> {
    if (this.#delayed.has(what)) await new Promise<void>((resolve) => this.#release.push(resolve));
  }
}

/** A DelayingClient that records after each patch whether two Services have the same address. */
export class DuplicateDetectingClient extends DelayingClient {
  readonly duplicates: string[] = [];

  constructor(world: World) {
    super(world.client);
    this.onPatched = () => {
      const shown = world.client
        .peekAll(services)
        .flatMap(({ status }) => (status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip));
      if (new Set(shown).size < shown.length) this.duplicates.push(shown.join(","));
    };
  }
}
