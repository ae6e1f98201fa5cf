/** Building blocks that all sections of the page share. */
import type { ComponentChildren, JSX } from "preact";

export function Section({
  title,
  children,
}: {
  readonly title: string;
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      {children}
    </section>
  );
}

/** A list whose end is folded. */
export function FoldedList<T>({
  items,
  show,
  shown = 20,
}: {
  readonly items: readonly T[];
  readonly show: (item: T) => JSX.Element;
  readonly shown?: number;
}): JSX.Element {
  const rest = items.slice(shown);
  return (
    <>
      <ul>{items.slice(0, shown).map(show)}</ul>
      {rest.length > 0 && (
        <details class="rest">
          <summary>{rest.length} more</summary>
          <ul>{rest.map(show)}</ul>
        </details>
      )}
    </>
  );
}

export function Time({ at }: { readonly at: string }): JSX.Element {
  const time = new Date(at);
  return <time dateTime={at}>{Number.isNaN(time.getTime()) ? "" : time.toLocaleTimeString()}</time>;
}

export function Table({
  head,
  children,
}: {
  readonly head: readonly string[];
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label="Table">
      <table>
        <thead>
          <tr>
            {head.map((name) => (
              <th scope="col" key={name}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}
