/**
 * The allocator alone, in a /8 and in a /64, with automatic assignment and with requested
 * addresses. First, 100,000 Services take an address, which gives the memory for each. Then each
 * operation draws one of 200,000 Services: if it holds an address, it frees the address, and
 * otherwise it takes one. Time is CPU time, because the machines are shared.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Allocator } from "../controller/allocator/allocator.ts";
import { type IpAddress, type IpRange, parseIpRange } from "../lib/net/ip-address.ts";
import { seededRandom } from "../lib/runtime/random.ts";
import { printFigure } from "./figure.ts";

const ADDRESSES = 100_000;
const OPERATIONS = 200_000;

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;
const names = Array.from({ length: 2 * ADDRESSES }, (_, index) => flat(`default/service-${index}`));

for (const cidr of ["10.0.0.0/8", "fd00::/64"]) {
  for (const how of ["automatic", "by request"] as const) await measure(cidr, how);
}

async function measure(cidr: string, how: "automatic" | "by request"): Promise<void> {
  const range = parseIpRange(cidr);
  const allocator = new Allocator();
  allocator.setPools(
    new Map([["pool", { name: "pool", ranges: [range], autoAssign: true, avoidBuggyIps: false }]]),
  );
  const take = (index: number): void => {
    const addresses = how === "automatic" ? [] : [addressFor(range, index)];
    allocator.allocate({
      service: names[index] ?? "",
      families: [range.family],
      oneIsEnough: false,
      admits: () => true,
      addresses,
    });
  };
  const before = await liveBytes();
  for (let index = 0; index < ADDRESSES; index++) take(index);
  const used = (await liveBytes()) - before;
  const random = seededRandom(1);
  const start = process.cpuUsage();
  for (let operation = 0; operation < OPERATIONS; operation++) {
    const index = Math.floor(random.next() * names.length);
    if (allocator.holding(names[index] ?? "") === undefined) take(index);
    else allocator.release(names[index] ?? "");
  }
  const seconds = process.cpuUsage(start).user / 1e6;
  const figure = { bench: "allocator", case: `${cidr}, ${how}` };
  printFigure({
    ...figure,
    samples: OPERATIONS,
    metric: "operations",
    value: Math.round(OPERATIONS / seconds),
    unit: "1/s",
    goal: "> 20,000",
  });
  printFigure({
    ...figure,
    samples: ADDRESSES,
    metric: "memory for each address",
    value: Math.round(used / ADDRESSES),
    unit: "B",
    goal: "< 300",
  });
}

/**
 * Flattens the string. Otherwise V8 does that later, and it would count as the
 * allocator's memory.
 */
function flat(text: string): string {
  return Buffer.from(text).toString();
}

/** A different address for each Service, spread over the range. */
function addressFor({ family, first, last }: IpRange, index: number): IpAddress {
  const step = (last - first + 1n) / BigInt(names.length);
  return { family, value: first + step * BigInt(index) };
}

/** Bytes in use after a garbage collection. */
async function liveBytes(): Promise<number> {
  // Objects that the stack still refers to can't be collected.
  await new Promise(setImmediate);
  collect();
  return process.memoryUsage().heapUsed;
}
