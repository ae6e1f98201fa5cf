/** The metrics of connection draining. They exist only while that option is on. */
import { Counter, Gauge, type Registry } from "@prometheus-io/client";
import type { NftRules } from "./nft-rules.ts";

/** Supplies the values of the draining metrics at each scrape. */
type DrainingMetricsSource = Pick<NftRules, "draining" | "forwardedPackets">;

/**
 * Registers the two metrics of connection draining, in which a VIP's new leader forwards the
 * packets of older connections to the former leader. `herald_draining` lists the VIPs for which
 * this node does that, and `herald_draining_packets_total` counts the forwarded packets. Each
 * scrape reads the values from `figures`.
 */
export function registerDrainingMetrics(registry: Registry, figures: DrainingMetricsSource): void {
  registry.registerMetric(
    new Gauge({
      name: "herald_draining",
      help:
        "With connection draining: 1 for each VIP that this node leads, " +
        "and whose older connections it forwards to the former leader.",
      labelNames: ["ip", "former_leader"],
      registers: [],
      collect() {
        this.reset();
        for (const { address, formerLeader } of figures.draining()) {
          this.set({ ip: address, former_leader: formerLeader }, 1);
        }
      },
    }),
  );
  registry.registerMetric(
    new Counter({
      name: "herald_draining_packets_total",
      help:
        "With connection draining: number of packets that this node forwarded to another one, " +
        "because it didn't know their connection.",
      registers: [],
      async collect() {
        const packets = await figures.forwardedPackets();
        this.reset();
        this.inc(packets);
      },
    }),
  );
}
