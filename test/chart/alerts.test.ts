/**
 * The alerts of the chart, checked with Prometheus' own tool: each one fires for its problem, and
 * none for a healthy cluster.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { findProgram } from "../../lab/programs.ts";
import { PATIENCE_MS } from "../patience.ts";
import { find, renderedObjects } from "./objects.ts";

type Series = Readonly<Record<string, string>>;

interface Rule {
  readonly alert: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: {
    readonly summary: string;
    readonly description: string;
    readonly message: string;
    readonly runbook_url: string;
  };
}

function missingProgram(): string | undefined {
  if (findProgram("helm") === undefined) return "helm";
  return spawnSync("promtool", ["--version"]).error === undefined ? undefined : "promtool";
}

const missing = missingProgram();
const because = missing === undefined ? "" : ` (no ${missing}: run 'scripts/setup all')`;

/** Labels of the metrics, as a PodMonitor adds them. */
const OF = {
  speaker1: 'job="metallb",namespace="lb",container="speaker",pod="speaker-1"',
  speaker2: 'job="metallb",namespace="lb",container="speaker",pod="speaker-2"',
  controller: 'job="metallb",namespace="lb",container="controller",pod="controller-1"',
};
const LABELS = { job: "metallb", namespace: "lb" };

/**
 * Two speakers, one of which announces two addresses, and a pool that is half full. One value a
 * minute.
 */
const HEALTHY: Series = {
  [`metallb_k8s_client_config_stale_bool{${OF.speaker1}}`]: "0x20",
  [`metallb_k8s_client_config_loaded_bool{${OF.speaker1}}`]: "1x20",
  [`metallb_k8s_client_config_loaded_bool{${OF.controller}}`]: "1x20",
  [`metallb_allocator_addresses_total{${OF.controller},pool="p"}`]: "100x20",
  [`metallb_allocator_addresses_in_use_total{${OF.controller},pool="p"}`]: "50x20",
  [`metallb_bgp_session_up{${OF.speaker1},peer="10.0.0.1"}`]: "1x20",
  [`herald_api_fresh{${OF.speaker1}}`]: "1x20",
  [`herald_layer2_addresses{${OF.speaker1}}`]: "2x20",
  [`herald_layer2_addresses{${OF.speaker2}}`]: "2x20",
  [`herald_members{${OF.speaker1},state="alive"}`]: "1x20",
  [`herald_members{${OF.speaker2},state="alive"}`]: "1x20",
  // Two Services share the first address.
  [`metallb_speaker_announced{${OF.speaker1},protocol="layer2",ip="10.0.0.8",service="a"}`]: "1x20",
  [`metallb_speaker_announced{${OF.speaker1},protocol="layer2",ip="10.0.0.8",service="b"}`]: "1x20",
  [`metallb_speaker_announced{${OF.speaker1},protocol="layer2",ip="10.0.0.9",service="c"}`]: "1x20",
  [`herald_connection_test_success_ratio{${OF.speaker2},service="a/web"}`]: "1x20",
  [`herald_speakers_unreachable{${OF.speaker1}}`]: "0x20",
  [`herald_node_deaths_total{${OF.speaker1}}`]: "3x20",
};
const SECOND_LABELS = `${OF.speaker1},protocol="layer2",ip="10.0.0.9",service="c"`;
const SECOND_ADDRESS = `metallb_speaker_announced{${SECOND_LABELS}}`;
const speaker = { ...LABELS, container: "speaker", pod: "speaker-1" };
const controller = { ...LABELS, container: "controller", pod: "controller-1" };
const inUse = (count: number): Series => ({
  [`metallb_allocator_addresses_in_use_total{${OF.controller},pool="p"}`]: `${count}x20`,
});

/**
 * For each alert: the metrics that differ from a healthy cluster, and the alert's labels and
 * message.
 */
