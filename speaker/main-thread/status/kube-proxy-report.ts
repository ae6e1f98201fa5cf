/**
 * Reports that kube-proxy on this node calls its rules out of date. That moves no traffic:
 * kube-proxy says the same during a slow write that succeeds, and forgets a failure when it
 * restarts, so its word isn't worth the connections that a move cuts.
 */
import { Gauge, type Registry } from "@prometheus-io/client";
import { familyOf } from "../../../lib/net/ip-address.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { describeKubeProxyFailure } from "../../../lib/status/network-faults.ts";
import type { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import type { KubeProxyAnswer } from "../../linux/probes/kube-proxy-probe.ts";
import type { Instant } from "../../state-machine/machine.ts";
import type { SpeakerStatusWriter } from "./writers/speaker-status.ts";

/**
 * How many answers in a row must name a failure. One isn't enough, because Calico's eBPF mode gives
 * it for a write that takes 1 s. With three, RKE2 would restart a failing kube-proxy unreported.
 */
const ANSWERS_IN_A_ROW = 2;

/** The dependencies of `KubeProxyReport`. */
export interface KubeProxyReportOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly registry: Registry;
  readonly forwarding: Pick<ForwardingWait, "apiService">;
  readonly reports: Pick<SpeakerStatusWriter, "update">;
}

/** Turns the answers of kube-proxy into a field of the SpeakerStatus, a log line, and a metric. */
export class KubeProxyReport {
  readonly #options: KubeProxyReportOptions;
  #failuresInARow = 0;
  #failedAt: Instant | undefined;

  constructor(options: KubeProxyReportOptions) {
    this.#options = options;
    const { node, clock, registry } = options;
    // An age also shows a report that begins and ends between two scrapes.
    const gauge: Gauge<"node"> = new Gauge({
      name: "herald_kube_proxy_failure_age_seconds",
      help: "Time since kube-proxy on this node last said that its rules are out of date.",
      labelNames: ["node"],
      registers: [registry],
      collect: () => {
        if (this.#failedAt === undefined) return;
        gauge.set({ node }, (clock.now() - this.#failedAt) / 1000);
      },
    });
  }

  onAnswer(answer: KubeProxyAnswer): void {
    const { node, clock, log, reports } = this.#options;
    this.#failuresInARow = this.#namesFirstFamily(answer) ? this.#failuresInARow + 1 : 0;
    const fails = this.#failuresInARow >= ANSWERS_IN_A_ROW;
    reports.update({ kubeProxyFails: fails || undefined });
    if (fails) this.#failedAt = clock.now();
    if (this.#failuresInARow !== ANSWERS_IN_A_ROW) return;
    const { message, nextStep } = describeKubeProxyFailure([node]);
    log.warn("kubeProxyFails", { msg: `${message} ${nextStep}` });
  }

  /** kube-proxy also runs for a family that the cluster doesn't use, where an error is harmless. */
  #namesFirstFamily(answer: KubeProxyAnswer): boolean {
    // The Service `kubernetes` is in the cluster's first IP family.
    const { apiService } = this.#options.forwarding;
    if (answer.kind !== "running" || apiService === undefined) return false;
    return answer.failing.includes(familyOf(apiService.address));
  }
}
