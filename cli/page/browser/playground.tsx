/**
 * The parts of the page that only the playground, a demo cluster, has: a power button for each
 * node, and the chart of a client's requests.
 */
import type { JSX } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { MapNode } from "../model/page-report.ts";
import type { RequestBucket } from "../model/playground.ts";
import { BAR_MS, barsOf, outagesToLabel, middleOf, outagesOf, totalOf } from "../model/requests.ts";
import { Icon } from "./icons.tsx";
import { Card, formatCount, OfflineContext } from "./layout.tsx";
import { setPower, useRequests } from "./server.ts";

/** The longest wait for the report that shows a plug's new state. */
const REPORT_MS = 5_000;

/** The button that turns the power of a node off or on. */
export function Plug({ node: { name, isUnplugged } }: { readonly node: MapNode }): JSX.Element {
  /** The last click, until the report shows its effect, which can be after the response. */
  const [click, setClick] = useState<{ readonly unplugs: boolean; readonly isDone: boolean }>();
  useEffect(() => {
    if (click?.isDone !== true) return undefined;
    const timer = setTimeout(setClick, click.unplugs === isUnplugged ? 0 : REPORT_MS, undefined);
    return () => clearTimeout(timer);
  }, [click, isUnplugged]);
  const isBusy = click !== undefined;
  const progress = click?.unplugs === true ? "Pulling..." : "Starting...";
  const action = isUnplugged ? "Plug it in" : "Pull the plug";
  const [failure, setFailure] = useState<string>();
  const toggle = (): void => {
    if (isBusy) return;
    const unplugs = !isUnplugged;
    setClick({ unplugs, isDone: false });
    setFailure(undefined);
    setPower(name, isUnplugged).then(
      () => setClick({ unplugs, isDone: true }),
      (error: Error) => {
        setFailure(error.message);
        setClick(undefined);
      },
    );
  };
  return (
    <div class="plug">
      {failure !== undefined && <p role="alert">{failure}</p>}
      <button
        type="button"
        class={isUnplugged ? "button primary" : "button"}
        aria-disabled={isBusy}
        aria-description={name}
        onClick={toggle}
      >
        <Icon name="plug" />
        {isBusy ? progress : action}
      </button>
    </div>
  );
}

const WINDOW_MS = 60_000;
/**
 * The time span that the label of an outage covers on the narrowest chart. Labels that are closer
 * together would overlap.
 */
const LABEL_MS = 10_000;

/**
 * The chart of the client's answered and failed requests in the last minute, with the length of
 * each outage.
 */
export function RequestChart(): JSX.Element {
  const requests = useRequests(useContext(OfflineContext) === undefined);
  const start = (requests.at(-1)?.at ?? 0) + BAR_MS - WINDOW_MS;
  const buckets = requests.filter(({ at }) => at >= start);
  const { ok, failed } = totalOf(buckets);
  const legend = (
    <>
      <span class="state good">{formatCount(ok)} answered</span>
      <span class="state error">{formatCount(failed)} failed</span>
    </>
  );
  return (
    <Card title="Client requests to the Service web" class="chart" note={legend}>
      <div class="plot">
        <Bars bars={barsOf(buckets)} start={start} />
        {outagesToLabel(outagesOf(buckets), LABEL_MS).map((outage) => (
          <span
            key={outage.start}
            class="outage"
            style={{ left: `${((middleOf(outage) - start) / WINDOW_MS) * 100}%` }}
          >
            {((outage.end - outage.start) / 1_000).toFixed(1)} s
          </span>
        ))}
      </div>
      <div class="axis" aria-hidden="true">
        <span>60 s ago</span>
        <span>30 s</span>
        <span>now</span>
      </div>
    </Card>
  );
}

interface BarsProps {
  readonly bars: readonly RequestBucket[];
  /** The time at the left edge (Unix milliseconds). */
  readonly start: number;
}

/**
 * Draws the bars, with failed requests stacked on the answered ones. The SVG's units are
 * milliseconds on the x axis, and requests on the y axis.
 */
function Bars({ bars, start }: BarsProps): JSX.Element {
  const most = Math.max(1, ...bars.map(({ ok, failed }) => ok + failed));
  const width = BAR_MS * 0.7;
  const box = (at: number, below: number, count: number): string =>
    `M${at - start} ${most - below}h${width}v${-count}h${-width}z`;
  return (
    <svg viewBox={`0 0 ${WINDOW_MS} ${most}`} preserveAspectRatio="none" aria-hidden="true">
      <path class="good" d={bars.map(({ at, ok }) => box(at, 0, ok)).join("")} />
      <path class="error" d={bars.map(({ at, ok, failed }) => box(at, ok, failed)).join("")} />
    </svg>
  );
}
