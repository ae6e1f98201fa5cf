/** What the checker records once a second: what a client gets, and what Herald says. */
import type { Incident } from "../../../../cli/page/model/incidents.ts";
import type { MapService } from "../../../../cli/page/model/page-report.ts";
import type { Condition } from "../../../../lib/kube/objects.ts";
import type { ServedShare } from "../checks.ts";

/** A Service that the checker watches. */
export interface WatchedService {
  /** "namespace/name". */
  readonly key: string;
  readonly vip: string;
  readonly mode: "layer2" | "bgp";
  /** No pod listens on its targetPort, so it never works. */
  readonly isClosed: boolean;
}

/** What the history has done to the lab. It doesn't come from Herald. */
export interface World {
  /** The latest event, in words. */
  readonly event: string;
  readonly off: readonly string[];
  /** The nodes that have power, but whose speaker is paused, or can't reach the other nodes. */
  readonly silent: readonly string[];
  /** Whether the configuration has a mistake. */
  readonly hasMistake: boolean;
  /**
   * Whether a fault changes nothing in the cluster: all nodes are off, so that nobody can report
   * it, or the nodes are split while each of them reaches the API server.
   */
  readonly isHidden: boolean;
}

/** What a client gets from a Service. */
export interface Wire {
  /** The nodes that answer ARP for the VIP, or with BGP, the next hops of the router. */
  readonly nodes: readonly string[];
  readonly served: ServedShare;
}

/** The parts of the map's report that the checker judges. */
export interface MapReport {
  /** By "namespace/name". `problem` is the reason of the Service's problem. */
  readonly services: Readonly<
    Record<
      string,
      Pick<MapService, "state" | "leader" | "bgpNodes"> & { readonly problem?: string }
    >
  >;
  readonly downNodes: readonly string[];
  /** The errors that aren't about a Service, each as its reason and its subject. */
  readonly errors: readonly string[];
  readonly routers: readonly string[];
  readonly incidents: readonly Omit<Incident, "moves">[];
}

/** What Herald says, and how slow its surroundings are. */
export interface Said {
  readonly map: MapReport;
  /** The condition metallb.io/Announced, by "namespace/name". */
  readonly conditions: Readonly<Record<string, Pick<Condition, "status" | "reason" | "message">>>;
  /** How long the latest write of a ConfigMap took, or has taken so far (milliseconds). */
  readonly writeMs: number;
  /** How many threads ran or waited for each core of the machine, on average. */
  readonly load: number;
}

/** The observations of one second. */
export interface Round extends Said {
  /** Unix milliseconds. */
  readonly atMs: number;
  readonly world: World;
  /** By "namespace/name". */
  readonly wire: Readonly<Record<string, Wire>>;
}

/** All observations of one history. */
export interface Recording {
  readonly nodes: readonly string[];
  readonly services: readonly WatchedService[];
  readonly rounds: readonly Round[];
}
