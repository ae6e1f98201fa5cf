/** The statements of the map and of the conditions, and when each of them is untrue. Pure. */
import type { Recording, Round, WatchedService } from "./round.ts";
import { Truth } from "./truth.ts";

/**
 * What limits the life of an untrue statement:
 *
 * - `map` and `condition`: it must end in time, and must not appear long after it was true.
 * - `doubt`: "not tested" and "can't tell" may appear at any time, but must end.
 * - `never`: no single round may have it.
 */
export type Limit = "map" | "condition" | "doubt" | "never";

/** One kind of statement about one subject. Rounds are named by their index. */
export interface Statement {
  /** Says in words what is wrong if the statement is untrue. */
  readonly fault: string;
  readonly subject: string;
  readonly limit: Limit;
  /**
   * What Herald claims in a round, or false if it doesn't make the statement. Another text is
   * another statement.
   */
  readonly claimIn: (round: Round, at: number) => string | false | undefined;
  readonly isUntrue: (at: number, claim: string) => boolean;
}

const FAILING: readonly unknown[] = ["unreachable", "degraded", "pending"];
const DOUBTFUL: readonly unknown[] = ["untested", "uncertain"];
const NAMES_LEADER = /^(\S+) (?:announces \S+ over layer 2|is the leader)/;
/** A VIP has stayed if one node has answered for it in this many rounds: longer than any limit. */
const ROUNDS_OF_STAY = 45;

/** All statements that the checker follows through a recording. */
export function statementsOf(recording: Recording): Statement[] {
  const { services, rounds } = recording;
  const truths = new Map(services.map((each) => [each, new Truth(each, rounds)]));
  return [
    ...[...truths].flatMap(([service, truth]) =>
      [
        ...aboutConnections(service, truth),
        ...(service.mode === "bgp" ? aboutRoutes(service, truth, recording) : []),
        ...(service.mode === "layer2" ? aboutLeader(service, truth) : []),
        ...(service.mode === "layer2" ? aboutTest(service, truth, recording) : []),
      ].map((each) => ({ ...each, subject: service.key })),
    ),
    ...recording.nodes.flatMap((node) => aboutNode(node, rounds)),
    ...aboutCluster(truths, rounds),
  ];
}

type OfService = Omit<Statement, "subject">;

function aboutConnections({ key }: WatchedService, truth: Truth): OfService[] {
  return [
    {
      fault: "the map says that it works, but connections fail",
      limit: "map",
      claimIn: ({ map }) => map.services[key]?.state === "reachable" && "reachable",
      isUntrue: (at) => truth.fails(at) && !truth.isHiddenFailure(at),
    },
    {
      // A dead node can have a pod of each Service, and that isn't worth a write to each.
      fault: "the condition says that it works, but no connection does",
      limit: "condition",
      claimIn: ({ conditions }) => conditions[key]?.reason === "Reachable" && "Reachable",
      isUntrue: (at) => truth.failsEntirely(at) && !truth.isHiddenFailure(at),
    },
    {
      fault: "the map says that it fails, but connections work",
      limit: "map",
      claimIn: ({ map: { services } }) =>
        FAILING.includes(services[key]?.state) && (services[key]?.problem ?? services[key]?.state),
      isUntrue: (at) => truth.works(at),
    },
    {
      fault: "the condition is False, but connections work",
      limit: "condition",
      claimIn: ({ conditions }) => conditions[key]?.status === "False" && conditions[key].reason,
      isUntrue: (at) => truth.works(at),
    },
  ];
}

function aboutLeader({ key }: WatchedService, truth: Truth): OfService[] {
  return [
    {
      fault: "the map names a leader, but another node answers",
      limit: "map",
      claimIn: ({ map }) => map.services[key]?.leader,
      isUntrue: (at, node) => truth.avoids(at, node),
    },
    {
      fault: "the condition names a leader, but another node answers",
      limit: "condition",
      claimIn: ({ conditions }) => NAMES_LEADER.exec(conditions[key]?.message ?? "")?.[1],
      isUntrue: (at, node) => truth.avoids(at, node),
    },
    {
      fault: "the map names no leader, but a node answers",
      limit: "map",
      claimIn: ({ map }) => map.services[key]?.leader === undefined && "no leader",
      isUntrue: (at) => truth.isAnnounced(at),
    },
  ];
}

