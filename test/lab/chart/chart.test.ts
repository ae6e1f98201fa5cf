/**
 * The Helm chart on the oldest Kubernetes that Herald supports, with its RBAC rules, admission
 * policies, and webhooks. The pool comes from the value `layer2Addresses`.
 */
import assert from "node:assert/strict";
import { expect, onTestFinished, test, vi } from "vitest";
import { labFolder } from "../../../lab/cluster/state.ts";
import { eventually } from "../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { CLIENT, type Lab, whyNoLab } from "../../../lab/lab.ts";
import { answeringLeader, expectAddress, WITHIN } from "../../../lab/observers/observe.ts";
import { helm4Path, oldestKubernetesFolder, programPath } from "../../../lab/programs.ts";
import { pool } from "../../../lab/resources.ts";
import { CHART } from "../../../scripts/chart-render.ts";
import { waitForRelease } from "../../kind/release.ts";
import { Release } from "../../peers/metallb/release.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import { app, service } from "../walkthrough/manifests.ts";
import { labValues } from "./pods.ts";

const HERE = `--namespace=${HERALD_NAMESPACE}`;
const VIP = "172.20.255.1";
const RANGE = `${VIP}-172.20.255.9`;
const BOTH = ["ipaddresspool/herald", "l2advertisement/herald"];

if (whyNoLab() === undefined) vi.stubEnv("KUBEBUILDER_ASSETS", oldestKubernetesFolder());

const OPTIONS = {
  name: "chart",
  nodes: 3,
  // A long grace period, so that Herald, and not Kubernetes, takes the pod of a dead node out of
  // its Service.
  nodeGraceSeconds: 600,
  herald: false,
  prepare: async (lab: Lab) => {
    // A new Node has the taint not-ready for a moment, and would get no pod.
    const taints = ["get", "nodes", "--output=jsonpath={.items[*].spec.taints}"];
    await until("no taints", async () => assert.equal(await lab.kubectl(taints), ""));
    await lab.apply(app({ name: "web", replicas: 3 }));
  },
} as const;