const PROBLEMS: readonly (readonly [
  alert: string,
  different: Series,
  labels: Readonly<Record<string, string>>,
  message: string,
])[] = [
  [
    "MetalLBStaleConfig",
    { [`metallb_k8s_client_config_stale_bool{${OF.speaker1}}`]: "1x20" },
    speaker,
    "speaker on speaker-1 is using a stale configuration, because the latest one is invalid",
  ],
  [
    "MetalLBConfigNotLoaded",
    { [`metallb_k8s_client_config_loaded_bool{${OF.speaker1}}`]: "0x20" },
    speaker,
    "speaker speaker-1 has had no valid configuration for more than a minute",
  ],
  [
    "MetalLBAddressPoolExhausted",
    inUse(100),
    { ...controller, pool: "p" },
    "Pool p has had no free IPs for more than a minute",
  ],
  [
    "MetalLBAddressPoolUsage75Percent",
    inUse(76),
    { ...controller, pool: "p" },
    "Pool p has more than 75% of its IPs in use",
  ],
  [
    "MetalLBAddressPoolUsage85Percent",
    inUse(86),
    { ...controller, pool: "p" },
    "Pool p has more than 85% of its IPs in use",
  ],
  [
    "MetalLBAddressPoolUsage95Percent",
    inUse(96),
    { ...controller, pool: "p" },
    "Pool p has more than 95% of its IPs in use",
  ],
  [
    "HeraldBFDSessionDown",
    { [`metallb_bfd_session_up{${OF.speaker1},peer="10.0.0.1"}`]: "0x20" },
    { ...speaker, peer: "10.0.0.1" },
    "speaker on speaker-1 has had no BFD session with 10.0.0.1 for more than a minute, " +
      "so failure detection is slower",
  ],
  [
    "MetalLBBGPSessionDown",
    { [`metallb_bgp_session_up{${OF.speaker1},peer="10.0.0.1"}`]: "0x20" },
    { ...speaker, peer: "10.0.0.1" },
    "speaker on speaker-1 has had no BGP session with 10.0.0.1 for more than a minute",
  ],
  [
    "HeraldAddressWithoutLeader",
    { [SECOND_ADDRESS]: "_x20" },
    { namespace: "lb" },
    "Some VIPs are unreachable, because no node has announced them for more than a minute. " +
      "Affected VIPs: 1",
  ],
  [
    "HeraldConnectionTestFailed",
    { [`herald_connection_test_success_ratio{${OF.speaker2},service="a/web"}`]: "0.5x20" },
    { namespace: "lb", service: "a/web" },
    "Test connections from another node to Service a/web have failed for more than 5 minutes",
  ],
  [
    "HeraldSpeakersUnreachable",
    { [`herald_speakers_unreachable{${OF.speaker1}}`]: "1x20" },
    speaker,
    "Speaker speaker-1 can't exchange messages with some other speakers. " +
      "Check that they run, and that UDP and TCP port 7947 is open",
  ],
  [
    "HeraldNodeDown",
    { [`herald_node_down{${OF.controller},node="node3"}`]: "1x20" },
    { namespace: "lb", node: "node3" },
    "Node node3 doesn't answer the other nodes. Check its power and its network",
  ],
  [
    "HeraldNodeDead",
    { [`herald_node_deaths_total{${OF.speaker1}}`]: "3x5 4x15" },
    { namespace: "lb" },
    "A node was declared dead in the last 10 minutes, and its VIPs failed over to other nodes",
  ],
  [
    "HeraldAPIServerUnreachable",
    { [`herald_api_fresh{${OF.speaker1}}`]: "0x20" },
    speaker,
    "speaker on speaker-1 has been unable to reach the API server for more than 5 minutes. " +
      "Existing VIPs keep working, but changes don't take effect",
  ],
];

