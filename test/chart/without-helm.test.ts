/** The rendered chart on a real API server, as kustomize and GitOps tools apply it. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { manifests } from "../../scripts/manifests.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { whyNoApiServerOrHelm } from "../apiserver/binaries.ts";
import { withSkipReason } from "../skip-reason.ts";

const missing = whyNoApiServerOrHelm();
const APPLY = "apply --server-side --force-conflicts --filename -";
let server: ApiServer;

/** Runs kubectl. An error fails the test. */
async function kubectl(args: string, input = ""): Promise<string> {
  const { code, stdout, stderr } = await server.kubectl(args.split(" "), { input });
  assert.equal(code, 0, `kubectl ${args}: ${stderr}`);
  return stdout.trim();
}

/** Returns Herald's plain manifests after kustomize has applied these transformers. */
function kustomize(transformers: object): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "herald-kustomize-"));
  writeFileSync(join(directory, "herald.yaml"), manifests());
  const kustomization = { resources: ["herald.yaml"], ...transformers };
  writeFileSync(join(directory, "kustomization.yaml"), JSON.stringify(kustomization));
  return kubectl(`kustomize ${directory}`).finally(() => rmSync(directory, { recursive: true }));
}

/** Deletes the objects of a manifest, except those whose deletion needs a controller. */
async function remove(text: string): Promise<void> {
  const documents = text
    .split(/^---\n/m)
    .filter((document) => !/^kind: (Namespace|CustomResourceDefinition)$/m.test(document));
  await kubectl("delete --wait=false --filename -", documents.join("---\n"));
}

/** Runs kubectl. Returns "allowed" if it succeeds, and otherwise the API server's error. */
async function outcome(args: string, input: object): Promise<string> {
  const { code, stderr } = await server.kubectl(args.split(" "), { input: JSON.stringify(input) });
  return code === 0 ? "allowed" : stderr;
}

/**
 * Tries to change a pod's IP, which the policy forbids to the controller.
 *
 * @param as kubectl's flags for impersonation
 */
function changePodIp(as: string): Promise<string> {
  const patch = JSON.stringify({ status: { podIP: "10.9.9.9", podIPs: [{ ip: "10.9.9.9" }] } });
  return outcome(`patch pod victim --subresource=status --type=merge --patch=${patch} ${as}`, {});
}

/** The token that the kubelet of node1 would give a pod. */
async function tokenOnNode1(namespace: string, serviceAccountName: string): Promise<string> {
  const overrides = JSON.stringify({ spec: { nodeName: "node1", serviceAccountName } });
  await kubectl(`run speaker --image=herald --namespace=${namespace} --overrides=${overrides}`);
  const binding = "--bound-object-kind=Pod --bound-object-name=speaker";
  return kubectl(`create token ${serviceAccountName} --namespace=${namespace} ${binding}`);
}

/** A flag that makes kubectl use this token, and keeps it off the command line. */
function withToken(token: string): string {
  const path = `${server.kubeconfig}-other`;
  writeFileSync(path, readFileSync(server.kubeconfig, "utf8").replace(server.token, token));
  return `--kubeconfig=${path}`;
}

function writeReportOfNode2(namespace: string, as: string): Promise<string> {
  const metadata = { namespace, name: "node2" };
  const report = { apiVersion: "metallb.io/v1beta1", kind: "SpeakerStatus", metadata };
  return outcome(`create --dry-run=server --filename - ${as}`, report);
}

describe.skipIf(missing !== undefined)(withSkipReason("the chart without Helm", missing), () => {
  beforeAll(async () => {
    server = await startApiServer();
    await kubectl("run victim --image=victim");
    // kubectl reads a pod before it patches it.
    await kubectl("create role reader --verb=get --resource=pods,pods/status");
    await kubectl("create rolebinding reader --role=reader --group=system:authenticated");
  });
  afterAll(() => server?.stop());

  test.each([
    { transformers: { namespace: "networking" }, namespace: "networking", prefix: "" },
    { transformers: { namePrefix: "lb-" }, namespace: "metallb-system", prefix: "lb-" },
  ])("has policies that survive $transformers", async ({ transformers, namespace, prefix }) => {
    const text = await kustomize(transformers);
    await kubectl(APPLY, text);
    onTestFinished(() => remove(text));
    const account = `--as=system:serviceaccount:${namespace}:${prefix}herald`;
    const controller = (): Promise<string> => changePodIp(`${account}-controller`);
    await expect.poll(controller).toContain("Herald's controller");
    const speaker = withToken(await tokenOnNode1(namespace, `${prefix}herald-speaker`));
    await expect
      .poll(() => writeReportOfNode2(namespace, speaker))
      .toContain("The speaker on node node1");
  });

  test("restricts whoever has the controller's role, and no administrator", async () => {
    await kubectl(APPLY, manifests());
    onTestFinished(() => remove(manifests()));
    const role = "--clusterrole=metallb-system:herald-controller";
    await kubectl(`create clusterrolebinding copy ${role} --user=other --user=boss`);
    await kubectl("create clusterrolebinding boss --clusterrole=cluster-admin --user=boss");
    await kubectl("create clusterrolebinding kubelet --clusterrole=system:node --group=kubelets");
    await expect.poll(() => changePodIp("--as=other")).toContain("Herald's controller");
    for (const user of [
      "--as=boss",
      "--as=root --as-group=system:masters",
      "--as=system:serviceaccount:kube-system:node-controller",
      "--as=system:serviceaccount:kube-system:generic-garbage-collector",
      "--as=virtual-kubelet --as-group=kubelets",
    ]) {
      await expect.poll(() => changePodIp(user), { message: user }).toBe("allowed");
    }
  });
});
