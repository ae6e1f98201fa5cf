/**
 * The alerts of the chart, checked with Prometheus' own tool: each one fires for its problem, and
 * none for a healthy cluster.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { load, loadAll } from "js-yaml";
import { beforeAll, describe, expect, test } from "vitest";
import { CHECKOUT, programPath } from "../../lab/programs.ts";
import { Allocator } from "../../lib/allocator/allocator.ts";
import { parseConfig } from "../../lib/config/parse-config.ts";
import type { CustomResource } from "../../lib/kube/objects.ts";
import { pageBlocks } from "../lab/page-commands.ts";
import {
  type AlertRule,
  alertRules,
  missingProgram,
  MONITORING_GUIDE,
  runPromtool,
  scrapeJobOfGuide,
  type Series,
} from "./monitoring.ts";
import { containerOf, find, renderedObjects } from "./objects.ts";

const missing = missingProgram();
const because = missing === undefined ? "" : ` (no ${missing}: run 'scripts/setup all')`;

/** Labels of the metrics, as a PodMonitor adds them. */
const LABELS = { job: "metallb", namespace: "metallb-system" };
const { namespace } = LABELS;
const OF = {
  speaker1: `job="metallb",namespace="${namespace}",container="speaker",pod="speaker-1"`,
  controller: `job="metallb",namespace="${namespace}",container="controller",pod="controller-1"`,
  standby: `job="metallb",namespace="${namespace}",container="controller",pod="controller-2"`,
};
const ACTIVE = `herald_controller_active{${OF.controller}}`;
const KUBE_PROXY_AGE = `herald_kube_proxy_failure_age_seconds{${OF.speaker1},node="node1"}`;
const WEB = { namespace, service: "a/web" };

/** Returns the name and labels of the series for a state of the Service a/web in the pool p. */
function web(state: string, reason: string, of = OF.controller): string {
  const pool = state === "pending" ? "" : ',pool="p"';
  return `herald_service_state{${of},service="a/web"${pool},state="${state}",reason="${reason}"}`;
}

function announced(protocol: string, service = "a/web"): Series {
  const labels = `${OF.speaker1},protocol="${protocol}",service="${service}"`;
  return { [`metallb_speaker_announced{${labels}}`]: "1x20" };
}

/** The series in which a speaker reports that it has declared a node down, in this minute. */
function failure(node: string, reporter: string, minute: number): Series {
  const of = OF.speaker1.replace("speaker-1", `speaker-on-${reporter}`);
  const name = `herald_node_failure_age_seconds{${of},node="${node}",reporter="${reporter}"}`;
  return { [name]: `${"_ ".repeat(minute)}0+60x20` };
}

function nodeDown(values: string): Series {
  return { [`herald_node_down{${OF.controller},node="node3"}`]: values };
}

/** A pool with this many IPs of each family, and the IPs of one Service in use. */
function poolWithOneService(name: string, ipv4: number, ipv6: number): Series {
  const values = {
    addresses_total: ipv4 + ipv6,
    ipv4_addresses_total: ipv4,
    ipv6_addresses_total: ipv6,
    addresses_in_use_total: Math.sign(ipv4) + Math.sign(ipv6),
  };
  return Object.fromEntries(
    Object.entries(values).map(([metric, value]) => [
      `metallb_allocator_${metric}{${OF.controller},pool="${name}"}`,
      `${value}x20`,
    ]),
  );
}

/** The pools in the examples of the user pages, each with one Service. */
function poolsOfPages(): Series[] {
  const pools = globSync("docs/{*,guides/*}.md", { cwd: CHECKOUT })
    .flatMap((page) => pageBlocks(readFileSync(join(CHECKOUT, page), "utf8")))
    .filter(({ language, text }) => language === "yaml" && /^kind: IPAddressPool/m.test(text))
    .flatMap(({ text }) => loadAll(text) as (CustomResource & { readonly kind: string })[])
    .filter(({ kind }) => kind === "IPAddressPool");
  return pools.map((pool, index) => {
    const allocator = new Allocator();
    allocator.setPools(parseConfig({ pools: [pool], l2Advertisements: [] }).config.pools);
    const size = (family: "IPv4" | "IPv6"): number =>
      Number(allocator.pools.count(pool.metadata.name, family).total);
    return poolWithOneService(`${pool.metadata.name}-${index}`, size("IPv4"), size("IPv6"));
  });
}

