/**
 * The chart on a real API server: it accepts every object, the permissions are as documented, and
 * Helm's commands do what users expect.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { kubernetesVersion } from "../../lab/programs.ts";
import {
  CHART,
  helm,
  type HelmResult,
  packageVersion,
  renderChart,
} from "../../scripts/chart-render.ts";
import { manifests } from "../../scripts/manifests.ts";
import { startApiServer, type ApiServer, type KubectlResult } from "../apiserver/api-server.ts";
import { whyNoApiServerOrHelm } from "../apiserver/binaries.ts";
import { GLOBAL, metalLbWorkload, monitoringDefinition, NAMESPACE } from "./fixtures.ts";
import { MATRIX } from "./matrix.ts";
import { type Rendered, renderedObjects } from "./objects.ts";

const missing = whyNoApiServerOrHelm();

/** The `spec` of each admission policy, and of each of their bindings. */
function policySpecsOf(objects: readonly Rendered[]): unknown[] {
  const policies = objects.filter(({ kind }) => kind.startsWith("ValidatingAdmissionPolicy"));
  return policies.map(({ spec }) => spec);
}

describe.skipIf(missing !== undefined)(
  `the chart on an API server${missing === undefined ? "" : ` (${missing})`}`,
  () => {
    let server: ApiServer;

    beforeAll(async () => {
      server = await startApiServer();
      for (const name of [NAMESPACE, "network"]) await run(["create", "namespace", name]);
      for (const [kind, plural] of [
        ["PodMonitor", "podmonitors"],
        ["ServiceMonitor", "servicemonitors"],
        ["PrometheusRule", "prometheusrules"],
      ] as const) {
        await apply(monitoringDefinition(kind, plural));
      }
      await run(["wait", "--for=condition=Established", "--timeout=30s", "crd", "--all"]);
    });
    afterAll(() => server?.stop());
    beforeEach(({ onTestFailed }) => {
      // Removes what a failed test has installed, because it would block the next installation.
      onTestFailed(async () => {
        for (const [name = "", namespace = ""] of [
          ["herald", NAMESPACE],
          ["other", "network"],
        ]) {
          helmHere("uninstall", name, "-n", namespace, "--ignore-not-found");
        }
        await server.kubectl(["delete", "--ignore-not-found", "-f", join(CHART, "definitions/")]);
      });
    });

    /** Runs kubectl. An error fails the test. */
    async function run(args: readonly string[], input?: string): Promise<KubectlResult> {
      const result = await server.kubectl(args, input === undefined ? {} : { input });
      assert.equal(result.code, 0, `kubectl ${args.join(" ")}: ${result.stderr}`);
      return result;
    }

    async function apply(object: unknown): Promise<void> {
      await run(["apply", "-f", "-"], JSON.stringify(object));
    }

    function helmHere(...args: string[]): HelmResult {
      return helm(args, { env: { KUBECONFIG: server.kubeconfig } });
    }

    /** Runs helm. An error fails the test. */
    function mustHelm(...args: string[]): HelmResult {
      const result = helmHere(...args);
      assert.equal(result.code, 0, `helm ${args.join(" ")}: ${result.stderr}`);
      return result;
    }

    test.each(MATRIX)("is accepted object by object: $name", async ({ values, ...where }) => {
      const rendering = renderChart({ values, ...where });
      assert.ok(rendering.kind === "rendered");
      const { stdout } = await run(
        ["apply", "--server-side", "--dry-run=server", "--validate=strict", "-ojson", "-f", "-"],
        rendering.text,
      );
      const { items: stored } = JSON.parse(stdout) as { items: Rendered[] };
      const rendered = renderedObjects({ values, ...where });
      expect(stored).toHaveLength(rendered.length);
      // If the API server adds a default to a policy, Argo CD 2.12 shows it as OutOfSync forever.
      expect(policySpecsOf(stored)).toEqual(policySpecsOf(rendered));
    });

    test("installs, upgrades, and uninstalls, and a reinstall keeps users' resources", async () => {
      const where = ["-n", NAMESPACE];
      const installed = mustHelm("install", "herald", CHART, ...where).stdout;
      expect(installed).toContain("Create an address pool");
      expect(installed).not.toContain("Warning");
      expect(installed).toContain(`load the image herald:${packageVersion()} onto every node`);
      expect(
        (
          await run([
            "get",
            "daemonset",
            "herald-speaker",
            ...where,
            "-o",
            "jsonpath={.spec.template.spec.priorityClassName}",
          ])
        ).stdout,
      ).toBe("system-node-critical");
      await run([
        "wait",
        "--for=condition=Established",
        "--timeout=30s",
        "crd/ipaddresspools.metallb.io",
      ]);
      await apply({
        apiVersion: "metallb.io/v1beta1",
        kind: "IPAddressPool",
        metadata: { name: "p", namespace: NAMESPACE },
        spec: { addresses: ["192.0.2.0/24"] },
      });

      const upgraded = mustHelm(
        "upgrade",
        "herald",
        CHART,
        ...where,
        "--set",
        "controller.replicas=3",
      ).stdout;
      expect(upgraded).not.toContain("Create an address pool");
      expect(
        mustHelm(
          "upgrade",
          "herald",
          CHART,
          ...where,
          "--set",
          "image.repository=registry.example/herald",
          "--set",
          "speaker.enabled=false",
          "--dry-run=client",
        ).stdout,
      ).not.toMatch(/load the image|daemonset\/herald-speaker/);
      expect(
        (
          await run([
            "get",
            "deployment",
            "herald-controller",
            ...where,
            "-o",
            "jsonpath={.spec.replicas}",
          ])
        ).stdout,
      ).toBe("3");
      expect(helmHere("install", "second", CHART, "-n", "network").stderr).toContain(
        "invalid ownership metadata",
      );

      mustHelm("uninstall", "herald", ...where);
      expect((await run(["get", "ipaddresspools", ...where, "-o", "name"])).stdout).toContain("/p");
      expect(
        (
          await run([
            "get",
            "daemonsets,deployments,configmaps,serviceaccounts,roles,rolebindings",
            ...where,
            "-o",
            "name",
          ])
        ).stdout,
      ).not.toContain("herald");

      mustHelm("install", "herald", CHART, ...where);
      mustHelm("uninstall", "herald", ...where);
      expect(helmHere("install", "other", CHART, "-n", "network").stderr).toContain(
        "invalid ownership metadata",
      );
      mustHelm("install", "other", CHART, "-n", "network", "--take-ownership");
      mustHelm("uninstall", "other", "-n", "network");
    });

    test("installs with unusual values for MetalLB, and warns about those without effect", () => {
      const file = join(import.meta.dirname, "unusual-values.yaml");
      const values = ["--values", file, "--set", "crds.enabled=false"];
      const { stdout } = mustHelm("install", "herald", CHART, "-n", NAMESPACE, ...values);
      mustHelm("uninstall", "herald", "-n", NAMESPACE);
      const withoutEffect = /have no effect in Herald:\n(.*?)\n\n/s.exec(stdout)?.[1] ?? "";
      expect(withoutEffect.split("\n").map((line) => line.trim())).toEqual([
        "addresses",
        "commonLabels",
        "controller.command",
        "controller.image (use image)",
        "controller.replicaCount (use controller.replicas)",
        "controller.service",
        "existingConfigMap",
        "frrk8s",
        "speaker.livenessProbe.httpGet",
      ]);
      for (const warning of [
        "speaker.memberlist.enabled=false has no effect",
        "Herald doesn't use your external frr-k8s",
        "Herald doesn't read the ConfigMap config",
        "image.repository and image.tag have no effect",
        "tls.cipherSuites has no effect",
        "Prometheus scrapes every metric twice",
        "controller.resources.limits.memory is 100Mi",
        "speaker.resources.limits.cpu is 100m",
      ]) {
        expect(stdout).toContain(`Warning: ${warning}`);
      }
    });

    describe("what the controller creates or changes", () => {
      const where = ["-n", NAMESPACE];

      test("an upgrade keeps the webhooks' certificate and registration", async () => {
        const read = async (...what: string[]): Promise<string> =>
          (await run(["get", ...what])).stdout;
        const bundle = (): Promise<string> =>
          read(
            "validatingwebhookconfiguration",
            "metallb-webhook-configuration",
            "-o",
            "jsonpath={.webhooks[*].clientConfig.caBundle}",
          );
        mustHelm("install", "herald", CHART, ...where, "--set", "crds.enabled=false");
        const { webhooks } = JSON.parse(
          await read(
            "validatingwebhookconfiguration",
            "metallb-webhook-configuration",
            "-o",
            "json",
          ),
        ) as { webhooks: { clientConfig: object }[] };
        // Any CA works, because nothing is called.
        const caBundle = Buffer.from(server.certificateAuthority).toString("base64");
        const registered = webhooks.map((webhook) => ({
          ...webhook,
          clientConfig: { ...webhook.clientConfig, caBundle },
        }));
        await run([
          "patch",
          "validatingwebhookconfiguration",
          "metallb-webhook-configuration",
          "--type=merge",
          "-p",
          JSON.stringify({ webhooks: registered }),
        ]);
        await run([
          "patch",
          "secret",
          "metallb-webhook-cert",
          ...where,
          "--type=merge",
          "-p",
          JSON.stringify({ data: { "tls.crt": caBundle } }),
        ]);
        const before = await bundle();
        mustHelm(
          "upgrade",
          "herald",
          CHART,
          ...where,
          "--set",
          "crds.enabled=false",
          "--set",
          "crds.validationFailurePolicy=Fail",
        );
        expect(await bundle()).toBe(before);
        expect(
          await read(
            "secret",
            "metallb-webhook-cert",
            ...where,
            "-o",
            "jsonpath={.data.tls\\.crt}",
          ),
        ).toBe(caBundle);
        mustHelm("uninstall", "herald", ...where);
      });

      test("nothing depends on the cluster, so Helm installs what `helm template` prints", () => {
        const args = ["herald", CHART, ...where, "--set", "crds.enabled=false"];
        mustHelm("install", ...args);
        const installed = mustHelm("get", "manifest", "herald", ...where).stdout;
        const hooks = mustHelm("get", "hooks", "herald", ...where).stdout;
        mustHelm("uninstall", "herald", ...where);
        const rendered = helm(["template", ...args, "--kube-version", kubernetesVersion()]).stdout;
        expect(installed.trim()).toBe(rendered.trim());
        expect(hooks.trim()).toBe("");
      });
    });

    test.each([
      [
        "MetalLB's controller runs",
        metalLbWorkload("Deployment", { replicas: 1 }, "quay.io/metallb/controller:v0.15"),
        "MetalLB's controller is still running (Deployment metallb-system/lb). " +
          "Nothing was changed.",
      ],
      [
        "MetalLB's speakers use its ports",
        metalLbWorkload("DaemonSet", {}, "example.com/mirrored-metallb-speaker:v0.15"),
        "add these flags: " +
          "--set speaker.livenessProbe.port=17473,speaker.memberlist.mlBindPort=7947",
      ],
    ])("isn't installed while %s", async (_why, workload, message) => {
      await apply(workload);
      const { code, stderr } = helmHere(
        "install",
        "herald",
        CHART,
        "-n",
        NAMESPACE,
        "--set",
        "crds.enabled=false",
        "--set",
        "speaker.memberlist.mlBindPort=7946",
      );
      await run(["delete", "deployments,daemonsets", "lb", "-n", NAMESPACE, "--ignore-not-found"]);
      expect(code).not.toBe(0);
      expect(stderr.replaceAll(/\s+/g, " ")).toContain(message);
    });

    test("is installed beside MetalLB's speakers once its controller is scaled to 0", async () => {
      for (const workload of [
        metalLbWorkload("Deployment", { replicas: 0 }, "quay.io/metallb/controller:v0.15"),
        metalLbWorkload("DaemonSet", {}, "quay.io/metallb/speaker:v0.15"),
      ]) {
        await apply(workload);
      }
      const values = "crds.enabled=false,speaker.livenessProbe.port=17473";
      mustHelm("install", "herald", CHART, "-n", NAMESPACE, "--set", values);
      mustHelm("uninstall", "herald", "-n", NAMESPACE);
      await run(["delete", "deployments,daemonsets", "lb", "-n", NAMESPACE]);
    });

    test("needs few rights in other namespaces, and no tenant blocks an upgrade", async () => {
      const grant = async (name: string, rule: string): Promise<void> => {
        await run(["create", "clusterrole", name, ...rule.split(" ")]);
        await run(["create", "clusterrolebinding", name, `--clusterrole=${name}`, "--user=alice"]);
      };
      const binding = `rolebinding alice --clusterrole=cluster-admin --user=alice -n ${NAMESPACE}`;
      await run(["create", ...binding.split(" ")]);
      await grant("chart-objects", `--verb=* --resource=${GLOBAL},crds`);
      await grant("find-metallb", "--verb=list --resource=daemonsets,deployments");
      const values = "crds.enabled=false,speaker.memberlist.mlBindPort=7946";
      const args = ["herald", CHART, "-n", NAMESPACE, "--set", values, "--kube-as-user=alice"];
      mustHelm("install", ...args);
      await run(["delete", "clusterrolebinding", "find-metallb"]);
      await apply(metalLbWorkload("Deployment", { replicas: 1 }, "metallb/controller", "network"));
      await apply(metalLbWorkload("DaemonSet", {}, "metallb/speaker", "network"));
      const { code, stderr } = helmHere("upgrade", ...args);
      await run(["delete", "deployments,daemonsets", "lb", "-n", "network"]);
      mustHelm("uninstall", "herald", "-n", NAMESPACE);
      expect(code, stderr).toBe(0);
    });

    describe("what MetalLB leaves when only its workloads are deleted is taken over", () => {
      const service = { name: "metallb-webhook-service", namespace: NAMESPACE };
      const crd = "crd/bgppeers.metallb.io";
      const conversion = async (): Promise<unknown> =>
        JSON.parse((await run(["get", crd, "-o", "jsonpath={.spec.conversion}"])).stdout);

      /** Gives the BGPPeer CRD a conversion webhook, as MetalLB's chart and manifests do. */
      async function leaveDefinition(): Promise<void> {
        // An error is fine here, because an earlier test may have created the CRD.
        await server.kubectl(["create", "-f", join(CHART, "definitions/bgppeer.yaml")]);
        const clientConfig = {
          service: { ...service, path: "/convert" },
          caBundle: Buffer.from(server.certificateAuthority).toString("base64"),
        };
        await run([
          "patch",
          crd,
          "--type=merge",
          "-p",
          JSON.stringify({
            spec: {
              conversion: {
                strategy: "Webhook",
                webhook: { conversionReviewVersions: ["v1beta1", "v1beta2"], clientConfig },
              },
            },
          }),
        ]);
        expect(await conversion()).toMatchObject({ strategy: "Webhook" });
      }

      test("by plain manifests, after the conversion webhook is removed", async () => {
        await leaveDefinition();
        const command = /^ *kubectl patch (crd bgppeers\.metallb\.io) --type=json -p '(.*)'$/m.exec(
          readFileSync(join(CHART, "../../docs/guides/install.md"), "utf8"),
        );
        assert.ok(
          command?.[1] !== undefined && command[2] !== undefined,
          "docs/guides/install.md has the command",
        );
        await run(["patch", ...command[1].split(" "), "--type=json", "-p", command[2]]);
        const text = manifests();
        await run(["apply", "--server-side", "--force-conflicts", "-f", "-"], text);
        expect(await conversion()).toEqual({ strategy: "None" });
        const own = text
          .split(/^---\n/m)
          .filter((document) => !/^kind: (?:Namespace|CustomResourceDefinition)$/m.test(document))
          .join("---\n");
        await run(["delete", "--ignore-not-found", "-f", "-"], own);
      });
    });

    describe("RBAC", () => {
      const controller = "herald-controller";
      const speaker = "herald-speaker";

      beforeAll(async () => {
        const rendering = renderChart();
        assert.ok(rendering.kind === "rendered");
        await run(["apply", "--server-side", "--force-conflicts", "-f", "-"], rendering.text);
        // The API server has a cache for permissions, which is updated a moment later.
        await eventually(
          async () => {
            for (const account of [controller, speaker]) {
              assert.ok(await can(account, "list", "services"), account);
            }
          },
          { timeoutMs: 20_000, what: "the roles are in force" },
        );
      });

      async function can(account: string, ...what: string[]): Promise<boolean> {
        const { stdout } = await server.kubectl([
          "auth",
          "can-i",
          ...what,
          `--as=system:serviceaccount:${NAMESPACE}:${account}`,
        ]);
        return stdout.trim() === "yes";
      }

      test.each([
        [controller, true, ["patch", "services", "--subresource=status", "-n", "default"]],
        [controller, true, ["get", "secret/herald-memberlist", "-n", NAMESPACE]],
        [
          controller,
          true,
          ["patch", "lease.coordination.k8s.io/herald-controller", "-n", NAMESPACE],
        ],
        [controller, false, ["patch", "services", "-n", "default"]],
        [controller, false, ["get", "secret/other", "-n", NAMESPACE]],
        [controller, false, ["list", "secrets", "-n", NAMESPACE]],
        [controller, false, ["get", "secret/herald-memberlist", "-n", "default"]],
        [controller, false, ["patch", "lease.coordination.k8s.io/other", "-n", NAMESPACE]],
        [controller, false, ["patch", "ipaddresspools.metallb.io", "-n", NAMESPACE]],
        [controller, true, ["watch", "pods", "-n", NAMESPACE]],
        [controller, false, ["watch", "pods", "-n", "default"]],
        [controller, false, ["list", "pods", "-n", "default"]],
        [
          controller,
          true,
          ["patch", "validatingwebhookconfigurations/metallb-webhook-configuration"],
        ],
        [controller, false, ["patch", "validatingwebhookconfigurations/other"]],
        [controller, false, ["patch", "customresourcedefinitions/bgppeers.metallb.io"]],
        [speaker, true, ["watch", "nodes"]],
        [speaker, true, ["delete", "servicel2statuses.metallb.io", "-n", NAMESPACE]],
        [speaker, false, ["get", "secret/metallb-webhook-cert", "-n", NAMESPACE]],
        [speaker, false, ["create", "secrets", "-n", NAMESPACE]],
        [speaker, false, ["patch", "services", "--subresource=status", "-n", "default"]],
        [speaker, false, ["list", "pods", "-n", "default"]],
        [speaker, false, ["delete", "ipaddresspools.metallb.io", "-n", NAMESPACE]],
        [speaker, false, ["patch", "nodes"]],
        [speaker, false, ["get", "validatingwebhookconfigurations/other"]],
      ] as const)("%s: %s for %j", async (account, expected, what) => {
        expect(await can(account, ...what)).toBe(expected);
      });
    });
  },
);