function aboutRoutes({ key }: WatchedService, truth: Truth, { nodes }: Recording): OfService[] {
  return [
    ...nodes.map((node): OfService => ({
      fault: "the map shows a route that the router doesn't have",
      limit: "map",
      claimIn: ({ map }) => map.services[key]?.bgpNodes.includes(node) === true && node,
      isUntrue: (at) => !truth.nodesAt(at).includes(node),
    })),
    ...nodes.map((node): OfService => ({
      fault: "the map lacks a route that the router has",
      limit: "map",
      claimIn: ({ map }) => map.services[key]?.bgpNodes.includes(node) !== true && node,
      isUntrue: (at) => truth.nodesAt(at).includes(node),
    })),
  ];
}

function aboutTest(service: WatchedService, truth: Truth, recording: Recording): OfService[] {
  const { key, isClosed } = service;
  const { nodes, rounds } = recording;
  const hasStayed = (at: number): boolean =>
    rounds.slice(0, at + 1).every(({ world }, each) => {
      if (each < at - ROUNDS_OF_STAY) return true;
      const [node, second] = truth.nodesAt(each);
      const isSame = second === undefined && node === truth.nodesAt(at)[0];
      return node !== undefined && isSame && !world.hasMistake && (isClosed || truth.works(each));
    });
  const reasonAt = (at: number): string | undefined => rounds[at]?.conditions[key]?.reason;
  // A test needs a second node.
  const isTestable = (at: number): boolean =>
    nodes.length - (rounds[at]?.world.off.length ?? 0) > 1;
  return [
    {
      fault: "its condition awaits its test",
      limit: "doubt",
      claimIn: ({ conditions }, at) =>
        (reasonAt(at) === "Announced" || conditions[key]?.status === "Unknown") && "not tested",
      isUntrue: isTestable,
    },
    {
      fault: "it awaits its test",
      limit: "doubt",
      claimIn: ({ map }) => DOUBTFUL.includes(map.services[key]?.state) && "not tested",
      isUntrue: isTestable,
    },
    {
      fault: "the condition loses its result, although the VIP stayed and nothing changed",
      limit: "never",
      claimIn: (_, at) =>
        reasonAt(at) === "Announced" && reasonAt(at - 1) !== "Announced" && "True",
      isUntrue: (at) => at > 0 && hasStayed(at),
    },
  ];
}

function aboutNode(node: string, rounds: readonly Round[]): Statement[] {
  const isOff = (at: number): boolean => rounds[at]?.world.off.includes(node) === true;
  const answers = (at: number): boolean =>
    Object.values(rounds[at]?.wire ?? {}).some(({ nodes }) => nodes.includes(node));
  const wasOffAround = (time: string): boolean => {
    const at = rounds.findIndex(({ atMs }) => atMs >= Date.parse(time));
    return [-3, -2, -1, 0, 1].every((offset) => isOff(at + offset));
  };
  return [
    {
      fault: "the map says that it's down, but it gets traffic",
      subject: node,
      limit: "map",
      claimIn: ({ map }) => map.downNodes.includes(node) && "down",
      isUntrue: (at) => !isOff(at) && !rounds[at]?.world.silent.includes(node) && answers(at),
    },
    {
      fault: "the map says that it's up, but it has no power",
      subject: node,
      limit: "map",
      claimIn: ({ map }) => !map.downNodes.includes(node) && "up",
      isUntrue: isOff,
    },
    {
      fault: "the map lists its loss of power as a planned move",
      subject: node,
      limit: "never",
      claimIn: ({ map }) =>
        map.incidents.find(
          (each) => each.from === node && !each.isFailover && wasOffAround(each.at),
        )?.message,
      isUntrue: () => true,
    },
  ];
}

function aboutCluster(
  truths: ReadonlyMap<WatchedService, Truth>,
  rounds: readonly Round[],
): Statement[] {
  const isHealthy = (at: number): boolean => {
    const { off = [], silent = [], hasMistake } = rounds[at]?.world ?? {};
    if (off.length + silent.length > 0 || hasMistake === true) return false;
    return truths.entries().every(([{ isClosed }, truth]) => isClosed || truth.works(at));
  };
  const errors = new Set(rounds.flatMap(({ map }) => map.errors));
  return [
    ...[...errors].map((error): Statement => ({
      fault: "the map has an error, but everything works",
      subject: "the cluster",
      limit: "map",
      claimIn: ({ map }) => map.errors.includes(error) && error,
      isUntrue: isHealthy,
    })),
    {
      fault: "the map shows a router without a name",
      subject: "the cluster",
      limit: "never",
      claimIn: ({ map }) => map.routers.includes("") && "a router",
      isUntrue: () => true,
    },
  ];
}