/**
 * The metrics of a healthy cluster, with one value a minute: a speaker, an active controller, a
 * pool that is half full, and a Service that is announced with layer 2 and BGP.
 */
const HEALTHY: Series = {
  [`up{${OF.speaker1}}`]: "1x20",
  [ACTIVE]: "1x20",
  [`metallb_k8s_client_config_stale_bool{${OF.speaker1}}`]: "0x20",
  [`metallb_k8s_client_config_loaded_bool{${OF.speaker1}}`]: "1x20",
  [`metallb_k8s_client_config_loaded_bool{${OF.controller}}`]: "1x20",
  [`metallb_allocator_addresses_total{${OF.controller},pool="p"}`]: "100x20",
  [`metallb_allocator_addresses_in_use_total{${OF.controller},pool="p"}`]: "50x20",
  [`metallb_bgp_session_up{${OF.speaker1},peer="10.0.0.1"}`]: "1x20",
  [`herald_api_fresh{${OF.speaker1}}`]: "1x20",
  [`herald_speakers_unreachable{${OF.speaker1}}`]: "0x20",
  [`herald_pool_auto_assign{${OF.controller},pool="p"}`]: "1x20",
  [web("reachable", "Reachable").replace("a/web", "a/healthy")]: "1x20",
  ...announced("layer2", "a/healthy"),
  ...announced("bgp", "a/healthy"),
};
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
    "HeraldServiceDown",
    { [web("unreachable", "NoAdvertisement")]: "1x20" },
    WEB,
    "Service a/web has had no IP, or has been unreachable, for 5 minutes " +
      "(NoAdvertisement). Run 'kubectl herald doctor'",
  ],
  [
    "HeraldConnectionTestFailed",
    { [web("uncertain", "ConnectionTimeout")]: "1x20" },
    WEB,
    "Test connections from another node to Service a/web have failed for more than 5 minutes",
  ],
  [
    "HeraldNoActiveController",
    { [ACTIVE]: "1x4 stale" },
    { namespace },
    "No controller is active, or Prometheus can't scrape it. New Services stay pending, and " +
      "unreachable ones raise no alert. Check the controller pods and Prometheus' targets",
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
    nodeDown("1x20"),
    { namespace, node: "node3" },
    "Node node3 hasn't answered the other nodes for more than 12 minutes. " +
      "Check its power and its network",
  ],
  [
    "HeraldNodeDead",
    failure("node3", "node1", 5),
    { namespace, node: "node3" },
    "Node node3 stopped answering in the last 15 minutes, and wasn't drained. " +
      "Run 'kubectl herald status' to see whether it's back, and check its power and its network",
  ],
  [
    "HeraldKubeProxyFails",
    { [KUBE_PROXY_AGE]: "0x20" },
    { namespace, node: "node1" },
    "In the last 15 minutes, kube-proxy on node1 said that its rules are out of date. " +
      "The node keeps its traffic, so connections can fail. Read the log of kube-proxy there",
  ],
  [
    "HeraldAPIServerUnreachable",
    { [`herald_api_fresh{${OF.speaker1}}`]: "0x20" },
    speaker,
    "speaker on speaker-1 has been unable to reach the API server for more than 5 minutes. " +
      "Existing VIPs keep working, but changes don't take effect",
  ],
];

/**
 * The alerts that fire, each with its first and its last minute. It fires at no other time. A key
 * is the alert's name, followed by its label `cause` or `node` if it has one.
 */
type Firing = Readonly<Record<string, readonly [first: number, last: number]>>;

const LAST_MINUTE = 20;
const DOWN: Firing = { HeraldServiceDown: [5, LAST_MINUTE] };
const APPLICATION = 'HeraldServiceDown cause="application"';
const NOT_READY = web("unreachable", "NoReadyEndpoint");
const FULL_FIXED_POOL = {
  ...inUse(100),
  [`herald_pool_auto_assign{${OF.controller},pool="p"}`]: "0x20",
};
const NO_ADVERTISEMENT = { [web("unreachable", "NoAdvertisement")]: "1x20" };
const PENDING = { [web("pending", "NoFreeAddress")]: "1x20" };
const WITHOUT_SPEAKERS = { speaker: { enabled: false } };
const excluding = (excludePools: string): object => ({
  prometheusRule: { serviceDown: { excludePools } },
});

