/** The ordinary events that the search tries, alone and in pairs. Random runs use them too. */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { Candidate } from "../../../lib/placement/eligibility.ts";
import type { Cluster } from "../cluster.ts";
import { type NodeId, nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { FIRST_INTERFACE, SECOND } from "../interfaces.ts";

/** How long spanning tree blocks a port that has just got its link. */
const BLOCKED_MS = 6_000;
/** How long a DHCP client needs for its lease after its port forwards. */
const LEASE_MS = 4_000;

/** Something that happens to a node, and is over after some time. */
export interface Incident {
  readonly name: string;
  /** The durations worth trying, in seconds: on both sides of the times at which VIPs move. */
  readonly seconds: readonly number[];
  /** For how long its effects go on after that duration. */
  readonly afterMs?: number;
  readonly needsSecondNetwork?: boolean;
  /** It happens to the Services, and to no particular node. */
  readonly isGlobal?: boolean;
  begin(cluster: Cluster, node: NodeId, ms: number): void;
}

const MACHINES: readonly Incident[] = [
  { name: "reboot", seconds: [3, 8], begin: (...args) => faults.restart(...args, "powerOff") },
  { name: "crash", seconds: [1.5, 6], begin: (...args) => faults.restart(...args, "kill") },
  { name: "update", seconds: [2, 10], begin: (...args) => faults.restart(...args, "update") },
  { name: "shutdown", seconds: [4], begin: (...args) => faults.restart(...args, "stop") },
  { name: "speaker-pause", seconds: [3, 0.5, 6], begin: faults.pauseProcess },
  { name: "machine-pause", seconds: [0.7, 2, 6], begin: faults.pauseMachine },
  {
    name: "no-reception",
    seconds: [2, 12],
    begin: (cluster, node, ms) => cluster.at(cluster.now + ms, faults.dropInbound(cluster, node)),
  },
];

/** What can happen to a port, given the duration of the incident. */
const PORT_FAULTS: Readonly<Record<string, (ms: number) => Omit<faults.PortFault, "network">>> = {
  link: (ms) => ({ noCarrierMs: ms }),
  blocked: (ms) => ({ blockedMs: ms }),
  address: (ms) => ({ noAddressMs: ms }),
  "link-then-blocked": (ms) => ({ noCarrierMs: ms, blockedMs: ms + BLOCKED_MS }),
  "link-then-dhcp": (ms) => ({
    noCarrierMs: ms,
    blockedMs: ms + BLOCKED_MS,
    noAddressMs: ms + BLOCKED_MS + LEASE_MS,
  }),
};

/** The incidents of a node's port, in the first and in the second network. */
export const PORT_INCIDENTS = [FIRST_INTERFACE, SECOND.interface].flatMap((network) =>
  Object.entries(PORT_FAULTS).map(([name, faultOf]): Incident => ({
    name: network === FIRST_INTERFACE ? name : `second-${name}`,
    seconds: name.includes("then") ? [2, 0.5, 10] : [2, 0.5, 4.2, 12, 20],
    afterMs: Math.max(...Object.values(faultOf(0))),
    needsSecondNetwork: network !== FIRST_INTERFACE,
    begin: (cluster, node, ms) => faults.breakPort(cluster, node, { network, ...faultOf(ms) }),
  })),
);

/** The incidents in the API server. */
export const OBJECT_INCIDENTS: readonly Incident[] = [
  {
    name: "no-api",
    seconds: [10, 2],
    begin: (cluster, node, ms) => faults.loseApi(cluster, [node], ms, "away"),
  },
  { name: "not-ready", seconds: [10, 25], begin: becomeNotReady },
  {
    name: "cordon",
    seconds: [5],
    begin: changeCandidate((each) => [{ ...each, isCordoned: true }]),
  },
  { name: "ineligible", seconds: [3], begin: changeCandidate(() => []) },
  {
    name: "withdrawal",
    seconds: [3, 0.1, 20],
    isGlobal: true,
    begin: (cluster, _, ms) => changeRows(cluster, ms, () => undefined),
  },
];

/** All incidents. */
export const incidents: readonly Incident[] = [...MACHINES, ...PORT_INCIDENTS, ...OBJECT_INCIDENTS];

/** The Node is NotReady, and its kube-proxy is gone. */
function becomeNotReady(cluster: Cluster, node: NodeId, ms: number): void {
  const { api, now } = cluster;
  cluster.at(now + ms, cluster.fault("order", `${nodeName(node)} is NotReady`));
  api.setReady(node, false, now);
  api.loseKubeProxy(node, now);
  cluster.hold(`readiness ${node}`, ms, () => {
    api.setReady(node, true, cluster.now);
    api.regainKubeProxy(node, cluster.now);
  });
}

/** Replaces the node's entry among the candidates of all VIPs. A VIP without any is withdrawn. */
function changeCandidate(change: (candidate: Candidate) => Candidate[]): Incident["begin"] {
  return (cluster, node, ms) => {
    changeRows(cluster, ms, (row) => {
      const candidates = row.candidates.flatMap((each) => {
        return each.node === nodeName(node) ? change(each) : each;
      });
      return candidates.length === 0 ? undefined : { ...row, candidates };
    });
  };
}

/** Replaces or withdraws each row for `ms`. */
function changeRows(
  cluster: Cluster,
  ms: number,
  change: (row: AddressRow) => AddressRow | undefined,
): void {
  const end = cluster.fault("withdrawal", `or change of all rows for ${ms.toFixed(0)} ms`);
  const undo = cluster.api.override(change, cluster.now);
  cluster.at(cluster.now + ms, (now) => {
    undo(now);
    // The next node can follow within one tick, and the speakers act on the state in between.
    cluster.at(now + 1, () => cluster.history.observe(cluster));
    end();
  });
}
