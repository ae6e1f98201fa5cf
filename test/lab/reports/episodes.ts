/** The faults and mistakes of which a history consists. Each episode undoes what it has done. */
import type { Lab } from "../../../lab/lab.ts";
import { pause } from "../../../lab/poll.ts";
import { advertisement, nodeNamed } from "../../../lab/resources.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import type { World } from "../checker/over-time/round.ts";
import { oneOf, pick } from "../situations/fixture/random-choice.ts";
import { applyAll, manifestOf, peerWith, PORTS, ROUTER_ASN, SERVICES } from "./workload.ts";

/** The lab, and a function that tells the checker what is true from now on. */
export interface Stage {
  readonly lab: Lab;
  readonly note: (event: string, change?: Partial<World>) => void;
}

/** One fault that hits a node, if it needs one, and lasts for a time. */
type Fault = (stage: Stage, node: string, ms: number) => Promise<void>;

/** A fault, its node, for how long it lasts, and the pause after it. */
export type Episode = readonly [
  fault: keyof typeof FAULTS,
  node: string,
  seconds: number,
  pauseSeconds: number,
];

/** Services of all kinds, for the mistakes that concern only some. */
const SOME = SERVICES.filter((_, index) => index % 7 === 3);
/** Makes the API server refuse new ServiceL2Statuses. On a busy one, they lag by themselves. */
const LAG = [
  admission("ValidatingAdmissionPolicy", {
    matchConstraints: {
      resourceRules: [
        {
          apiGroups: ["metallb.io"],
          apiVersions: ["*"],
          operations: ["CREATE"],
          resources: ["servicel2statuses"],
        },
      ],
    },
    validations: [{ expression: "false", message: "Try again later" }],
  }),
  admission("ValidatingAdmissionPolicyBinding", { policyName: "lag", validationActions: ["Deny"] }),
];
/** For how long statuses still lag after the node's return: longer than the map's limit. */
const LAG_MS = 18_000;
/** The time between the return of the first node after a blackout, and that of the others. */
const STAGGER_MS = 12_000;

const FAULTS = {
  powerLoss,
  async powerLossWithLag(stage, node, ms) {
    await applyAll(stage.lab, LAG);
    // The API server needs a moment to load a policy.
    await pause(2_000);
    await powerLoss(stage, node, ms);
    await pause(LAG_MS);
    stage.note("the statuses catch up");
    await stage.lab.kubectl(["delete", "validatingadmissionpolicybinding", "lag"]);
  },
  async blackout({ lab, note }, first, ms) {
    const others = lab.nodes.filter((node) => node !== first);
    note("all nodes lose power", { off: lab.nodes, isHidden: true });
    await Promise.all(lab.nodes.map((node) => lab.powerOff(node)));
    await pause(ms);
    note(`${first} returns first`, { off: others, isHidden: false });
    await lab.restore(first);
    await pause(STAGGER_MS);
    note("the other nodes return", { off: [] });
    await Promise.all(others.map((node) => lab.restore(node)));
  },
  async pause({ lab, note }, node, ms) {
    note(`the speaker of ${node} pauses`, { silent: [node] });
    await lab.pauseSpeaker(node, ms);
    note(`the speaker of ${node} continues`, { silent: [] });
  },
  async restart({ lab, note }, node, ms) {
    note(`the speaker of ${node} crashes`);
    await lab.crashSpeaker(node);
    await pause(ms);
  },
  async split({ lab, note }, node, ms) {
    const others = lab.nodes.filter((each) => each !== node);
    note(`${node} is split from the other nodes`, { silent: [node], isHidden: true });
    await lab.partition([node], others);
    await pause(ms);
    note("the split heals", { silent: [], isHidden: false });
    await lab.restore(node);
  },
  wrongInterface: mistake("a wrong interface", (lab, isWrong) =>
    advertise(lab, isWrong ? { interfaces: ["pods"] } : {}),
  ),
  wrongNodeSelector: mistake("a wrong node selector", (lab, isWrong) =>
    advertise(lab, isWrong ? { nodeSelectors: [nodeNamed("nowhere")] } : {}),
  ),
  wrongTargetPort: mistake("a wrong targetPort", editServices({ targetPort: PORTS.closed })),
  wrongSelector: mistake("a wrong selector", editServices({ app: "typo" })),
  wrongAsn: mistake("a wrong AS number", (lab, isWrong) =>
    applyAll(lab, [peerWith(ROUTER_ASN + Number(isWrong))]),
  ),
} satisfies Record<string, Fault>;

/** Each kind of fault once. Those that Herald must report last longer than the limit for that. */
export const FIXED_HISTORY: readonly Episode[] = [
  ["powerLoss", "node2", 32, 20],
  ["restart", "node1", 6, 0],
  ["pause", "node3", 4, 6],
  ["wrongInterface", "", 22, 15],
  ["powerLossWithLag", "node1", 14, 10],
  ["split", "node3", 10, 15],
  ["blackout", "node2", 5, 0],
];

/** A random history has episodes until it has lasted this long. */
const RANDOM_SECONDS = 70;

/** A random history. The seed determines its episodes. */
export function randomHistory(seed: number, nodes: readonly string[]): Episode[] {
  const random = seededRandom(seed);
  const episodes: Episode[] = [];
  let total = 0;
  for (const fault of pick(random, Object.keys(FAULTS) as Episode[0][], Infinity)) {
    if (total >= RANDOM_SECONDS) break;
    const [seconds, pauseSeconds] = [oneOf(random, [3, 8, 18, 30]), oneOf(random, [5, 10, 20])];
    episodes.push([fault, oneOf(random, nodes), seconds, pauseSeconds]);
    total += seconds + pauseSeconds;
  }
  return episodes;
}

export async function play(stage: Stage, history: readonly Episode[]): Promise<void> {
  for (const [fault, node, seconds, pauseSeconds] of history) {
    await FAULTS[fault](stage, node, seconds * 1000);
    await pause(pauseSeconds * 1000);
  }
}

async function powerLoss({ lab, note }: Stage, node: string, ms: number): Promise<void> {
  note(`${node} loses power`, { off: [node] });
  await lab.powerOff(node);
  await pause(ms);
  note(`${node} returns`, { off: [] });
  await lab.restore(node);
}

/** Applies the wrong or the right version of some objects. */
type Edit = (lab: Lab, isWrong: boolean) => Promise<void>;

function mistake(what: string, edit: Edit): Fault {
  return async ({ lab, note }, _node, ms) => {
    note(what, { hasMistake: true });
    await edit(lab, true);
    await pause(ms);
    await edit(lab, false);
    note(`the repair of ${what}`, { hasMistake: false });
  };
}

function advertise(lab: Lab, spec: object): Promise<void> {
  return lab.apply(advertisement("lan", { ipAddressPools: ["lan"], ...spec }));
}

function editServices(changes: Parameters<typeof manifestOf>[1]): Edit {
  return (lab, isWrong) =>
    applyAll(
      lab,
      SOME.map((service) => manifestOf(service, isWrong ? changes : {})),
    );
}

function admission(kind: string, spec: object): object {
  return { apiVersion: "admissionregistration.k8s.io/v1", kind, metadata: { name: "lag" }, spec };
}