/**
 * Histories of 20 minutes. Each has the metrics that differ from a healthy cluster, the alerts that
 * must fire, and optionally Helm values.
 */
const HISTORIES: readonly (readonly [title: string, Series, Firing, values?: object])[] = [
  ["a Service has no pods", { [web("unreachable", "NoPods")]: "1x20" }, {}],
  ["a Service has no IP", PENDING, DOWN],
  [
    "kube-proxy fails, and is restarted between two scrapes",
    { [KUBE_PROXY_AGE]: "_ _ 20+60x18" },
    { 'HeraldKubeProxyFails node="node1"': [2, 17] },
  ],
  [
    "kube-proxy fails, and then the speaker is restarted",
    { [KUBE_PROXY_AGE]: "_ _ 20 80 stale" },
    { 'HeraldKubeProxyFails node="node1"': [2, 17] },
  ],
  ...["ConnectionRefused", "NoTargetPort"].map(
    (reason) =>
      [
        `the reason is ${reason}`,
        { [web("unreachable", reason)]: "1x20" },
        { [APPLICATION]: [5, LAST_MINUTE] },
      ] as const,
  ),
  [
    "a new Service's pods aren't ready, and its VIP takes a moment once they are",
    {
      [web("unreachable", "NotAnnouncedYet")]: "1 stale _x8 1 stale",
      [NOT_READY]: "_ 1x8 stale",
      [web("reachable", "Reachable")]: "_x11 1x9",
    },
    { [APPLICATION]: [5, 10] },
  ],
  [
    "the pods become ready, but the advertisement is missing",
    { [NOT_READY]: "1x3 stale", [web("unreachable", "NoAdvertisement")]: "_x4 1x16" },
    { [APPLICATION]: [5, 5], HeraldServiceDown: [6, LAST_MINUTE] },
  ],
  [
    "the reason alternates between the application and Herald",
    {
      [NOT_READY]: "1 stale ".repeat(11).trim(),
      [web("unreachable", "NoSpeaker")]: "stale 1 ".repeat(11).trim(),
    },
    { [APPLICATION]: [5, LAST_MINUTE] },
  ],
  [
    "a Service is reachable between two short outages",
    { [NOT_READY]: "1x3 stale 1x3 stale", [web("reachable", "Reachable")]: "_x4 1 stale _x3 1x11" },
    {},
  ],
  [
    "three Services have different faults",
    {
      ...NO_ADVERTISEMENT,
      [NOT_READY.replace("a/web", "a/second")]: "1x20",
      [web("uncertain", "ConnectionTimeout").replace("a/web", "a/third")]: "1x20",
    },
    { ...DOWN, [APPLICATION]: [5, LAST_MINUTE], HeraldConnectionTestFailed: [5, LAST_MINUTE] },
  ],
  [
    "some test connections get no answer without kube-proxy",
    { [web("uncertain", "SomeConnectionsFail")]: "1x20" },
    { HeraldConnectionTestFailed: [5, LAST_MINUTE] },
  ],
  ["a second host forwards", { [web("uncertain", "UnexpectedARPReply")]: "1x20" }, {}],
  [
    "the test of a Service with BGP routes gets no answer",
    { [web("uncertain", "ConnectionTimeout")]: "1x20", ...announced("bgp") },
    {},
  ],
  [
    "a Service with BGP routes and session affinity refuses the test",
    { [web("uncertain", "ConnectionRefused")]: "1x20", ...announced("bgp") },
    { HeraldConnectionTestFailed: [5, LAST_MINUTE] },
  ],
  ["no speaker has a BGPPeer", { [web("uncertain", "NoBgpSession")]: "1x20" }, DOWN],
  ["the speakers elect no leader", { [web("uncertain", "NotAnnouncedYet")]: "1x20" }, DOWN],
  [
    "only the leader's report is missing",
    { [web("uncertain", "NotAnnouncedYet")]: "1x20", ...announced("layer2") },
    {},
  ],
  [
    "the reason changes during an outage",
    {
      [web("pending", "NoPools")]: "1x2 stale",
      [web("unreachable", "NoAdvertisement")]: "_ _ _ 1x5 stale",
      [web("unreachable", "NoSpeaker")]: "_x9 1x11",
    },
    DOWN,
  ],
  [
    "a test alternates between two ways to fail",
    {
      [web("unreachable", "NotForwarded")]: "1 1 stale _ ".repeat(6).trim(),
      [web("uncertain", "ConnectionTimeout")]: "stale _ 1 1 ".repeat(6).trim(),
    },
    { HeraldConnectionTestFailed: [5, LAST_MINUTE] },
  ],
  [
    "a Service is deleted during an outage",
    { [web("unreachable", "NoSpeaker")]: "1x7 stale" },
    { HeraldServiceDown: [5, 7] },
  ],
  [
    "the active controller changes twice during an outage, each time with a gap",
    {
      [ACTIVE]: "1x2 stale _x7 1x9",
      [web("unreachable", "NoSpeaker")]: "1x2 stale _x7 1x9",
      [`herald_controller_active{${OF.standby}}`]: "_x4 1x4 stale",
      [web("unreachable", "NoSpeaker", OF.standby)]: "_x4 1x4 stale",
    },
    DOWN,
  ],
  [
    "no controller is active for 3 minutes while pods aren't ready",
    { [ACTIVE]: "1x6 stale _x2 1x10", [NOT_READY]: "1x6 stale _x2 1x10" },
    { [APPLICATION]: [5, LAST_MINUTE], HeraldNoActiveController: [9, 9] },
  ],
  [
    "the API server goes down while a Service is new",
    {
      [ACTIVE]: "1x2 stale",
      [web("unreachable", "NotAnnouncedYet")]: "_ _ 1 stale",
      [`herald_api_fresh{${OF.speaker1}}`]: "1x2 0x17",
    },
    { HeraldAPIServerUnreachable: [8, LAST_MINUTE] },
  ],
  [
    "only another installation has an active controller, and an outage",
    {
      [ACTIVE]: "stale",
      [ACTIVE.replace(namespace, "other")]: "1x20",
      [web("pending", "NoPools").replace(namespace, "other")]: "1x20",
    },
    { HeraldNoActiveController: [3, LAST_MINUTE] },
  ],
  ["no controller is installed", { [ACTIVE]: "stale" }, {}, { controller: { enabled: false } }],
  ["another program announces the pool", NO_ADVERTISEMENT, {}, excluding("o|p")],
  ["another program announces another pool", NO_ADVERTISEMENT, DOWN, excluding("pp")],
  ["Herald only assigns IPs", NO_ADVERTISEMENT, {}, WITHOUT_SPEAKERS],
  ["Herald only assigns IPs, and has none", PENDING, DOWN, WITHOUT_SPEAKERS],
  [
    "pools for one Service are in use",
    { ...poolWithOneService("one", 1, 0), ...poolWithOneService("dual", 1, 1) },
    {},
  ],
  ["a pool without autoAssign is full", FULL_FIXED_POOL, {}],
  ["a Service gets no IP from that pool", { ...FULL_FIXED_POOL, ...PENDING }, DOWN],
  ["a drained node returns after 10 minutes", nodeDown("1x10 stale"), {}],
  ["a drained node stays away", nodeDown("1x20"), { 'HeraldNodeDown node="node3"': [12, 20] }],
  [
    "a node dies",
    { ...nodeDown("_ 1x19"), ...failure("node3", "node1", 1), ...failure("node3", "node2", 1) },
    { 'HeraldNodeDead node="node3"': [1, 15], 'HeraldNodeDown node="node3"': [13, 20] },
  ],
  [
    "a node that has lost its network returns, and reports the others",
    {
      ...failure("node3", "node1", 1),
      ...failure("node3", "node2", 1),
      ...failure("node1", "node3", 2),
      ...failure("node2", "node3", 2),
    },
    { 'HeraldNodeDead node="node3"': [1, 15] },
  ],
  [
    "a second node dies, and only one speaker is left to report it",
    {
      ...failure("node3", "node1", 1),
      ...failure("node3", "node2", 1),
      ...failure("node2", "node1", 3),
    },
    { 'HeraldNodeDead node="node3"': [1, 15], 'HeraldNodeDead node="node2"': [3, 17] },
  ],
  [
    "a node dies after both of its reporters have failed",
    {
      ...failure("node1", "node2", 1),
      ...failure("node1", "node3", 1),
      ...failure("node2", "node1", 2),
      ...failure("node2", "node3", 2),
      ...failure("node3", "node1", 3),
      ...failure("node3", "node2", 3),
    },
    {
      'HeraldNodeDead node="node1"': [1, 15],
      'HeraldNodeDead node="node2"': [2, 16],
      'HeraldNodeDead node="node3"': [3, 17],
    },
  ],
];

