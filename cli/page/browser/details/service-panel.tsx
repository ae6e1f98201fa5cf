/** A Service's path from the router to its pods, and why it takes this path. */
import type { ComponentChildren, JSX } from "preact";
import { useContext } from "preact/hooks";
import { countOf } from "../../../../lib/wording.ts";
import type { MapService, PageReport } from "../../model/page-report.ts";
import type { ServiceDetails } from "../../model/service-details.ts";
import { anchorOf, uplinksOf } from "../../model/wiring.ts";
import { Icon, type IconName } from "../icons.tsx";
import { DescriptionList, Link, OfflineContext, Time, Unbroken, useShowMore } from "../layout.tsx";
import { Command } from "../problems.tsx";
import { ServiceState } from "../services.tsx";

interface PanelProps {
  readonly service: MapService;
  readonly details: ServiceDetails;
  readonly report: PageReport;
}

/** Shows a Service's state, and once its details have arrived, its path. */
export function ServicePanel(
  props: Omit<PanelProps, "details"> & { readonly details: ServiceDetails | undefined },
): JSX.Element {
  const { service, details } = props;
  const isLive = useContext(OfflineContext) === undefined;
  // Leave out the summary if a problem above the panel says the same.
  const isExplained = details?.problems
    .flatMap((finding) => [finding, ...finding.related])
    .some(({ message }) => message === details.summary);
  const vips = service.addresses.map((address) => <code key={address}>{address}</code>);
  return (
    <>
      {details !== undefined && isExplained === false && (
        <p>
          <Unbroken text={details.summary} />
        </p>
      )}
      <DescriptionList
        values={{
          State: <ServiceState service={service} />,
          VIP: vips.length > 0 && vips,
          Ports: details?.ports.join(", "),
          Pool: service.pool,
        }}
      />
      {details === undefined ? (
        <p class="muted">{isLive ? "Loading..." : "The path shows when the page is live again."}</p>
      ) : (
        <Path {...props} details={details} />
      )}
    </>
  );
}

/** Shows the hops from the network to the Service's pods, and its leader changes. */
function Path(props: PanelProps): JSX.Element {
  const { details } = props;
  const [events, more] = useShowMore(details.history.toReversed(), 3);
  return (
    <>
      <h3>Path</h3>
      <ol class="path">
        <SourceHops {...props} />
        <Nodes {...props} />
        <Pods {...props} />
      </ol>
      {events.length > 0 && <h3>Leader changes</h3>}
      <ul class="events">
        {events.map(({ at, reason, message }) => (
          <li key={`${at} ${reason} ${message}`}>
            <Time at={at} /> {message}
          </li>
        ))}
      </ul>
      {more}
      {details.command !== undefined && (
        <>
          <h3>Explain it in a terminal</h3>
          <Command text={details.command} />
        </>
      )}
    </>
  );
}

interface HopProps {
  readonly icon: IconName;
  /** The CSS class that gives the hop its color. */
  readonly tone: string;
  readonly title: ComponentChildren;
  readonly children?: ComponentChildren;
}

function Hop({ icon, tone, title, children }: HopProps): JSX.Element {
  return (
    <li class={tone}>
      <Icon name={icon} />
      <strong>{title}</strong>
      {children}
    </li>
  );
}

function SourceHops({ details, report }: PanelProps): JSX.Element {
  const onPath = uplinksOf(report, details).filter(({ isOnPath }) => isOnPath);
  const bySource = Map.groupBy(onPath, ({ from }) => from);
  const routes = report.routers.flatMap((router) => {
    const wires = bySource.get(anchorOf("router", router.name));
    return wires === undefined ? [] : [{ router, nodes: wires.length }];
  });
  const { layer2 } = details;
  return (
    <>
      {routes.length > 0 && (
        <Hop icon="router" tone="bgp" title={countOf(routes.length, "router")}>
          {routes.map(({ router, nodes }) => (
            <p key={router.name}>
              <Link kind="Router" name={router.name} /> gets the route from {countOf(nodes, "node")}
              .
            </p>
          ))}
        </Hop>
      )}
      {layer2 !== undefined && (
        <Hop icon="network" tone="layer2" title="Local network">
          <p>
            The VIP resolves to {layer2.mac === "" ? "the leader" : <code>{layer2.mac}</code>}
            {layer2.interfaces.length > 0 && ` on ${layer2.interfaces.join(", ")}`}.
          </p>
        </Hop>
      )}
    </>
  );
}

function describeBackup(backup: ServiceDetails["backup"]): string {
  if (backup?.next !== undefined) return `If it fails, ${backup.next} takes over.`;
  return backup?.isUnknown
    ? "Its backup is unknown, because a resource has an error."
    : "No other node can take over.";
}

function Nodes({ service, details: { layer2, backup } }: PanelProps): JSX.Element {
  const routed = service.bgpNodes;
  const [shown, more] = useShowMore(routed, 6);
  if (layer2 === undefined && routed.length === 0) {
    return <Hop icon="node" tone="error" title="No node announces it" />;
  }
  const title =
    layer2 === undefined ? countOf(routed.length, "node") : <Link kind="Node" name={layer2.node} />;
  return (
    <Hop icon="node" tone={layer2 === undefined ? "bgp" : "layer2"} title={title}>
      {layer2 !== undefined && (
        <p>
          Leader{layer2.since !== "" && " since "}
          <Time at={layer2.since} />. {layer2.why} {describeBackup(backup)}
        </p>
      )}
      {layer2?.drainsThrough !== undefined && (
        <p>
          Connection draining: connections from before the move continue through{" "}
          <Link kind="Node" name={layer2.drainsThrough} />.
        </p>
      )}
      {routed.length > 0 && (
        <p class="names">
          Routed to
          {shown.map((node) => (
            <Link key={node} kind="Node" name={node} />
          ))}
          {more}
        </p>
      )}
    </Hop>
  );
}

function Pods({ details: { pods, isLocal } }: PanelProps): JSX.Element {
  const ready = pods.filter(({ isReady }) => isReady).length;
  const [shown, more] = useShowMore(pods, 6);
  if (pods.length === 0) return <Hop icon="pod" tone="error" title="No pods" />;
  return (
    <Hop
      icon="pod"
      tone={ready === 0 ? "error" : "good"}
      title={`${ready} of ${countOf(pods.length, "pod")} ready`}
    >
      <p>
        {isLocal
          ? "A node forwards only to its own pods (policy Local)."
          : "A node forwards to any ready pod (policy Cluster)."}
      </p>
      {shown.map(({ address, node, isReady }) => (
        <p key={`${address} ${node}`} class={`state ${isReady ? "good" : "error"}`}>
          <code>{address}</code> {node !== undefined && `on ${node}`}
          {!isReady && ", not ready"}
        </p>
      ))}
      {more}
    </Hop>
  );
}
