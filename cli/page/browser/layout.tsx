/** Building blocks that all parts of the page share. */
import type { ComponentChildren, JSX } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { SelectContext, type Selection } from "./selection.ts";

interface CardProps {
  readonly title: string;
  /** A remark next to the title, such as a count or a legend. */
  readonly note?: ComponentChildren;
  readonly class?: string;
  readonly children: ComponentChildren;
}

/** A box with a title, which is one section of the page. */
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

/** The maximum number of items that one click on "Show more" adds. */
const MORE = 100;

/**
 * A hook that shortens a long list. Returns the items to show, at first `count` of them, and a
 * "Show more" button if any are hidden.
 */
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

/** A link that selects a Service, a node, or a router, which opens its details. */
export function Link({ kind, name, children = name }: LinkProps): JSX.Element {
  const select = useContext(SelectContext);
  return (
    <button type="button" class="link" onClick={() => select({ kind, name })}>
      {children}
    </button>
  );
}

/** Shows labels and values as an HTML description list. Labels without a value are left out. */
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

/** Shows a timestamp as the time of day, or as the date if it's more than a day ago. */
export function Time({ at }: { readonly at: string }): JSX.Element {
  const time = new Date(at);
  const isRecent = Date.now() - time.getTime() < 24 * 3_600_000;
  const text = isRecent
    ? time.toLocaleTimeString([], { hourCycle: "h23" })
    : time.toLocaleDateString();
  return <time dateTime={at}>{Number.isNaN(time.getTime()) ? "" : text}</time>;
}

/**
 * A hook that returns the current time (Unix milliseconds), and renders the component again every
 * few seconds.
 */
export function useNow(): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), 5_000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

/** Formats a number with thousands separators, such as "1,200". */
export function formatCount(count: number): string {
  return count.toLocaleString("en");
}
