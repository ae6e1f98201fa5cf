/** From MetalLB to Herald and back, in each way that the migration guides describe. */
import assert from "node:assert/strict";
import { onTestFinished, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { AddressHistory } from "../../lab/observers/address-history.ts";
import { PageCommands, SWITCH_PAGES } from "../lab/page-commands.ts";
import { BUDGET, expectMembers } from "./clients.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import type { KindLab } from "./kind-lab.ts";
import {
  MISSING_IMAGE,
  type ClientImpact,
  VIP_COUNT,
  migrationGuide,
  serveWithMetalLb,
  whileServing,
} from "./switch.ts";

/** Share of new connections that can exceed their timeout only because the machine is busy. */
const LATE_CONNECTIONS = 0.05;
const METALLB_PODS = "app.kubernetes.io/name=metallb";

const PEER = {
  myASN: 64512,
  peerASN: 64513,
  peerAddress: "172.20.0.100",
  // No speaker connects to this peer.
  nodeSelectors: [{ matchLabels: { router: "none" } }],
};
/** Resources that Herald accepts, and that MetalLB in native mode refuses with this message. */
const NEED_FRR = [
  {
    kind: "Community",
    version: "v1beta1",
    spec: { communities: [{ name: "large", value: "large:1:2:3" }] },
    refusal: /only supports legacy communities/,
  },
  {
    kind: "BGPPeer",
    version: "v1beta2",
    spec: { ...PEER, keepaliveTime: "10s" },
    refusal: /keepalive-time set on native bgp mode/,
  },
].map(({ kind, version, spec, refusal }) => {
  const metadata = { name: "needs-frr", namespace: HERALD_NAMESPACE };
  const input = JSON.stringify({ apiVersion: `metallb.io/${version}`, kind, metadata, spec });
  return { kind, input, refusal };
});

describeOnKind(`${VIP_COUNT} VIPs of MetalLB`, { name: "switch", herald: false }, (lab) => {
  /**
   * The VIPs, if the previous test ended with MetalLB serving them. The next test then needn't
   * install MetalLB again.
   */
  let left: readonly string[] | undefined;

  async function servedByMetalLb(): Promise<readonly string[]> {
    const addresses = left;
    left = undefined;
    return addresses ?? (await serveWithMetalLb(lab, "helm upgrade")).addresses;
  }

  test("are served through a canceled switch, a complete one, and the way back", async () => {
    const [guide, failing] = [migrationGuide(lab), migrationGuide(lab, MISSING_IMAGE)];
    onTestFinished(() => [guide, failing].forEach((each) => each.close()));
    const addresses = await servedByMetalLb();
    const expectSameAddresses = await watchAddresses(lab);
    expectSafeSwitch(await guide.run("Before you begin"));

    const canceled = await observe("a canceled switch", addresses, async () => {
      await failing.run("1. Keep MetalLB's speakers");
      await failing.run("2. Change the chart");
      await failing.run("Cancel the switch");
    });
    expectServed(canceled);

    expectServed(await observe("the switch", addresses, () => guide.run("Switch in place")));
    const reason = "--field-selector=reason=MetalLBSpeakersRun";
    assert.match(await lab.kubectl(["get", "events", "-A", reason]), /metallb-speaker/);
    await expectConversion(lab);
    await expectRefusalsPredicted(lab, guide);

    const undone = await observe("the way back", addresses, () =>
      goBack(guide, "After a complete switch"),
    );
    expectServed(undone);
    await expectSameAddresses();
    await expectRefusals(lab);
    left = addresses;
  });

  test("are served through a switch step by step, and its way back", async () => {
    const guide = new PageCommands(lab, SWITCH_PAGES, {
      "oci://REGISTRY/herald": "charts/herald",
    });
    onTestFinished(() => guide.close());
    const addresses = await servedByMetalLb();
    const expectSameAddresses = await watchAddresses(lab);
    expectSafeSwitch(await guide.run("Before you begin"));
    const impact = await observe("the switch step by step", addresses, async () => {
      await guide.run("Switch step by step");
      // MetalLB's speakers announce each other's VIPs until the last one has stopped.
      const theirs = ["pods", "--namespace", HERALD_NAMESPACE, "-l", METALLB_PODS, "-o", "name"];
      await eventually(async () => assert.equal(await lab.kubectl(["get", ...theirs]), ""), {
        ...BUDGET,
        what: "MetalLB's pods to be gone",
      });
      await expectMembers(lab);
    });
    expectServed(impact);
    const undone = await observe("the way back", addresses, () => goBack(guide, "Undo the steps"));
    expectServed(undone);
    await guide.run("Remove Herald's conditions");
    assert.equal(await lab.kubectl(["get", "services", "-o=jsonpath={..conditions[*].type}"]), "");
    await expectSameAddresses();
  });

  async function observe(
    what: string,
    addresses: readonly string[],
    change: () => Promise<unknown>,
  ): Promise<ClientImpact> {
    const impact = await whileServing(lab, addresses, change);
    console.log(`${what}: ${impact.moved.length} VIPs moved; ${impact.regular.toString()}`);
    console.log(`${what}, for a new client: ${impact.newcomer.toString()}`);
    return impact;
  }
});

/** Asserts that `simulate switch` has recognized MetalLB, and has nothing to report. */
function expectSafeSwitch(output: string): void {
  assert.match(output, /MetalLB 0\.15\.2 in native mode/);
  assert.match(output, new RegExp(`^No errors\\. ${VIP_COUNT} of ${VIP_COUNT} Services`, "m"));
  assert.match(output, /Helm release "metallb", so follow \S*migrate-from-metallb/);
}

/** Asserts that the guide's check names each resource that needs FRR, and passes without them. */
async function expectRefusalsPredicted(lab: KindLab, guide: PageCommands): Promise<void> {
  for (const { input } of NEED_FRR) await lab.kubectl(["create", "--filename=-"], { input });
  const output = await guide.run("Before you go back").then(assert.fail, String);
  for (const { kind, input } of NEED_FRR) {
    assert.match(output, new RegExp(`^ERROR +${kind} \\S*needs-frr: Unsupported`, "m"));
    await lab.kubectl(["delete", "--filename=-"], { input });
  }
  assert.match(await guide.run("Before you go back"), /^No errors.* Checked for MetalLB/m);
}

/** Asserts that MetalLB does refuse those resources. Its webhook has the rules of its speakers. */
async function expectRefusals(lab: KindLab): Promise<void> {
  const create = ["create", "--dry-run=server", "--filename=-"];
  for (const { kind, input, refusal } of NEED_FRR) {
    await eventually(() => assert.rejects(lab.kubectl(create, { input }), refusal), {
      ...BUDGET,
      what: `MetalLB to refuse the ${kind}`,
    });
  }
}

/**
 * Follows the guide's way back to MetalLB. Its last command stops and prints 0 if MetalLB's
 * speakers have announced nothing yet. The guide then says to try again.
 */
async function goBack(guide: PageCommands, heading: string): Promise<void> {
  try {
    await guide.run(heading);
  } catch (error) {
    if (!/^0$/m.test(String(error))) throw error;
    const lastCommand = (step: string): string => (step.includes("kubectl logs") ? step : "");
    await eventually(() => guide.run(heading, lastCommand), {
      ...BUDGET,
      what: "a speaker of MetalLB to announce a Service",
    });
  }
}

/**
 * Asserts that both clients could open new connections throughout, apart from the few that a busy
 * machine delays.
 */
function expectServed({ regular, newcomer }: ClientImpact): void {
  for (const client of [regular, newcomer]) {
    const { failed, opened } = client;
    assert.ok(failed.length <= LATE_CONNECTIONS * opened.length, client.toString());
  }
}

/**
 * Starts to watch the Services' IP addresses. Returns a function that asserts that no Service has
 * lost or changed its address since then, even briefly, and that no pool was recreated.
 */
async function watchAddresses(lab: KindLab): Promise<() => Promise<void>> {
  const pools = (): Promise<string> =>
    lab.kubectl(["get", "ipaddresspools", "-A", "-o=jsonpath={.items[*].metadata.uid}"]);
  const history = new AddressHistory(lab);
  onTestFinished(() => history.stop());
  await eventually(() => assert.ok(history.size > VIP_COUNT), {
    ...BUDGET,
    what: "the watch to show every Service",
  });
  const before = await pools();
  return async () => assert.deepEqual([await pools(), history.moves()], [before, []]);
}

/**
 * Waits until the API server converts a BGPPeer of the version v1beta1. The CRD still has MetalLB's
 * conversion webhook, so Herald must serve it.
 */
async function expectConversion(lab: KindLab): Promise<void> {
  const peer = JSON.stringify({
    apiVersion: "metallb.io/v1beta1",
    kind: "BGPPeer",
    metadata: { name: "old", namespace: HERALD_NAMESPACE },
    spec: { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.100" },
  });
  const create = ["create", "--dry-run=server", "--filename=-", "--output=jsonpath={.spec.myASN}"];
  await eventually(async () => assert.equal(await lab.kubectl(create, { input: peer }), "64512"), {
    ...BUDGET,
    what: "the API server to convert a BGPPeer",
  });
}
