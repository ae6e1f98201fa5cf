import { beforeEach, expect, test } from "vitest";
import { PROBE_INTERVAL_MS, ForwardingWait, MAX_FORWARDING_WAIT_MS } from "./forwarding-wait.ts";

const API_SERVER = { address: "10.96.0.1", port: 443 };
const WEB = { protocol: "TCP", port: 80, clients: [] } as const;

let forwarded: Set<string>;
let probed: string[];
let wait: ForwardingWait;

beforeEach(() => {
  forwarded = new Set([API_SERVER.address]);
  probed = [];
  wait = new ForwardingWait({
    isForwarded: ({ address, from }) => {
      probed.push(`${address} from ${from}`);
      return forwarded.has(address);
    },
  });
  wait.apiService = API_SERVER;
});

test("an address whose traffic is forwarded doesn't wait", () => {
  forwarded.add("192.0.2.80");
  wait.begin("192.0.2.80", WEB, 0);
  expect([wait.isWaiting("192.0.2.80"), wait.nextTimeout(), probed.length]).toEqual([
    false,
    undefined,
    1,
  ]);
});

test("an address waits until its traffic is forwarded", () => {
  wait.begin("192.0.2.80", WEB, 0);
  expect(wait.timeout(PROBE_INTERVAL_MS)).toEqual([]);
  expect(wait.isWaiting("192.0.2.80")).toBe(true);
  forwarded.add("192.0.2.80");
  expect(wait.timeout(2 * PROBE_INTERVAL_MS)).toEqual([{ address: "192.0.2.80" }]);
  expect([wait.isWaiting("192.0.2.80"), wait.nextTimeout()]).toEqual([false, undefined]);
});

test("without kube-proxy, no address waits", () => {
  forwarded.clear();
  wait.begin("192.0.2.80", WEB, 0);
  expect(wait.isWaiting("192.0.2.80")).toBe(false);
});

test("a lost address is no longer probed", () => {
  wait.begin("192.0.2.80", WEB, 0);
  wait.end("192.0.2.80");
  probed = [];
  expect([wait.timeout(PROBE_INTERVAL_MS), probed, wait.nextTimeout()]).toEqual([
    [],
    [],
    undefined,
  ]);
});

test("unforwarded addresses don't delay another one, and all time out together", () => {
  const stuck = Array.from({ length: 50 }, (_, index) => `192.0.2.${index}`);
  for (const address of [...stuck, "192.0.2.80"]) wait.begin(address, WEB, 0);
  forwarded.add("192.0.2.80");
  const over = new Map<string, number>();
  let most = 0;
  for (let now = 0; wait.nextTimeout() !== undefined; now = wait.nextTimeout() ?? now) {
    probed = [];
    for (const { address } of wait.timeout(now)) over.set(address, now);
    most = Math.max(most, probed.length);
  }
  expect(most).toBeLessThan(10);
  expect(over.get("192.0.2.80")).toBeLessThan(200);
  expect(new Set(stuck.map((address) => over.get(address)))).toEqual(
    new Set([MAX_FORWARDING_WAIT_MS]),
  );
});

test("probes as a client that may use the Service, of the address's family", () => {
  const sample = { ...WEB, clients: ["10.0.0.0", "fd00::"] };
  for (const address of ["192.0.2.80", "fd00:1::80"]) wait.begin(address, sample, 0);
  wait.begin("192.0.2.81", WEB, 0);
  expect(probed.filter((probe) => !probe.startsWith(API_SERVER.address))).toEqual([
    "192.0.2.80 from 10.0.0.0",
    "fd00:1::80 from fd00::",
    "192.0.2.81 from 192.0.2.1",
  ]);
});

/** Takes an address at the given second, and returns the warnings until its probes end. */
function lead(address: string, second: number): string[] {
  wait.begin(address, WEB, second * 1000);
  const released = wait.timeout(second * 1000 + MAX_FORWARDING_WAIT_MS);
  return released.flatMap(({ warning }) => warning ?? []);
}

test("after two timeouts in a row, addresses no longer wait, and the log says so once", () => {
  expect(lead("192.0.2.80", 0)).toEqual([expect.not.stringContaining("no longer waits")]);
  expect(lead("192.0.2.81", 10)).toEqual([expect.stringContaining("no longer waits")]);
  expect(lead("192.0.2.82", 20)).toEqual([]);
  wait.begin("192.0.2.83", WEB, 30_000);
  expect(wait.isWaiting("192.0.2.83")).toBe(false);
});

test("addresses that wait at the same time count as one timeout", () => {
  wait.begin("192.0.2.80", WEB, 0);
  expect(lead("192.0.2.81", 1)).toHaveLength(2);
  wait.begin("192.0.2.82", WEB, 10_000);
  expect(wait.isWaiting("192.0.2.82")).toBe(true);
});

test("addresses wait again when a rule appears, but not because of an old rule", () => {
  lead("192.0.2.80", 0);
  lead("192.0.2.81", 10);
  forwarded.add("192.0.2.82");
  lead("192.0.2.82", 20);
  wait.begin("192.0.2.83", WEB, 30_000);
  expect(wait.isWaiting("192.0.2.83")).toBe(false);

  forwarded.add("192.0.2.83");
  expect(wait.timeout(30_500)).toEqual([]);
  wait.begin("192.0.2.84", WEB, 40_000);
  expect(wait.isWaiting("192.0.2.84")).toBe(true);
});