function expectFiring(rules: readonly AlertRule[], different: Series, firing: Firing): void {
  const checks = Array.from({ length: LAST_MINUTE + 1 }, (_, minute) => ({
    expr: 'count by (alertname, cause, node) (ALERTS{alertstate="firing"})',
    eval_time: `${minute}m`,
    exp_samples: Object.entries(firing)
      .filter(([, [first, last]]) => first <= minute && minute <= last)
      .map(([key]) => {
        const [alert, label = ""] = key.split(" ");
        return { labels: `{alertname="${alert}",${label}}`, value: 1 };
      }),
  }));
  runPromtool(rules, { ...HEALTHY, ...different }, { promql_expr_test: checks });
}

describe.skipIf(missing !== undefined)(`the alerts${because}`, () => {
  let rules: readonly AlertRule[];

  beforeAll(() => {
    rules = alertRules();
  });

  for (const [title, different, firing, values] of HISTORIES) {
    test(`if ${title}: ${Object.keys(firing).join() || "none"}`, () =>
      expectFiring(values === undefined ? rules : alertRules(values), different, firing));
  }

  test("are silent for the pools in the documentation", () => {
    const pools = poolsOfPages();
    expect(pools.length).toBeGreaterThan(3);
    expectFiring(rules, Object.assign({}, ...pools) as Series, {});
  });

  test("are in the file that the guide creates without the operator", () => {
    const blocks = pageBlocks(readFileSync(join(CHECKOUT, MONITORING_GUIDE), "utf8"));
    const command = blocks.find(({ text }) => text.includes("helm template"))?.text ?? "";
    // Helm prints null for a release without values.
    const script = command
      .replace(/helm get values .* \|/, "echo null |")
      .replace("oci://REGISTRY/herald --version VERSION", "charts/herald")
      .replace("helm template", `${programPath("helm")} template`)
      .replace("> herald-rules.yaml", "");
    const { stdout, stderr } = spawnSync("sh", ["-c", script], { cwd: CHECKOUT, encoding: "utf8" });
    expect(load(stdout), stderr).toEqual({ groups: [{ name: "herald.rules", rules }] });
  });

  test("get their metrics from a scrape job that selects the chart's pods and ports", () => {
    const objects = renderedObjects();
    for (const workload of [
      find(objects, "Deployment", "herald-controller"),
      find(objects, "DaemonSet", "herald-speaker"),
    ]) {
      const port = containerOf(workload).ports.find(({ containerPort }) => containerPort === 9120);
      expect(scrapeJobOfGuide().relabel_configs[0]).toMatchObject({
        regex: `herald;${port?.name}`,
      });
    }
  });

  test("each have a test", () => {
    expect(PROBLEMS.map(([alert]) => alert).sort()).toEqual(rules.map(({ alert }) => alert).sort());
  });

  test.each(PROBLEMS)("%s starts", (alert, different, labels, message) => {
    const rule = rules.find((each) => each.alert === alert);
    assert.ok(rule !== undefined, `the chart has ${alert}`);
    const expected = {
      exp_labels: { ...labels, ...rule.labels },
      exp_annotations: { ...rule.annotations, message, description: message },
    };
    const check = { eval_time: "15m", alertname: alert, exp_alerts: [expected] };
    runPromtool(rules, { ...HEALTHY, ...different }, { alert_rule_test: [check] });
  });

  test("link to a heading of the troubleshooting page", () => {
    for (const {
      annotations: { summary, runbook_url: runbook },
    } of rules) {
      expect(summary).toMatch(/^[A-Z]/);
      const [path = "", anchor] = runbook.replace(/^https:.*\/(?=docs\/)/, "").split("#");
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
