/** How full the pools are. */
import type { JSX } from "preact";
import { listOf } from "../../../lib/wording.ts";
import type { PoolReport, PoolUse } from "../../diagnosis/reports/pool-report.ts";
import type { MapPool } from "../model/page-report.ts";
import { Card, formatCount, Unbroken, useShowMore } from "./layout.tsx";

const NEARLY_FULL = 0.9;

/** The card with the usage of each IPAddressPool, the fullest pool first. */
export function Pools({ pools }: { readonly pools: readonly MapPool[] }): JSX.Element {
  const [shown, more] = useShowMore(
    pools.toSorted((a, b) => shareOfPool(b) - shareOfPool(a)),
    6,
  );
  return (
    <Card title="Pools" class="pools">
      {pools.length === 0 && (
        <p class="empty">
          Create an IPAddressPool and an advertisement, so that Services get a reachable IP.
        </p>
      )}
      <ul class="rows">
        {shown.map((pool) => (
          <Pool key={pool.name} pool={pool} />
        ))}
      </ul>
      {more}
    </Card>
  );
}

/**
 * Shows one pool, with a bar for each IP family, because a shared bar would hide that IPv4 has run
 * out.
 */
function Pool({ pool }: { readonly pool: MapPool }): JSX.Element {
  const { name, isInvalid, addresses, ipv4, ipv6, l2Advertisements, bgpAdvertisements } = pool;
  return (
    <li>
      <p>
        <strong>{name}</strong>
        {isInvalid && <span class="tag error">Invalid</span>}
        {l2Advertisements.length > 0 && <span class="tag layer2">Layer 2</span>}
        {bgpAdvertisements.length > 0 && <span class="tag bgp">BGP</span>}
      </p>
      <code class="muted">
        <Unbroken text={listOf(addresses)} />
      </code>
      {!isInvalid && <Bar pool={name} family="IPv4" use={ipv4} />}
      {!isInvalid && <Bar pool={name} family="IPv6" use={ipv6} />}
    </li>
  );
}

interface BarProps {
  readonly pool: string;
  readonly family: string;
  readonly use: PoolUse;
}

function Bar({ pool, family, use }: BarProps): JSX.Element | null {
  const total = use.used + use.free;
  if (total === 0) return null;
  const size = total > 1e9 ? "billions" : formatCount(total);
  return (
    <div class={`usage ${toneOf(use)}`}>
      <div
        class="bar"
        role="meter"
        aria-label={`Used ${family} addresses of ${pool}`}
        aria-valuenow={use.used}
        aria-valuemax={total}
      >
        {use.used > 0 && <i style={{ width: `${shareOf(use) * 100}%` }} />}
      </div>
      <span>
        {formatCount(use.used)} of {size} <span class="muted">{family}</span>
      </span>
    </div>
  );
}

function toneOf(use: PoolUse): string {
  if (use.free === 0) return "error";
  return shareOf(use) >= NEARLY_FULL ? "warning" : "planned";
}

function shareOf({ used, free }: PoolUse): number {
  return used === 0 ? 0 : used / (used + free);
}

function shareOfPool({ ipv4, ipv6 }: PoolReport): number {
  return Math.max(shareOf(ipv4), shareOf(ipv6));
}