describeOnLab("the chart on Kubernetes 1.30", OPTIONS, (lab) => {
  test("gives a Service a working VIP after one helm install", async () => {
    expect(await lab().read("/version")).toMatchObject({ major: "1", minor: "30" });
    await deploy([RANGE]);
    await expectServed();

    const warnings = "jsonpath={.items[*].status.typeChecking.expressionWarnings}";
    expect(await lab().kubectl(["get", "validatingadmissionpolicies", "-o", warnings])).toBe("");
    await until("no error from doctor", async () => assert.doesNotMatch(await doctor(), /^ERROR/m));

    // The controller's token may write only the pool from `layer2Addresses`, and may delete no
    // pool.
    const asController = (args: readonly string[], input = ""): Promise<string> => {
      const user = `--as=system:serviceaccount:${HERALD_NAMESPACE}:herald-controller`;
      return lab().kubectl([...args, HERE, user], { input });
    };
    const other = yamlPool("other", ["192.0.2.0/24"]);
    const forbidden = /is forbidden/;
    await expect(asController(["create", "-f-"], other)).rejects.toThrow(forbidden);
    await expect(asController(["apply", "--server-side", "-f-"], other)).rejects.toThrow(forbidden);
    await expect(asController(["delete", ...BOTH])).rejects.toThrow(forbidden);
  });

  test("changes the range in an upgrade and a rollback, and keeps the user's field", async () => {
    await deploy([RANGE]);
    await expectRanges([RANGE]);
    const uids = await read(BOTH, ".items[*].metadata.uid");
    const patch = '--patch={"spec": {"avoidBuggyIPs": true}}';
    await lab().kubectl(["patch", "ipaddresspool/herald", HERE, "--type=merge", patch]);

    const [withHelm3, withHelm4] = [[`${VIP}/32`], [RANGE, "fd00:20::ff00/120"]];
    await deploy(withHelm3);
    await expectRanges(withHelm3);
    await deploy(withHelm4, helm4Path());
    await expectRanges(withHelm4);
    await helm(["rollback", "herald"]);
    await expectRanges(withHelm3);

    expect(await read(BOTH, ".items[*].metadata.uid")).toBe(uids);
    expect(await read(["ipaddresspool/herald"], ".spec.avoidBuggyIPs")).toBe("true");
    await expectServed();
  });

  test("reports a range that overlaps another pool, which keeps working", async () => {
    expectErrors(lab(), "configurationRefused", "configRefused");
    await deploy([RANGE]);
    await expectRanges([RANGE]);
    onTestFinished(async () => {
      await lab().kubectl(["delete", "service/other", "--ignore-not-found"]);
      await lab().kubectl(["delete", "ipaddresspool/other", HERE, "--ignore-not-found"]);
    });
    await until("the webhook to admit a pool", () =>
      lab().apply(yamlPool("other", ["172.20.255.20/30"])),
    );

    await deploy([`${VIP}-172.20.255.30`]);
    await expectWarning(/overlaps with .* of pool "other"/);
    const annotations = { "metallb.io/address-pool": "other" };
    await lab().apply(service({ name: "other", backend: "web", annotations }));
    await expectAddress(lab(), "other", "172.20.255.20");
    await expectServed();
  });

  test("takes the pod of a node that lost power out of its Service", async () => {
    await deploy([RANGE]);
    const victim = await expectServed();
    await lab().powerOff(victim);
    onTestFinished(() => lab().restore(victim));

    const reasons = 'jsonpath={.items[*].status.conditions[?(@.type=="Ready")].reason}';
    await until("one marked pod", async () => {
      assert.equal(await lab().kubectl(["get", "pods", "-o", reasons]), "NodeDown");
    });
    await until("an answer from another node", () => lab().curl(CLIENT, `http://${VIP}/`));
  });

  test("leaves the pool when the value is removed, and in an uninstallation", async () => {
    await deploy([RANGE]);
    await expectRanges([RANGE]);
    const before = await read(BOTH, ".items[*]['metadata.uid','spec']");

    await deploy([]);
    await expectServed();
    await helm(["uninstall", "herald"]);
    await until("no pods", async () => assert.equal(await read(["pods"], ".items[*]"), ""));
    expect(await read(BOTH, ".items[*]['metadata.uid','spec']")).toBe(before);
    const statuses = "configurationstates,servicel2statuses,speakerstatuses";
    await until("no status that MetalLB could find", async () =>
      assert.equal(await read([statuses], ".items[*].metadata.name"), ""),
    );
  });

  test("as Argo CD applies it under MetalLB's name, takes over no one's pool", async () => {
    await helm(["uninstall", "herald", "--ignore-not-found"]);
    await lab().kubectl(["delete", ...BOTH, HERE, "--ignore-not-found"]);
    await lab().apply(yamlPool("herald", ["172.20.255.40/30"]));
    const terminal = { kubeconfig: kubeconfig(), exec: lab().exec.bind(lab()) };
    await new Release(terminal, "server-side apply", valuesWith([RANGE])).deploy("herald");

    await expectWarning(/IPAddressPool herald, but someone else created/);
    await expectRanges(["172.20.255.40/30"]);
    expect(await read(["l2advertisements"], ".items[*]")).toBe("");

    await lab().kubectl(["delete", "ipaddresspool/herald", HERE]);
    await expectRanges([RANGE]);
    await lab().kubectl(["delete", "service/web"]);
    await lab().apply(service({ name: "web" }));
    await expectServed();
  });

  /**
   * The Helm values for a release with these address ranges. They set the webhooks' failure policy
   * to Fail, which is the harder case: the controller can't write its pool until its own webhooks
   * answer.
   */
  function valuesWith(layer2Addresses: readonly string[]): object {
    return { ...labValues(lab()), layer2Addresses, crds: { validationFailurePolicy: "Fail" } };
  }

  /** Installs or upgrades the release, and waits for its pods. */
  async function deploy(ranges: readonly string[], program = programPath("helm")): Promise<void> {
    const args = ["upgrade", "--install", "herald", CHART, "--create-namespace", "--values=-"];
    await helm(args, program, JSON.stringify(valuesWith(ranges)));
    await waitForRelease((each) => lab().kubectl(each));
  }

  /**
   * Runs Helm. It also fails if Helm prints a warning, such as one about a deprecated API or an
   * unknown field.
   */
  async function helm(
    args: readonly string[],
    program = programPath("helm"),
    input = "",
  ): Promise<void> {
    const argv = [program, ...args, HERE, `--kubeconfig=${kubeconfig()}`];
    expect(await lab().exec("control", argv, { input })).toMatchObject({ code: 0, stderr: "" });
  }

  function kubeconfig(): string {
    return labFolder(lab().name).kubeconfig;
  }

  function read(objects: readonly string[], path: string): Promise<string> {
    return lab().kubectl(["get", ...objects, HERE, `--output=jsonpath={${path}}`]);
  }

  async function doctor(): Promise<string> {
    const { stdout, stderr } = await lab().herald(["doctor"]);
    assert.match(stderr, /^(Using the context .*\n)?$/);
    return stdout.replaceAll(/\n +/g, " ");
  }

  /** Waits until the Service `web` has its VIP and answers the client. Returns the VIP's leader. */
  async function expectServed(): Promise<string> {
    await expectAddress(lab(), "web", VIP);
    const leader = await answeringLeader(lab(), "web", VIP);
    await until("an answer at the VIP", () => lab().curl(CLIENT, `http://${VIP}/`));
    return leader;
  }

  function expectRanges(ranges: readonly string[]): Promise<void> {
    return until(`a pool with ${ranges.join()}`, async () => {
      assert.equal(await read(["ipaddresspool/herald"], ".spec.addresses"), JSON.stringify(ranges));
    });
  }

  function expectWarning(message: RegExp): Promise<void> {
    const events = ["events", "--field-selector=reason=Layer2AddressesNotApplied"];
    return until(`an event and a finding with ${message}`, async () => {
      assert.match(await read(events, ".items[*].message"), message);
      assert.match(await doctor(), message);
    });
  }
});

function until<T>(what: string, check: () => Promise<T>): Promise<T> {
  return eventually(check, { ...WITHIN, intervalMs: 1_000, what });
}

/**
 * A pool's manifest that starts with `---`. kubectl 1.30 accepts JSON followed by a document
 * separator only if the input begins like YAML.
 */
function yamlPool(name: string, ranges: readonly string[]): string {
  return `---\n${pool(name, ranges)}`;
}
