/** The results in Markdown. Pure. */
import type { Figure } from "../figure.ts";
import { markdownTable } from "../markdown.ts";
import { type FigureKey, PRODUCTS, QUANTITIES, type Quantity, valueOf } from "./figures.ts";

type Key = Omit<FigureKey, "product">;

const SIZES = [1000, 5000];

/** The rows of the table of times. Each has one number of Services. */
const TIMES: readonly (readonly [string, Key])[] = [
  ...bothSizes("N waiting Services get an IP", "controller", "assigned"),
  ...bothSizes("The speakers start, until N VIPs answer", "speaker", "answering"),
  ...bothSizes("The same after a power failure, with N", "speaker", "answeringAgain"),
  ...bothSizes("The speakers start, until the router has N routes", "speaker", "routed"),
  [
    "1,000 Services are created, until all answer",
    { role: "speaker", quantity: "newAnswering", size: 100 },
  ],
  ["A pod is gone, until its route ends", { role: "speaker", quantity: "withdrawn", size: 1000 }],
  [
    "A node dies among 5,000 Services, until its 30 pods are marked",
    { role: "controller", quantity: "marked", size: 5000 },
  ],
  [
    "A node dies among 1,000 Services, until all statuses are right",
    { role: "speaker", quantity: "moved", size: 1000 },
  ],
  [
    "The same while 15 Services a second are created",
    { role: "speaker", quantity: "movedWhileBusy", size: 1000 },
  ],
];

const COSTS: readonly Quantity[] = ["memory", "peak", "start", "idle"];

function bothSizes(title: string, role: Key["role"], quantity: Quantity): [string, Key][] {
  return SIZES.map((size) => [title.replace("N", round(size)), { role, quantity, size }]);
}

/** Whether the figure is one of the times in `speedTable`. */
export function isTime({ metric }: Figure): boolean {
  return TIMES.some(([, { quantity }]) => metric.endsWith(`: ${QUANTITIES[quantity].title}`));
}

/** Whether the figure is one of the costs in `scalingTable`. */
export function isCost({ metric }: Figure): boolean {
  return COSTS.some((quantity) => metric.endsWith(`: ${QUANTITIES[quantity].title}`));
}

/** How long Herald and MetalLB take, and Herald's time as a share of MetalLB's. */
export function speedTable(figures: readonly Figure[]): string {
  const rows = TIMES.flatMap(([title, key]) => {
    const [herald, metalLb] = valuesOf(figures, key);
    if (herald === undefined) return [];
    if (metalLb === undefined) return [[title, `${round(herald)} s`, "-", "-"]];
    return [[title, `${round(herald)} s`, `${round(metalLb)} s`, (herald / metalLb).toFixed(2)]];
  });
  return markdownTable(["", ...PRODUCTS, "Share"], rows);
}

/** What a speaker and a controller cost. Each cell has the values of Herald and MetalLB. */
export function scalingTable(figures: readonly Figure[]): string {
  const rows = (["speaker", "controller"] as const).flatMap((role) =>
    COSTS.map((quantity) => {
      const { title, unit } = QUANTITIES[quantity];
      const cells = SIZES.map((size) =>
        valuesOf(figures, { size, role, quantity })
          .map((value) => (value === undefined ? "-" : round(value)))
          .join(" / "),
      );
      return [`A ${role}'s ${title}${unit === "" ? "" : ` (${unit})`}`, ...cells];
    }),
  );
  return markdownTable(["", ...SIZES.map((size) => `${round(size)} Services`)], rows);
}

function valuesOf(figures: readonly Figure[], key: Key): (number | undefined)[] {
  return PRODUCTS.map((product) => valueOf(figures, { ...key, product }));
}

function round(value: number): string {
  const options = value < 100 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 };
  return value.toLocaleString("en", options);
}
