/** Both sets of speakers run during a switch, so Herald's need other host ports than MetalLB's. */

import { isMetalLbSpeaker } from "../../../lib/kube/metallb-pods.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import { isBefore, SINCE } from "./metallb-release.ts";
import { installationSubject, type Procedure, type SwitchInput } from "./procedure.ts";

/** The defaults of Herald's chart. */
const HERALD = { metrics: 9120, health: 17_472, memberlist: 7947 } as const;

/** The ports of a speaker that Helm values set. Before 0.16, MetalLB has none for its health. */
type Ports = Readonly<Record<keyof typeof HERALD, number | undefined>>;

/** A warning with the Helm values that free the ports, if Herald would need some of MetalLB's. */
export function hostPortEffects(input: SwitchInput, { name }: Procedure): Effect[] {
  const { snapshot, metalLb } = input;
  const defaults: Ports = isBefore(metalLb, SINCE.heraldsPorts)
    ? { metrics: 7472, health: undefined, memberlist: 7946 }
    : { ...HERALD, memberlist: 7946 };
  const { named, all } = portsOfSpeakers(input, defaults);
  // A port that isn't MetalLB's default is in the user's values, which Herald takes over. The
  // steps reset two of them.
  const isInherited = (role: keyof Ports): boolean =>
    metalLb.release !== undefined &&
    named[role] !== defaults[role] &&
    (name !== "StepByStep" || role === "health");
  const portFor = (role: keyof Ports): number =>
    (isInherited(role) ? named[role] : undefined) ?? HERALD[role];
  const ours = Object.entries({
    "prometheus.metricsPort": portFor("metrics"),
    "speaker.livenessProbe.port": portFor("health"),
    "speaker.memberlist.mlBindPort": portFor("memberlist"),
  });
  const shared = ours.filter(([, port]) => all.has(port));
  if (shared.length === 0) return [];
  const taken = new Set([...all, ...ours.map(([, port]) => port)]);
  const settings = shared.map(([value, port]) => {
    let free = port;
    while (taken.has(free)) free++;
    taken.add(free);
    return `${value}=${free}`;
  });
  return [
    {
      severity: "warning",
      subject: installationSubject(snapshot),
      reason: "HostPorts",
      message:
        `Herald's speakers would need the same host ports as MetalLB's, ` +
        `${listOf(shared.map(([, port]) => String(port)))}, and both run during the switch.`,
      nextStep: adviceFor(name, settings),
    },
  ];
}

function adviceFor(procedure: Procedure["name"], settings: readonly string[]): string {
  const set = `--set ${settings.join()}`;
  if (procedure === "StepByStep") return `Add '${set}' to 'helm upgrade' in step 3.`;
  // With --set alone, an upgrade would drop all other values of the release.
  if (procedure === "Helm") return `Add '--reset-then-reuse-values ${set}' to 'helm upgrade'.`;
  return `Set these Helm values in the commit that changes the chart: ${listOf(settings)}.`;
}

function portsOfSpeakers(
  { snapshot }: SwitchInput,
  defaults: Ports,
): { named: Ports; all: Set<unknown> } {
  const containers = snapshot.pods
    .filter(isMetalLbSpeaker)
    .flatMap(({ spec }) => spec?.containers ?? []);
  const ports = containers.flatMap((each) => fieldsOf(each)["ports"] ?? []).map(fieldsOf);
  const speaker = containers.find(({ name }) => name.endsWith("speaker"));
  const probeOf = (container: unknown): unknown =>
    fieldsOf(fieldsOf(fieldsOf(container)["livenessProbe"])["httpGet"])["port"];
  const flag = speaker?.args?.find((each) => each.startsWith("--port="))?.slice("--port=".length);
  const memberlist = ports.find(({ name }) => name === "memberlist-tcp")?.["containerPort"];
  const named = {
    metrics: Number(flag) || defaults.metrics,
    health: defaults.health && (Number(probeOf(speaker)) || defaults.health),
    memberlist: Number(memberlist) || defaults.memberlist,
  };
  const others = [...ports.map(({ containerPort }) => containerPort), ...containers.map(probeOf)];
  return { named, all: new Set([...Object.values(named), ...others]) };
}
