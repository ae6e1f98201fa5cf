/** Finds the Services, nodes, and routers of the page by any text that the page shows for them. */
import { formatIpAddress, tryParseIpAddress } from "../../../lib/net/ip-address.ts";
import { shortName } from "./incidents.ts";
import type { MapNode, MapService, PageReport } from "./page-report.ts";
import { nodesOf, PROTOCOL_NAMES } from "./placement.ts";
import type { Router } from "./routers.ts";
import { hostName, nodeStateOf, STATE_LABELS } from "./summary.ts";

/** A Service, a node, or a router. */
export interface Subject {
  readonly kind: "Service" | "Node" | "Router";
  /** "namespace/name" for a Service. */
  readonly name: string;
}

/** The part of the cluster that matches a search. */
export interface Found extends Pick<PageReport, "services" | "nodes"> {
  /** The objects that the search means, without those that only use one of them. */
  readonly hits: readonly Subject[];
}

/** The texts by which an object is found. */
interface Texts {
  /** Names and addresses. Any part of one matches. */
  readonly names: readonly string[];
  /** Addresses that only the panel shows. Only a whole one matches, because "10" is in most. */
  readonly details?: readonly string[];
  /** States and protocols. Only the start matches, because "Unreachable" isn't "reachable". */
  readonly labels: readonly string[];
}

/** The objects that one term of a search matches. */
interface Matches {
  readonly services: ReadonlySet<MapService>;
  readonly nodes: ReadonlySet<string>;
  readonly routers: readonly Router[];
}

/** A term is a word, or a label of two words, such as "not tested", or the start of that. */
const TERM = /(?:not?|layer) \S+|bgp down|\S+/g;

/**
 * Keeps the Services that match every term, by themselves or by a node or a router that they use,
 * and the nodes that are named or announce them. An unplugged node stays, with its plug.
 *
 * @param isPartial whether a term that equals a text also matches the texts that only contain it
 */
export function search(report: PageReport, query: string, isPartial = false): Found {
  const terms = query.toLowerCase().replaceAll(/\s+/g, " ").match(TERM) ?? [];
  if (terms.length === 0) return { ...report, hits: [] };
  const all = terms.map((term) => {
    const asTyped = matchesOf(report, term, isPartial);
    return isEmpty(asTyped) ? matchesOf(report, plainTerm(term), isPartial) : asTyped;
  });
  const services = report.services.filter((service) => all.every((each) => uses(service, each)));

  const aboutNodes = all.filter((each) => each.services.size === 0 && each.routers.length === 0);
  const announcing = new Set(services.flatMap(nodesOf));
  const isNamed = (name: string): boolean => all.every(({ nodes }) => nodes.has(name));
  const isWanted = (name: string): boolean =>
    aboutNodes.length > 0
      ? aboutNodes.some(({ nodes }) => nodes.has(name))
      : announcing.has(name) || isNamed(name);

  const routers = report.routers.filter((router) =>
    all.every((each) => each.routers.includes(router)),
  );
  const isAboutServices = all.some((each) => each.services.size > 0);
  const hits: Subject[] = [
    ...subjectsOf("Service", isAboutServices ? services : []),
    ...subjectsOf(
      "Node",
      report.nodes.filter(({ name }) => isNamed(name)),
    ),
    ...subjectsOf("Router", routers),
  ];
  return {
    services,
    nodes: report.nodes.filter(({ name, isUnplugged }) => isUnplugged || isWanted(name)),
    hits,
  };
}

/**
 * The IP or the name in a term that people paste from elsewhere: a URL, an address with a port, a
 * host route, a Service's DNS name, or kubectl's "service/web".
 */
function plainTerm(term: string): string {
  const name = term.replace(/^(svc|services?|nodes?)\/|\/(32|128)$/, "");
  const authority = /^\w+:\/\/([^/?#]+)/.exec(name)?.[1] ?? name;
  const [, ipv6, other] = /^\[(.+)\](?::\d*)?$|^([^:]+):\d*$/.exec(authority) ?? [];
  return (ipv6 ?? other ?? authority).replace(/^([a-z][^.]*)\.([^.]+)(\.svc(\..*)?)?$/, "$2/$1");
}

function isEmpty({ services, nodes, routers }: Matches): boolean {
  return services.size + nodes.size + routers.length === 0;
}

function subjectsOf(kind: Subject["kind"], objects: readonly { name: string }[]): Subject[] {
  return objects.map(({ name }) => ({ kind, name }));
}

function uses(service: MapService, { services, nodes, routers }: Matches): boolean {
  return (
    services.has(service) ||
    nodesOf(service).some((node) => nodes.has(node)) ||
    routers.some(({ sessions }) => sessions.some(({ node }) => service.bgpNodes.includes(node)))
  );
}

function matchesOf(report: PageReport, term: string, isPartial: boolean): Matches {
  const select = (isMatch: (texts: Texts) => boolean): Matches => ({
    services: new Set(report.services.filter((service) => isMatch(textsOfService(service)))),
    nodes: new Set(
      report.nodes.filter((node) => isMatch(textsOfNode(node))).map(({ name }) => name),
    ),
    routers: report.routers.filter(({ name, peers }) =>
      isMatch({ names: [name, ...peers], labels: [] }),
    ),
  });
  const address = tryParseIpAddress(term);
  const whole = address === undefined ? term : formatIpAddress(address);
  const isEqual = ({ names, labels, details = [] }: Texts): boolean =>
    [...names, ...labels, ...details].some((text) => text.toLowerCase() === whole);
  const exact = select(isEqual);
  if (!isPartial && !isEmpty(exact)) return exact;
  return select(
    (texts) =>
      isEqual(texts) ||
      texts.names.some((name) => name.includes(term)) ||
      texts.labels.some((label) => label.toLowerCase().startsWith(term)),
  );
}

function textsOfService(service: MapService): Texts {
  const { name, addresses, pool = "", state, severity = "", leader, bgpNodes } = service;
  const [namespace = ""] = name.split("/");
  return {
    names: [name, namespace, shortName(name), ...addresses, pool],
    details: service.otherAddresses,
    labels: [
      state,
      STATE_LABELS[state],
      severity,
      leader === undefined ? "" : PROTOCOL_NAMES.layer2,
      bgpNodes.length === 0 ? "" : PROTOCOL_NAMES.bgp,
      nodesOf(service).length === 0 ? "Not announced" : "",
      addresses.length === 0 ? "No IP" : "",
    ],
  };
}

function textsOfNode(node: MapNode): Texts {
  const { name, address = "" } = node;
  return { names: [name, hostName(name), address], labels: [nodeStateOf(node).label] };
}
