/** Runs Debian's Prometheus in a lab, and sends it the queries of the dashboard. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CHART } from "../../scripts/chart-render.ts";
import { readToken } from "../cluster/control-plane.ts";
import { hostsOf } from "../cluster/hosts.ts";
import { ProcessTable } from "../cluster/processes.ts";
import { labFolder } from "../cluster/state.ts";
import { HERALD_NAMESPACE } from "../kubelet/pods.ts";
import { CLIENT, type Lab } from "../lab.ts";
import { poll } from "../poll.ts";
import { METRICS_PORT } from "./metrics.ts";

const ADDRESS = "127.0.0.1:9090";

/** Why the tests with Prometheus must be skipped; undefined when they can run. */
export function whyNoPrometheus(): string | undefined {
  return spawnSync("prometheus", ["--version"]).error === undefined
    ? undefined
    : "needs Prometheus: run 'scripts/setup all'";
}

/** One series in the result of a PromQL query, with its current value. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The configuration of the lab's Prometheus: its scrape job, and its alerting rules. */
export interface PrometheusOptions {
  /** A scrape job that discovers pods, as for a Prometheus in the cluster. */
  readonly job: object;
  readonly rules: readonly object[];
}

/**
 * The targets that Kubernetes discovery would find with the chart's pods. Debian builds Prometheus
 * without that discovery.
 */
function discoveredTargets(lab: Lab): object[] {
  const hosts = hostsOf(lab.nodes.length).filter(({ name }) => lab.nodes.includes(name));
  return Object.entries(METRICS_PORT).flatMap(([program, port]) =>
    hosts.map(({ name, ipv4 }) => ({
      targets: [`${ipv4}:${port}`],
      labels: {
        __meta_kubernetes_namespace: HERALD_NAMESPACE,
        __meta_kubernetes_pod_name: `${program}-${name}`,
        __meta_kubernetes_pod_node_name: name,
        __meta_kubernetes_pod_container_name: program,
        __meta_kubernetes_pod_container_port_name: "metricshttps",
        __meta_kubernetes_pod_label_app_kubernetes_io_name: "herald",
      },
    })),
  );
}

/**
 * A Prometheus that collects the metrics of all speakers and controllers every two seconds. It
 * ends with the lab.
 */
export class Prometheus {
  readonly #lab: Lab;

  private constructor(lab: Lab) {
    this.#lab = lab;
  }

  /**
   * Starts Prometheus on the lab's client, and returns when it answers queries. If the lab has a
   * Prometheus already, that one is stopped, and its data is deleted.
   */
  static async start(lab: Lab, { job, rules }: PrometheusOptions): Promise<Prometheus> {
    const folder = labFolder(lab.name);
    const file = join(folder.path, "prometheus.yml");
    const rulesFile = join(folder.path, "rules.json");
    const inLab = {
      ...job,
      authorization: { credentials: readToken(folder) },
      kubernetes_sd_configs: undefined,
      static_configs: discoveredTargets(lab),
    };
    const configuration = {
      global: { scrape_interval: "2s", evaluation_interval: "2s" },
      rule_files: [rulesFile],
      scrape_configs: [inLab],
    };
    writeFileSync(rulesFile, JSON.stringify({ groups: [{ name: "herald", rules }] }));
    writeFileSync(file, JSON.stringify(configuration), { mode: 0o600 });
    const data = join(folder.path, "prometheus");
    const processes = new ProcessTable(folder.path);
    await processes.stop("prometheus", 0);
    rmSync(data, { recursive: true, force: true });
    const argv = [
      "prometheus",
      `--config.file=${file}`,
      `--storage.tsdb.path=${data}`,
      `--web.listen-address=${ADDRESS}`,
    ];
    processes.start({ name: "prometheus", argv, namespace: lab.namespace(CLIENT) });
    const prometheus = new Prometheus(lab);
    await poll(
      async () => (await lab.exec(CLIENT, ["curl", "-sf", `http://${ADDRESS}/-/ready`])).code === 0,
      { timeoutMs: 90_000, what: "Prometheus to be ready" },
    );
    return prometheus;
  }

  /**
   * The current result of a query, without series that have no number.
   *
   * @throws AssertionError if Prometheus refuses the query.
   */
  async query(expression: string): Promise<Sample[]> {
    const { stdout } = await this.#lab.exec(CLIENT, [
      "curl",
      "-sS",
      "-G",
      `http://${ADDRESS}/api/v1/query`,
      "--data-urlencode",
      `query=${expression}`,
    ]);
    const answer = JSON.parse(stdout) as {
      status: string;
      error?: string;
      data: { result: { metric: Record<string, string>; value: [number, string] }[] };
    };
    assert.equal(answer.status, "success", `${expression}: ${answer.error}`);
    return answer.data.result
      .map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }))
      .filter(({ value }) => Number.isFinite(value));
  }
}

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

/** The queries of the chart's dashboard by panel title, with Grafana's variables filled in. */
export function dashboardQueries(): ReadonlyMap<string, readonly string[]> {
  const { panels } = JSON.parse(readFileSync(join(CHART, "dashboards/herald.json"), "utf8")) as {
    panels: readonly Panel[];
  };
  const queries = panels.map(
    ({ title, targets = [] }) =>
      [
        title,
        targets.map(({ expr }) =>
          expr.replaceAll("$__rate_interval", "5m").replaceAll("$excludePools", ""),
        ),
      ] as const,
  );
  return new Map(queries.filter(([, expressions]) => expressions.length > 0));
}
