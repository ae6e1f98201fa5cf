/** Draws how the cost grows with the number of Services, as SVG. Pure. */
import type { Figure } from "../figure.ts";
import { type Product, PRODUCTS, QUANTITIES, type Role, sizesOf, valueOf } from "./figures.ts";

const ROWS = ["speaker", "controller"] as const;
const COLUMNS = ["memory", "start", "idle"] as const;
const COLORS: Readonly<Record<Product, string>> = { Herald: "#58a6ff", MetalLB: "#f0883e" };

/** Sizes in pixels. A cell contains a chart with its title and its axes. */
const CELL = { width: 280, height: 220 };
const CHART = { left: 52, top: 46, width: 200, height: 140 };
const LEGEND_HEIGHT = 40;
const Y_TICKS = 4;

/**
 * Returns an SVG with a chart for each program and quantity. It has its own background, so that
 * it's readable on light and dark pages.
 */
export function scalingPlot(figures: readonly Figure[]): string {
  const width = COLUMNS.length * CELL.width;
  const height = LEGEND_HEIGHT + ROWS.length * CELL.height;
  const cells = ROWS.flatMap((role, row) =>
    COLUMNS.map((quantity, column) => {
      const corner = `${column * CELL.width} ${LEGEND_HEIGHT + row * CELL.height}`;
      return `<g transform="translate(${corner})">\n${chart(figures, role, quantity)}\n</g>`;
    }),
  );
  const caption = "Cost against the number of LoadBalancer Services. Lower is better.";
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}"
  role="img" aria-labelledby="title">
<title id="title">${caption}</title>
<style>
text { font: 13px ui-sans-serif, system-ui, "Segoe UI", "DejaVu Sans", sans-serif; fill: #c9d1d9 }
.tick { font-size: 11px; fill: #9198a1 }
</style>
<rect width="${width}" height="${height}" rx="10" fill="#0d1117"/>
<text x="20" y="30">${caption}</text>
${PRODUCTS.map((product, index) => legend(product, width - 240 + index * 110)).join("\n")}
${cells.join("\n")}
</svg>
`;
}

function legend(product: Product, x: number): string {
  const sample = `<path d="M${x} 26h28" ${strokeOf(product)}/>`;
  return `${sample}<text x="${x + 36}" y="30">${product}</text>`;
}

/**
 * The SVG attributes of a product's line. MetalLB's is dashed, for readers who can't tell the
 * colors apart.
 */
function strokeOf(product: Product): string {
  const dashes = product === "Herald" ? "none" : "6 3";
  return `fill="none" stroke="${COLORS[product]}" stroke-width="2" stroke-dasharray="${dashes}"`;
}

function chart(figures: readonly Figure[], role: Role, quantity: (typeof COLUMNS)[number]): string {
  const sizes = sizesOf(figures);
  const pointsOf = (product: Product): { size: number; value: number }[] =>
    sizes.flatMap((size) => {
      const value = valueOf(figures, { product, size, role, quantity });
      return value === undefined ? [] : { size, value };
    });
  const highest = Math.max(0.01, ...PRODUCTS.flatMap(pointsOf).map(({ value }) => value));
  const step = roundStep(highest / Y_TICKS);
  const steps = Math.ceil(highest / step);
  const xOf = (size: number): number =>
    Math.round(CHART.left + (CHART.width * size) / Math.max(...sizes));
  const yOf = (value: number): number =>
    Math.round(CHART.top + CHART.height * (1 - value / (steps * step)));

  const yTicks = Array.from({ length: steps + 1 }, (_, index) => {
    const value = Number((index * step).toPrecision(3));
    const label = tick(CHART.left - 8, yOf(value) + 4, "end", value);
    return `<path d="M${CHART.left} ${yOf(value)}h${CHART.width}" stroke="#30363d"/>${label}`;
  });
  const xTicks = sizes.map((size) => tick(xOf(size), yOf(0) + 18, "middle", size));
  const lines = PRODUCTS.map((product) => {
    const points = pointsOf(product).map(({ size, value }) => [xOf(size), yOf(value)]);
    const dots = points.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3"/>`);
    const line = `<polyline points="${points.join(" ")}" ${strokeOf(product)}/>`;
    return `<g fill="${COLORS[product]}">${line}${dots.join("")}</g>`;
  });
  const { title, unit } = QUANTITIES[quantity];

  const heading = `<text x="20" y="28">${role}: ${title} (${unit})</text>`;
  return [heading, ...yTicks, ...xTicks, ...lines].join("\n");
}

function tick(x: number, y: number, anchor: "end" | "middle", value: number): string {
  const label = value.toLocaleString("en");
  return `<text x="${x}" y="${y}" text-anchor="${anchor}" class="tick">${label}</text>`;
}

/** Rounds the distance between two ticks up to 1, 2, or 5 times a power of ten. */
function roundStep(atLeast: number): number {
  const power = 10 ** Math.floor(Math.log10(atLeast));
  return power * ([1, 2, 5].find((factor) => factor * power >= atLeast) ?? 10);
}
