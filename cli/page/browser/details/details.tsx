/** The panel that explains the selected Service, node, or router. */
import type { JSX } from "preact";
import { useContext, useLayoutEffect, useRef } from "preact/hooks";
import type { PageReport } from "../../model/page-report.ts";
import type { ServiceDetails } from "../../model/service-details.ts";
import { concerns } from "../../model/summary.ts";
import { bookmark } from "../focus.ts";
import { Icon } from "../icons.tsx";
import { keyOf, ProblemNote } from "../problems.tsx";
import { SelectContext, type Selection } from "../selection.ts";
import { NodePanel, RouterPanel } from "./node-panel.tsx";
import { ServicePanel } from "./service-panel.tsx";

interface DetailsProps {
  readonly selection: Selection;
  readonly report: PageReport;
  /** The details of the selected Service, once they have arrived. */
  readonly path: ServiceDetails | undefined;
}

/** The side panel with the problems and details of the selected object. Escape closes it. */
export function Details(props: DetailsProps): JSX.Element {
  const { kind, name } = props.selection;
  const select = useContext(SelectContext);
  const panel = useRef<HTMLElement>(null);
  useFocusWhileOpen(panel, props.selection);
  useLayoutEffect(() => {
    const closeOnEscape = ({ key }: KeyboardEvent): void => {
      if (key === "Escape") select(undefined);
    };
    addEventListener("keydown", closeOnEscape);
    return () => removeEventListener("keydown", closeOnEscape);
  }, [select]);
  const own = props.report.problems.filter((finding) =>
    [finding, ...finding.related].some((problem) => concerns(problem, kind, name)),
  );
  const problems = (kind === "Service" ? props.path?.problems : undefined) ?? own;
  return (
    <aside ref={panel} class="card details" tabIndex={-1} aria-label={`${kind} ${name}`}>
      <header>
        <h2>
          <small>{kind}</small> {name}
        </h2>
        <button type="button" class="close" aria-label="Close" onClick={() => select(undefined)}>
          <Icon name="close" />
        </button>
      </header>
      {problems.map((finding) => (
        <ProblemNote key={keyOf(finding)} finding={finding} />
      ))}
      <Body key={`${kind} ${name}`} {...props} />
    </aside>
  );
}

function Body({ selection: { kind, name }, report, path }: DetailsProps): JSX.Element {
  const isSelected = (each: { readonly name: string }): boolean => each.name === name;
  const service = kind === "Service" ? report.services.find(isSelected) : undefined;
  const node = kind === "Node" ? report.nodes.find(isSelected) : undefined;
  const router = kind === "Router" ? report.routers.find(isSelected) : undefined;
  if (node !== undefined) return <NodePanel node={node} report={report} />;
  if (router !== undefined) return <RouterPanel router={router} />;
  if (service === undefined) {
    return <p class="muted">It doesn't exist, or Herald doesn't handle it.</p>;
  }
  return <ServicePanel service={service} details={path} report={report} />;
}

/**
 * Moves the focus into the panel for each new selection. When the panel closes, the focus returns
 * to the element that opened it.
 */
function useFocusWhileOpen(
  panel: { readonly current: HTMLElement | null },
  selection: Selection,
): void {
  const restore = useRef<() => void>(undefined);
  useLayoutEffect(() => {
    const active = document.activeElement as HTMLElement;
    if (active !== document.body && panel.current?.contains(active) === false) {
      restore.current = bookmark(active);
    }
    panel.current?.focus({ preventScroll: true });
    panel.current?.scrollTo(0, 0);
    panel.current?.parentElement?.scrollTo(0, 0);
  }, [selection]);
  // Restore the focus in a microtask, when the panel is gone.
  useLayoutEffect(() => () => queueMicrotask(() => restore.current?.()), []);
}
