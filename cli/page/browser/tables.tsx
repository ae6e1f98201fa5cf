/** The tables of pools, nodes, and BGP sessions. */
import type { JSX } from "preact";
import type { SessionStatus } from "../../../lib/diagnosis/cluster/speaker-statuses.ts";
import type { NodeReport } from "../../../lib/diagnosis/reports/node-report.ts";
import type { PoolReport } from "../../../lib/diagnosis/reports/pool-report.ts";
import { countOf } from "../../../lib/diagnosis/wording.ts";
import { Time, Table } from "./layout.tsx";

export function Pools({ pools }: { readonly pools: readonly PoolReport[] }): JSX.Element {
  return (
    <Table head={["Pool", "Used", "Addresses"]}>
      {pools.map(({ name, ipv4, ipv6, addresses }) => {
        const used = ipv4.used + ipv6.used;
        const total = used + ipv4.free + ipv6.free;
        return (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>
              <meter
                min={0}
                max={total}
                value={used}
                high={total * 0.75}
                optimum={0}
                aria-label={`Used addresses of ${name}`}
              />{" "}
              {used} of {total}
            </td>
            <td>
              <code>{addresses.join(", ")}</code>
            </td>
          </tr>
        );
      })}
    </Table>
  );
}

const SPEAKER = { ready: "Ready", notReady: "Not ready", missing: "None" } as const;

export function Nodes({ nodes }: { readonly nodes: readonly NodeReport[] }): JSX.Element {
  return (
    <Table head={["Node", "Speaker", "Layer 2", "BGP", "Note"]}>
      {nodes.map(({ name, speaker, leads, bgpServices, obstacle }) => (
        <tr key={name}>
          <th scope="row">{name}</th>
          <td>
            <span class={`state ${speaker === "ready" ? "good" : "error"}`}>
              {SPEAKER[speaker]}
            </span>
          </td>
          <td>{leads.length === 0 ? "" : leads.length}</td>
          <td>{bgpServices === 0 ? "" : countOf(bgpServices, "Service")}</td>
          <td>{obstacle ?? ""}</td>
        </tr>
      ))}
    </Table>
  );
}

export function Sessions({
  sessions,
}: {
  readonly sessions: readonly SessionStatus[];
}): JSX.Element {
  return (
    <Table head={["Node", "Router", "State", "Since", "Prefixes", "BFD", "Last error"]}>
      {sessions
        .toSorted((a, b) => a.node.localeCompare(b.node))
        .map(({ node, peer, vrf, state, since, prefixesSent, bfd, lastError }) => (
          <tr key={`${node} ${peer} ${vrf}`}>
            <th scope="row">{node}</th>
            <td>{peer}</td>
            <td>
              <span class={`state ${state === "Established" ? "good" : "error"}`}>{state}</span>
            </td>
            <td>
              <Time at={since} />
            </td>
            <td>{prefixesSent}</td>
            <td>{bfd}</td>
            <td>{lastError}</td>
          </tr>
        ))}
    </Table>
  );
}
