/**
 * Runs the commands of the installation guide, the tutorial, and the guide to upgrading and
 * uninstalling on kind, exactly as the pages print them.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CLIENT } from "../../lab/lab.ts";
import { WITHIN } from "../../lab/observers/observe.ts";
import { CHART } from "../../scripts/chart-render.ts";
import { type Registry, startRegistry } from "../image/registry.ts";
import { PageCommands } from "../lab/page-commands.ts";
import { NAME } from "./cluster/docker.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import type { KindLab } from "./kind-lab.ts";

const ADDRESSES = { "192.168.1.": "172.20.255." } as const;
/** The address of the test's image registry: that of Docker's host in the nodes' network. */
const REGISTRY_ADDRESS = "172.20.0.1";

describeOnKind("the quick start", { name: "quick-start", herald: false }, (lab) => {
  let registry: Registry;
  let installation: PageCommands;
  let tutorial: PageCommands;
  beforeAll(async () => {
    registry = await startRegistry(REGISTRY_ADDRESS);
    await trustOnNodes(lab, registry);
    const variables = Object.entries(registry.env).map(([name, value]) => `${name}=${value}`);
    installation = new PageCommands(lab, "docs/guides/install.md", {
      "docker login ghcr.io\n": "",
      "ghcr.io/your-name": `${registry.host}/your-name ${variables.join(" ")}`,
      ...ADDRESSES,
    });
    tutorial = new PageCommands(lab, "docs/get-started.md", ADDRESSES);
  });
  afterAll(async () => {
    installation?.close();
    tutorial?.close();
    await registry?.stop();
  });

  test("stops before it builds anything if the cluster has MetalLB", async () => {
    // Imitate MetalLB with a Deployment. Its pod can't start, but the chart looks only at the
    // Deployment.
    const image = "--image=localhost:1/metallb/controller";
    await lab.kubectl(["create", "deployment", "controller", image]);
    onTestFinished(async () => {
      await lab.kubectl(["delete", "deployment", "controller"]);
    });
    const said = await installation.run("Build and install").catch(String);
    expect(said).toContain("MetalLB's controller is still running");
    expect(said).not.toContain("Building the image");
    expect(await lab.releases()).toEqual([]);
  });

  test("ends with a working address", async () => {
    // If Vitest retries this test, the retry must begin without Herald too.
    await lab.clear();
    expect(await installation.run("Build and install")).toContain(
      `in the cluster "kind-${NAME}" at https://`,
    );
    const path = "jsonpath={.items[*].spec.containers[*].image}";
    const images = await lab.kubectl(["get", "pods", "-n", HERALD_NAMESPACE, "-o", path]);
    expect([...new Set(images.split(" "))]).toEqual([
      expect.stringMatching(`^${registry.host}/your-name/herald-image:dev@sha256:\\w{64}$`),
    ]);
    // Helm waits only for the pods, not for the pool and the advertisement that the controller then
    // creates. The advertisement comes last.
    await eventually(
      () => lab.kubectl(["get", "l2advertisement", "herald", "-n", HERALD_NAMESPACE]),
      { ...WITHIN, what: "the resources of the value layer2Addresses" },
    );
    expect(await tutorial.run("Expose an application")).toMatch(
      /^hello +LoadBalancer +\S+ +172\.20\.255\.240 /m,
    );
    await eventually(
      async () => {
        assert.notDeepEqual(await lab.arping(CLIENT, "172.20.255.240"), []);
        const opened = await tutorial.run("Open the application");
        assert.match(opened, /Welcome to nginx/);
        assert.match(opened, /^Reachable: .* connected to TCP port 80 in \d+ of \d+ attempts\.$/m);
      },
      { ...WITHIN, what: "an answer from the application, and a test from another node" },
    );
    const release = ["herald", CHART, "--namespace", HERALD_NAMESPACE];
    await lab.helm(["upgrade", ...release, "--reuse-values", "--set=tests.enabled=true"]);
    expect(await lab.helm(["test", "herald", "--namespace", HERALD_NAMESPACE])).toMatch(
      /^Phase: +Succeeded$/m,
    );
  });

  test("has controllers that are Ready only once their webhooks answer", async () => {
    const { items } = JSON.parse(
      await lab.kubectl([
        "get",
        "pods",
        "-n",
        HERALD_NAMESPACE,
        "-l",
        "app.kubernetes.io/component=controller",
        "-o",
        "json",
      ]),
    ) as {
      items: {
        metadata: { name: string };
        status: { conditions: { type: string; lastTransitionTime: string }[] };
      }[];
    };
    for (const { metadata, status } of items) {
      const served =
        /"ts":"([^"]+)","event":"webhooksServed"/.exec(
          await lab.kubectl(["logs", metadata.name, "-n", HERALD_NAMESPACE]),
        )?.[1] ?? assert.fail("no webhooks");
      const ready =
        status.conditions.find(({ type }) => type === "Ready")?.lastTransitionTime ?? "";
      // Allow one second, because Kubernetes rounds the condition's time down to whole seconds.
      assert.ok(
        Date.parse(ready) + 1000 > Date.parse(served),
        `${metadata.name} was Ready at ${ready}, and its webhooks answered at ${served}`,
      );
    }
  });

  test("continues with the rest of the tutorial", async () => {
    const leader = (isWanted: (node: string) => boolean): Promise<string> =>
      eventually(
        async () => {
          const node = / (\S+) +hello /.exec(await tutorial.run("Find the leader node"))?.[1];
          assert.ok(node !== undefined && isWanted(node), `${node ?? "no node"} answers`);
          return node;
        },
        { ...WITHIN, what: "a leader of the Service" },
      );
    const service = (verb: "get" | "describe", expected: RegExp): Promise<void> =>
      eventually(
        async () => {
          assert.match(await lab.kubectl([verb, "service", "hello"]), expected);
        },
        { ...WITHIN, what: String(expected) },
      );

    // If this is a retry, the first attempt may have changed or deleted the application.
    await lab.kubectl(["delete", "service,deployment", "hello", "--ignore-not-found"]);
    await tutorial.run("Expose an application");
    const first = await leader(() => true);
    const second = lab.nodes.find((node) => node !== first) ?? assert.fail("no other node");
    await tutorial.run("Move the VIP to another node", (step) => step.replace("NODE", second));
    await leader((node) => node === second);
    await tutorial.run("Request a specific IP address");
    await service("get", / 172\.20\.255\.245 /);
    await tutorial.run("See why a request is rejected");
    await service("describe", /AllocationFailed.*10\.1\.2\.3/);
    await service("get", / 172\.20\.255\.245 /);
    await tutorial.run("Clean up");
  });

  test("can be upgraded and uninstalled", async () => {
    const guide = new PageCommands(lab, "docs/guides/upgrade-and-uninstall.md");
    try {
      // If this is a retry, the first attempt may have removed Herald.
      if ((await lab.releases()).length === 0) await installation.run("Build and install");
      await guide.run("Upgrade");
      await guide.run("Uninstall");
    } finally {
      guide.close();
    }
    expect(await lab.kubectl(["get", "crds", "-o", "name"])).not.toContain("metallb.io");
    await eventually(
      async () =>
        assert.equal(await lab.kubectl(["get", "pods", "-n", "metallb-system", "-o", "name"]), ""),
      { ...WITHIN, what: "no pods of Herald" },
    );
  });
});

async function trustOnNodes(lab: KindLab, { certificate }: Registry): Promise<void> {
  const trust =
    'echo "$0" >/usr/local/share/ca-certificates/registry.crt && ' +
    "update-ca-certificates && systemctl restart containerd";
  const pem = readFileSync(certificate, "utf8");
  await Promise.all(lab.nodes.map((node) => lab.onNode(node, ["sh", "-c", trust, pem])));
}
