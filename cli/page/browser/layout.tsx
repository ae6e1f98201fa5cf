/** Building blocks that all parts of the page share. */
import type { ComponentChildren, JSX } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { SelectContext, type Selection } from "./selection.ts";

interface CardProps {
  readonly title: string;
  /** Shown next to the title. */
  readonly note?: ComponentChildren;
  readonly class?: string;
  readonly children: ComponentChildren;
}

export function Card({ title, note, class: name = "", children }: CardProps): JSX.Element {
  return (
    <section class={`card ${name}`} aria-label={title}>
      <header>
        <h2>{title}</h2>
        <div class="note">{note}</div>
      </header>
      {children}
    </section>
  );
}

/** Most items that one click on "Show more" adds. */
const MORE = 100;

/** The first items of a list, and a button that adds more. */
export function useShowMore<T>(
  items: readonly T[],
  count: number,
): [readonly T[], ComponentChildren] {
  const [limit, setLimit] = useState(count);
  const hidden = items.length - limit;
  const button = hidden > 0 && (
    <button type="button" class="link more" onClick={() => setLimit(limit + MORE)}>
      {hidden > MORE ? `Show ${MORE} more of ${formatCount(hidden)}` : `Show ${hidden} more`}
    </button>
  );
  return [items.slice(0, limit), button];
}

interface LinkProps extends Selection {
  /** The text of the link. By default, the name. */
  readonly children?: ComponentChildren;
}

/** Opens the details of a Service, a node, or a router. */
export function Link({ kind, name, children = name }: LinkProps): JSX.Element {
  const select = useContext(SelectContext);
  return (
    <button type="button" class="link" onClick={() => select({ kind, name })}>
      {children}
    </button>
  );
}

/** A list of terms and their values. Terms without a value are left out. */
export function DescriptionList({
  values,
}: {
  readonly values: Readonly<Record<string, ComponentChildren>>;
}): JSX.Element {
  return (
    <dl>
      {Object.entries(values)
        .filter(([, value]) => Boolean(value))
        .map(([term, value]) => (
          <div key={term}>
            <dt>{term}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** The time of day, or the date if it's more than a day ago. */
export function Time({ at }: { readonly at: string }): JSX.Element {
  const time = new Date(at);
  const isRecent = Date.now() - time.getTime() < 24 * 3_600_000;
  const text = isRecent
    ? time.toLocaleTimeString([], { hourCycle: "h23" })
    : time.toLocaleDateString();
  return <time dateTime={at}>{Number.isNaN(time.getTime()) ? "" : text}</time>;
}

/** The current time (Unix milliseconds), updated every few seconds. */
export function useNow(): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), 5_000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

export function formatCount(count: number): string {
  return count.toLocaleString("en");
}

export function formatDuration(ms: number): string {
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`;
}
