/** Building blocks that all parts of the page share. */
import { type ComponentChildren, createContext, type JSX } from "preact";
import { useContext, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Offline } from "../model/page-report.ts";
import { followNewItems } from "./focus.ts";
import { SelectContext, type Selection } from "./selection.ts";

/** The Preact context that says why the page isn't live. Undefined while it is. */
export const OfflineContext = createContext<Offline | undefined>(undefined);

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
 * "Show more" button if there are more. At the end it reads "Show fewer".
 */
export function useShowMore<T>(
  items: readonly T[],
  count: number,
): [readonly T[], ComponentChildren] {
  const [limit, setLimit] = useState(count);
  const moveFocus = useRef<() => void>(undefined);
  useLayoutEffect(() => moveFocus.current?.(), [limit]);
  const hidden = items.length - limit;
  const showMore =
    hidden > MORE ? `Show ${MORE} more of ${formatCount(hidden)}` : `Show ${hidden} more`;
  const button = items.length > count && (
    <button
      type="button"
      class="link more"
      onClick={({ currentTarget }) => {
        moveFocus.current = followNewItems(currentTarget);
        setLimit(hidden > 0 ? limit + MORE : count);
      }}
    >
      {hidden > 0 ? showMore : "Show fewer"}
    </button>
  );
  return [items.slice(0, limit), button];
}

interface LinkProps extends Selection {
  /** The text of the link. By default, the name. */
  readonly children?: ComponentChildren;
}

/** A link that selects a Service, a node, or a router, which opens its details. */
export function Link({ kind, name, children = <Unbroken text={name} /> }: LinkProps): JSX.Element {
  const select = useContext(SelectContext);
  return (
    <button type="button" class="link" onClick={() => select({ kind, name })}>
      {children}
    </button>
  );
}

/** Matches an IPv4 or IPv6 address, with its prefix length if it has one. */
const IP = /((?:\d+(?:\.\d+){3}|(?:[\da-f]{0,4}:){2,7}[\da-f]{0,4})(?:\/\d+)?)/i;

/** Shows a text whose lines never end inside an IP, where they would show another valid IP. */
export function Unbroken({ text }: { readonly text: string }): JSX.Element {
  return (
    <>
      {text.split(IP).map((part, index) =>
        index % 2 === 0 ? (
          part
        ) : (
          <span key={index} class="ip">
            {part}
          </span>
        ),
      )}
    </>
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
  return <time dateTime={at}>{timeText(at)}</time>;
}

/** The text of `Time`. It's empty if the timestamp (RFC 3339) is invalid. */
export function timeText(at: string): string {
  const time = new Date(at);
  if (Number.isNaN(time.getTime())) return "";
  const isRecent = Date.now() - time.getTime() < 24 * 3_600_000;
  return isRecent ? time.toLocaleTimeString([], { hourCycle: "h23" }) : time.toLocaleDateString();
}

/**
 * A hook that returns the current time (Unix milliseconds), and renders the component again every
 * few seconds. The time stands still while the page isn't live.
 */
export function useNow(): number {
  const offline = useContext(OfflineContext);
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), 5_000);
    return () => clearInterval(timer);
  }, []);
  return offline === undefined ? Date.now() : Date.parse(offline.since);
}

/** Formats a number with thousands separators, such as "1,200". */
export function formatCount(count: number): string {
  return count.toLocaleString("en");
}
