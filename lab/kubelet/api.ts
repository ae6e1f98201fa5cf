import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { createInterface } from "node:readline";
import { apiServerUrl, readToken } from "../cluster/control-plane.ts";
import type { LabFolder } from "../cluster/state.ts";
import { pause } from "../poll.ts";

/** The parts of Kubernetes objects that the lab reads; everything else passes through. */
export interface ApiObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly resourceVersion?: string;
    readonly deletionTimestamp?: string;
    readonly deletionGracePeriodSeconds?: number;
    readonly ownerReferences?: readonly { readonly uid: string; readonly kind: string }[];
  };
}

/** The API server returned an error. `status` is the HTTP status, such as 404 or 409. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** A change of one object, as a watch reports it. */
export interface WatchEvent<T> {
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly object: T;
}

/**
 * A minimal Kubernetes client that acts as the lab's administrator. It works in the control host's
 * namespace. It's separate from Herald's client, because the lab must not use the code that it
 * tests.
 */
export class Api {
  readonly #agent: Agent;
  readonly #url: string;
  readonly #token: string;

  constructor(folder: LabFolder) {
    this.#agent = new Agent({
      keepAlive: true,
      maxSockets: 16,
      ca: readFileSync(folder.certificate),
    });
    this.#url = apiServerUrl(folder);
    this.#token = readToken(folder);
  }

  /**
   * Sends a request, and returns the parsed response. The body is sent as JSON, and with PATCH as a
   * strategic merge patch.
   *
   * @throws ApiError when the API server refuses the request, and Error when it can't be reached.
   */
  async call(
    method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE",
    path: string,
    body?: unknown,
  ): Promise<unknown> {
    const response = await this.#open(method, path, body);
    let text = "";
    for await (const chunk of response.setEncoding("utf8")) text += String(chunk);
    const status = response.statusCode ?? 0;
    if (status >= 300) {
      throw new ApiError(status, `${method} ${path}: ${status} ${text.slice(0, 300)}`);
    }
    return text === "" ? undefined : JSON.parse(text);
  }

  /**
   * Reports every object of a collection, and its changes. After a lost watch, it lists the objects
   * again, and reports missing ones as deleted.
   *
   * @param collection path such as `/api/v1/pods`.
   */
  async watchForever<T extends ApiObject>(
    collection: string,
    onEvent: (event: WatchEvent<T>) => void,
  ): Promise<never> {
    const known = new Map<string, T>();
    for (;;) {
      try {
        await this.#listAndWatch(collection, known, onEvent);
      } catch {
        // The API server is down or is restarting. The next list makes up for the missed events.
      }
      await pause(RELIST_PAUSE_MS);
    }
  }

  async #listAndWatch<T extends ApiObject>(
    collection: string,
    known: Map<string, T>,
    onEvent: (event: WatchEvent<T>) => void,
  ): Promise<void> {
    const list = (await this.call("GET", collection)) as {
      items: T[];
      metadata: { resourceVersion: string };
    };
    const present = new Set(list.items.map(keyOf));
    for (const [key, object] of known) {
      if (!present.has(key)) applyEvent(known, { type: "DELETED", object }, onEvent);
    }
    for (const object of list.items) applyEvent(known, { type: "MODIFIED", object }, onEvent);
    const response = await this.#open(
      "GET",
      `${collection}?watch=1&resourceVersion=${list.metadata.resourceVersion}`,
    );
    try {
      if (response.statusCode !== 200) return;
      for await (const line of createInterface({ input: response })) {
        const event = JSON.parse(line) as WatchEvent<T> | { readonly type: "ERROR" };
        if (event.type === "ERROR") return;
        applyEvent(known, event, onEvent);
      }
    } finally {
      response.destroy();
    }
  }

  #open(method: string, path: string, body?: unknown): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const headers: Record<string, string> = { Authorization: `Bearer ${this.#token}` };
      const text = body === undefined ? undefined : JSON.stringify(body);
      if (text !== undefined) {
        headers["Content-Type"] =
          method === "PATCH" ? "application/strategic-merge-patch+json" : "application/json";
        // Node frames the body of a DELETE only when its length is given.
        headers["Content-Length"] = String(Buffer.byteLength(text));
      }
      const call = request(`${this.#url}${path}`, { method, headers, agent: this.#agent }, resolve);
      call.on("error", reject);
      call.end(text);
    });
  }
}

const RELIST_PAUSE_MS = 300;

/** Identifies an object by its uid, because a new object can have the name of a deleted one. */
function keyOf(object: ApiObject): string {
  return object.metadata.uid ?? `${object.metadata.namespace ?? ""}/${object.metadata.name}`;
}

function applyEvent<T extends ApiObject>(
  known: Map<string, T>,
  event: WatchEvent<T>,
  onEvent: (event: WatchEvent<T>) => void,
): void {
  const key = keyOf(event.object);
  if (event.type === "DELETED") known.delete(key);
  else known.set(key, event.object);
  onEvent(event);
}
