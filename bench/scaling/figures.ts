/** What the benchmark measures, and how its figures are named. */
import type { Figure } from "../figure.ts";

/** The load balancers that the benchmark compares. */
export const PRODUCTS = ["Herald", "MetalLB"] as const;
/** The name of a load balancer that the benchmark measures. */
export type Product = (typeof PRODUCTS)[number];

/** The kinds of processes that are measured. Only Herald has a standby controller. */
export const ROLES = ["speaker", "controller", "standby"] as const;
/** A kind of process: a speaker, the active controller, or the standby controller. */
export type Role = (typeof ROLES)[number];

/** What the benchmark measures, each with its title and unit in the results. */
export const QUANTITIES = {
  memory: { title: "memory", unit: "MB" },
  anonymous: { title: "memory without mapped files", unit: "MB" },
  peak: { title: "peak memory", unit: "MB" },
  start: { title: "CPU time to start", unit: "s" },
  restart: { title: "CPU time to restart", unit: "s" },
  idle: { title: "CPU time while idle", unit: "ms/s" },
  change: { title: "CPU time per endpoint change", unit: "ms" },
  internalChange: { title: "CPU time per endpoint change, ClusterIP", unit: "ms" },
  requests: { title: "requests to start", unit: "" },
  assigned: { title: "time until all waiting Services have an address", unit: "s" },
  assignedPlainly: { title: "time that a plain program needs for these writes", unit: "s" },
  answering: { title: "time from the start until all VIPs answer", unit: "s" },
  answeringAgain: { title: "time from a power failure until all VIPs answer", unit: "s" },
  routed: { title: "time from the start until the router has all routes", unit: "s" },
  withdrawn: { title: "longest time until a route ends, with 100 pools", unit: "s" },
  marked: { title: "time until a dead node's 30 pods are marked", unit: "s" },
  moved: { title: "time until the statuses have left a dead node", unit: "s" },
  movedWhileBusy: { title: "time until the statuses have left a dead node, when busy", unit: "s" },
  newCreated: { title: "time to create 1,000 new Services", unit: "s" },
  newAssigned: { title: "time until 1,000 new Services have an address", unit: "s" },
  newAnswering: { title: "time until 1,000 new Services answer", unit: "s" },
  newCpu: { title: "CPU time for 1,000 new Services", unit: "s" },
  newRequests: { title: "requests for 1,000 new Services", unit: "" },
} as const;
/** The key of something that the benchmark measures, such as "memory". */
export type Quantity = keyof typeof QUANTITIES;

/** Identifies a measured value. */
export interface FigureKey {
  readonly product: Product;
  /** The number of LoadBalancer Services. */
  readonly size: number;
  readonly role: Role;
  readonly quantity: Quantity;
}

/** Turns a measured value into a figure for the results file, with four significant digits. */
export function figureOf(key: FigureKey, value: number): Figure {
  return {
    bench: "scaling",
    case: `${key.product}, ${key.size} Services`,
    metric: `${key.role}: ${QUANTITIES[key.quantity].title}`,
    value: Number(value.toPrecision(4)),
    unit: QUANTITIES[key.quantity].unit,
  };
}

/** Finds the value with this key among the figures. Undefined if it wasn't measured. */
export function valueOf(figures: readonly Figure[], key: FigureKey): number | undefined {
  const wanted = figureOf(key, 0);
  return figures.find((each) => each.case === wanted.case && each.metric === wanted.metric)?.value;
}

/** The numbers of Services that were measured, the smallest first. */
export function sizesOf(figures: readonly Figure[]): number[] {
  const sizes = figures.flatMap((figure) => /^\w+, (\d+) Services$/.exec(figure.case)?.[1] ?? []);
  return [...new Set(sizes)].map(Number).toSorted((a, b) => a - b);
}
