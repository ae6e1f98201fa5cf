/**
 * The attacks of `hostile-cluster.ts`. Each one is bounded in time and number, and talks to
 * loopback only. The hostile user may create Services in one namespace; the hostile pod has no
 * credentials.
 */
import { Agent, request } from "node:https";
import { WEBHOOK_LIMITS } from "../../controller/webhook/port-limits.ts";
import { pause } from "../../lab/poll.ts";
import { PATIENCE_MS } from "../patience.ts";
import { attack, HOSTILE_CLIENTS } from "../ports/hostile-clients.ts";

/** The namespace of the hostile user. */
export const HOSTILE_NAMESPACE = "hostile";
/** An address that Services of the hostile user share. */
export const SHARED_ADDRESS = "10.9.0.1";

/** The API server that an attack uses, and how long the attack may last. */
export interface AttackTarget {
  /** The URL of the API server. */
  readonly url: string;
  /** Token of the hostile user. */
  readonly token: string;
  /** Time for one attack (milliseconds). */
  readonly attackMs: number;
}

/** One way to overload or crash the controller. `run` resolves when the attack has ended. */
export interface Attack {
  readonly name: string;
  run(target: AttackTarget): Promise<void>;
}

const WEBHOOKS = 9443;
const PORTS = [
  {
    port: WEBHOOKS,
    tls: true,
    route: "POST /validate-metallb-io-v1beta1-l2advertisement",
    limits: WEBHOOK_LIMITS,
  },
  { port: 9120, tls: true, route: "GET /metrics" },
  { port: 17472, tls: false, route: "GET /healthz" },
].map((port) => ({ ...port, host: "127.0.0.1" }));
/** Number of concurrent requests. */
const LOOPS = 16;
const agent = new Agent({ keepAlive: true, maxSockets: LOOPS, rejectUnauthorized: false });

/**
 * Sends a POST, and returns the status code, or 0 if no answer came. It waits for a slow server, so
 * that requests don't pile up there.
 */
function send(
  url: string,
  options: {
    readonly token?: string;
    readonly body?: string | Uint8Array;
  } = {},
): Promise<number> {
  const { token, body = "" } = options;
  const headers = {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
  };
  return new Promise((resolve) => {
    const call = request(
      url,
      { method: "POST", agent, headers, timeout: PATIENCE_MS },
      (response) => response.resume().once("close", () => resolve(response.statusCode ?? 0)),
    );
    call
      .once("timeout", () => call.destroy())
      .once("error", () => resolve(0))
      .end(body);
  });
}

/** Calls `act` with 0, 1, 2 ..., `count` times at most, until the time is over. */
async function repeat(
  { attackMs }: AttackTarget,
  count: number,
  act: (number: number) => Promise<unknown>,
): Promise<void> {
  const end = performance.now() + attackMs;
  let next = 0;
  await Promise.all(
    Array.from({ length: LOOPS }, async () => {
      while (next < count && performance.now() < end) await act(next++);
    }),
  );
}

interface ServiceOptions {
  readonly annotations?: Readonly<Record<string, string>>;
  readonly port?: number;
  readonly loadBalancerIP?: string;
}

function createService(
  { url, token }: AttackTarget,
  name: string,
  { annotations = {}, port = 80, loadBalancerIP }: ServiceOptions,
): Promise<number> {
  const spec = {
    type: "LoadBalancer",
    allocateLoadBalancerNodePorts: false,
    ports: [{ port }],
    loadBalancerIP,
  };
  // JSON.stringify leaves "<" as it is, so that the object is as large as etcd takes it.
  const body = Buffer.from(
    JSON.stringify({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name, annotations },
      spec,
    }).replaceAll("INVALID", "\u00ff"),
    "latin1",
  );
  return send(`${url}/api/v1/namespaces/${HOSTILE_NAMESPACE}/services`, { token, body });
}

/**
 * Pairs of strings for names whose hashes collide. Any name made of one string from each pair gives
 * "hostile/s..." the same 32-bit FNV-1a hash.
 */
const COLLIDING =
  "k2vcde/f4zkmc rl8dmm/rpe9xd lfkti3/wrru98 lrrjpi/7g337n y92jlk/brred6 " +
  "sy4dr2/vknxd7 ad2gf9/i6s9ek lh4zcw/bhuw1q fo8inf/75lixq aomkl7/yy9vrr";

function collidingName(number: number): string {
  return `s${COLLIDING.split(" ")
    .map((pair, index) => pair.split("/")[(number >> index) & 1])
    .join("")}`;
}

/** Returns a ConversionReview of about `size` bytes, with as many JSON values as fit. */
function hugeReview(size: number): string {
  return (
    '{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview",' +
    '"request":{"uid":"x","desiredAPIVersion":"metallb.io/v1beta1",' +
    `"objects":[${"{},".repeat(size / 3 - 100)}{}]}}`
  );
}

/** All attacks, in the order in which they run. */
export const ATTACKS: readonly Attack[] = [
  {
    // One after the other: each costs the API server more than a second, and the API server isn't
    // what is tested here.
    name: "nine Services of 1.45 MB",
    async run(target) {
      for (let number = 0; number < 9; number++) {
        await createService(target, `large-${number}`, { loadBalancerIP: "<".repeat(1_450_000) });
      }
    },
  },
  {
    name: "invalid UTF-8",
    async run(target) {
      await repeat(target, 50, (number) =>
        createService(target, `bytes-${number}`, {
          annotations: {
            "metallb.io/allow-shared-ip": "INVALID",
            "metallb.io/address-pool": "INVALID",
          },
          loadBalancerIP: "INVALID",
        }),
      );
      await repeat(target, 200, () =>
        send(`https://127.0.0.1:${WEBHOOKS}/convert`, { body: new Uint8Array(10_000).fill(0xff) }),
      );
    },
  },
  {
    name: "a thousand Services on one address, with names that collide",
    run: (target) =>
      repeat(target, 1_000, (number) =>
        createService(target, collidingName(number), {
          port: number + 1,
          loadBalancerIP: SHARED_ADDRESS,
          annotations: { "metallb.io/allow-shared-ip": "key" },
        }),
      ),
  },
  {
    name: "a thousand Services that wait for the shared address",
    run: (target) =>
      repeat(target, 1_000, (number) =>
        createService(target, `waits-${number}`, { loadBalancerIP: SHARED_ADDRESS }),
      ),
  },
  {
    // etcd takes 65,500 of them in one Service, but the API server needs seconds for that.
    name: "waiting Services with 10,000 annotations",
    run(target) {
      const annotations = Object.fromEntries(
        Array.from({ length: 10_000 }, (_, index) => [`a${index}`, ""]),
      );
      return repeat(target, 500, (number) =>
        createService(target, `annotated-${number}`, {
          loadBalancerIP: SHARED_ADDRESS,
          annotations,
        }),
      );
    },
  },
  {
    name: "huge reviews",
    run: (target) =>
      repeat(target, 200, (number) =>
        send(`https://127.0.0.1:${WEBHOOKS}/convert`, {
          body: hugeReview(number % 2 === 0 ? 8_300_000 : 4_100_000),
        }),
      ),
  },
  {
    // The tests in `test/ports/` measure the CPU time and memory that each client costs.
    name: "each hostile client for a second, on all ports",
    async run() {
      for (const client of HOSTILE_CLIENTS) {
        await Promise.all(PORTS.map((port) => attack(client, port, pause(1_000))));
      }
    },
  },
];