describe.skipIf(missing !== undefined)(`the alerts${because}`, () => {
  let groups: readonly { readonly rules: readonly Rule[] }[];
  let rules: readonly Rule[];

  beforeAll(() => {
    ({ groups } = find(
      renderedObjects({ values: "prometheus: {prometheusRule: {enabled: true}}" }),
      "PrometheusRule",
      "herald",
    ).spec as unknown as { groups: typeof groups });
    rules = groups.flatMap((group) => group.rules);
  });

  /**
   * Checks with promtool that these alerts, and no others of the same name, are active after 10
   * minutes with these metrics.
   */
  function expectAlerts(
    series: Series,
    expected: Readonly<Record<string, readonly unknown[]>>,
  ): void {
    const folder = mkdtempSync(join(tmpdir(), "herald-alerts-"));
    const alerts = Object.entries(expected).map(([alertname, exp_alerts]) => ({
      eval_time: "10m",
      alertname,
      exp_alerts,
    }));
    const test = {
      interval: "1m",
      input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
      alert_rule_test: alerts,
    };
    writeFileSync(join(folder, "rules.json"), JSON.stringify({ groups }));
    writeFileSync(
      join(folder, "test.json"),
      JSON.stringify({ rule_files: ["rules.json"], evaluation_interval: "1m", tests: [test] }),
    );
    const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", "test.json"], {
      cwd: folder,
      encoding: "utf8",
      timeout: PATIENCE_MS,
    });
    rmSync(folder, { recursive: true });
    assert.equal(status, 0, stdout + stderr);
  }

  test("are silent while all is well", () =>
    expectAlerts(HEALTHY, Object.fromEntries(rules.map(({ alert }) => [alert, []]))));

  test.each(["PodMonitor", "ServiceMonitor"])("get MetalLB's job from a %s", (kind) => {
    const jobsWith = (values: object, more = {}): unknown => {
      const monitor = { enabled: true, ...values };
      const prometheus = { rbacPrometheus: false, podMonitor: monitor, serviceMonitor: monitor };
      const objects = renderedObjects({ values: JSON.stringify({ prometheus, ...more }) });
      const text = JSON.stringify(objects.find((each) => each.kind === kind));
      return text.match(/(?<="replacement":")\w+(?=","targetLabel":"job")/g) ?? [];
    };
    // The last one wins.
    const relabelings = [{ targetLabel: "job", replacement: "mine" }];
    expect(jobsWith({ relabelings })).toEqual([LABELS.job, "mine"]);
    expect(jobsWith({ jobLabel: "team" })).toEqual([]);
    expect(jobsWith({}, { nameOverride: "lb" })).toEqual([]);
  });

  test("each have a test", () => {
    expect(PROBLEMS.map(([alert]) => alert).sort()).toEqual(rules.map(({ alert }) => alert).sort());
  });

  test.each(PROBLEMS)("%s starts", (alert, different, labels, message) => {
    const rule = rules.find((each) => each.alert === alert);
    assert.ok(rule !== undefined, `the chart has ${alert}`);
    expectAlerts(
      { ...HEALTHY, ...different },
      {
        [alert]: [
          {
            exp_labels: { ...labels, ...rule.labels },
            exp_annotations: { ...rule.annotations, message, description: message },
          },
        ],
      },
    );
  });

  test("HeraldAddressWithoutLeader waits while the metrics of a living speaker are missing", () => {
    const others = Object.entries(HEALTHY).filter(([name]) => !name.includes('pod="speaker-1"'));
    expectAlerts(Object.fromEntries(others), { HeraldAddressWithoutLeader: [] });
  });

  test("HeraldConnectionTestFailed leaves out a Service that is also announced over BGP", () => {
    const series = {
      [`herald_connection_test_success_ratio{${OF.speaker2},service="a/web"}`]: "0x20",
      [`metallb_speaker_announced{${OF.speaker1},protocol="bgp",service="a/web"}`]: "1x20",
    };
    expectAlerts(series, { HeraldConnectionTestFailed: [] });
  });

  test("link to a heading of the troubleshooting page", () => {
    for (const {
      annotations: { summary, runbook_url: runbook },
    } of rules) {
      expect(summary).toMatch(/^[A-Z]/);
      const [path = "", anchor] = runbook.split("#");
      const headings = [
        ...readFileSync(join(import.meta.dirname, "../..", path), "utf8").matchAll(/^## (.+)$/gm),
      ].map(([, heading = ""]) =>
        heading
          .toLowerCase()
          .replaceAll(/[^a-z0-9 -]/g, "")
          .replaceAll(" ", "-"),
      );
      expect(headings).toContain(anchor);
    }
  });
});
