/** `kubectl herald doctor` names each fault, and its advice fixes it. */
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { UNRELATED_APP } from "../../../lab/cluster/herald-workloads.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import { eventually } from "../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { LivePage } from "../../../lab/observers/live-page.ts";
import { WITHIN, eventsOf, expectAddress, serviceOf } from "../../../lab/observers/observe.ts";
import { CHECKOUT, NODE, programPath, searchPath } from "../../../lab/programs.ts";
import { advertisement } from "../../../lab/resources.ts";
import { CONNECTION_TEST } from "../../../lib/config/annotations.ts";
import { auditArgs } from "../checker/api-traffic.ts";
import { Checker } from "../checker/checker.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import { expectAlertsAgree } from "./alerts.ts";
import {
  BROKEN_SERVICES,
  FAULTS,
  WORKING_RESOURCES,
  LATE_SERVICE,
  patch,
  SIDE_EFFECTS,
  SPREAD_SERVICE,
  WITH_CLOSED_PORT,
} from "./faults.ts";

interface Finding {
  readonly reason: string;
  readonly message: string;
  readonly subject: { readonly name: string };
  readonly nextStep: string;
  readonly command?: string;
}

/** The findings of `doctor`, by their reason and their subject's name, such as "NoPods web". */
type Findings = ReadonlyMap<string, Finding>;

async function doctor(lab: Lab): Promise<Findings> {
  const program = join(process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist"), "kubectl-herald");
  const { stdout, stderr } = await lab.exec("control", [
    NODE,
    program,
    "doctor",
    "-o",
    "json",
    "--kubeconfig",
    labFolder(lab.name).kubeconfig,
  ]);
  assert.match(stderr, /^(Using the context .*\n)?$/);
  const { findings } = JSON.parse(stdout) as { findings: Finding[] };
  return new Map(findings.map((finding) => [`${finding.reason} ${finding.subject.name}`, finding]));
}

/**
 * Runs a command that `doctor` suggests, exactly as a user would paste it. If the command opens an
 * editor, the sed script `edit` makes the change.
 */
async function runAsPrinted(lab: Lab, command: string, edit = ""): Promise<void> {
  const environment = [
    `KUBECONFIG=${labFolder(lab.name).kubeconfig}`,
    `PATH=${dirname(programPath("kubectl"))}:${searchPath()}`,
    `KUBE_EDITOR=sed -i -e '${edit}'`,
  ];
  const { code, stderr } = await lab.exec("control", ["env", ...environment, "sh", "-c", command]);
  assert.equal(code, 0, `${command}: ${stderr}`);
}

function found(lab: Lab, name: string): Promise<Finding> {
  return eventually(
    async () => {
      const findings = await doctor(lab);
      const finding = findings.get(name);
      assert.ok(finding !== undefined, `found ${[...findings.keys()].join(", ")}`);
      return finding;
    },
    { ...WITHIN, what: name },
  );
}

function gone(lab: Lab, name: string): Promise<void> {
  return eventually(async () => assert.equal((await doctor(lab)).get(name)?.message, undefined), {
    ...WITHIN,
    what: `the end of ${name}`,
  });
}

function testEndsWith(lab: Lab, service: string, code: number, says: RegExp): Promise<void> {
  return eventually(
    async () => {
      const result = await lab.herald(["test", service]);
      assert.deepEqual([result.code, result.stderr], [code, ""], result.stdout);
      assert.match(result.stdout, says);
    },
    { ...WITHIN, what: `kubectl herald test ends with ${code}` },
  );
}

/** Changes the filter of the lab's switch. */
async function nft(lab: Lab, script: string): Promise<void> {
  assert.equal((await lab.exec("switch", ["nft", "-f", "-"], { input: script })).code, 0);
}

describeOnLab(
  "kubectl herald doctor",
  { name: "doctor", nodes: 2, apiServerArgs: auditArgs("doctor"), herald: { controllers: 1 } },
  (lab) => {
    let checker: Checker;
    afterAll(() => checker.stop());
    beforeAll(async () => {
      checker = await Checker.start(lab());
      await lab().apply(WORKING_RESOURCES.join("\n---\n"));
      await expectAddress(lab(), "has-address", "172.20.250.2");
      await expectAddress(lab(), "first", "172.20.247.1");
    });

    test("names every fault of the configuration, and its advice fixes them", async () => {
      const causes = FAULTS.flatMap(({ cause }) => cause).join("\n---\n");
      // If this is a retry, the first attempt has fixed some faults. Delete the objects, so that
      // all faults exist again.
      await lab().kubectl(["delete", "--ignore-not-found", "-f", "-"], { input: causes });
      await lab().apply([...WORKING_RESOURCES, causes].join("\n---\n"));
      const names = FAULTS.map(({ finding }) => finding);
      await checker.expectSettled({ isServed: false, findings: names, tolerated: SIDE_EFFECTS });
      await expectAlertsAgree(lab());
      const findings = await doctor(lab());
      for (const [name, { message, nextStep }] of findings) {
        assert.match(`${message} ${nextStep}`, /\. [A-Z]/, `${name} has a cause and a fix`);
      }
      for (const { finding, edit, kubectl } of FAULTS) {
        if (kubectl === undefined) {
          await runAsPrinted(lab(), findings.get(finding)?.command ?? "", edit);
        } else {
          await lab().kubectl(kubectl);
        }
      }
      await checker.expectRecovered({ isServed: true });
    });

    test("reports a closed port, a second load balancer, and an IP address conflict", async () => {
      // Another machine has the pool's first address. A new Service gets the next address, because
      // no client depends on its IP yet. A Service that is already in use keeps its address.
      assert.equal(
        (await lab().exec(CLIENT, ["ip", "address", "replace", "172.20.248.1/32", "dev", "eth0"]))
          .code,
        0,
      );
      await lab().apply(LATE_SERVICE.join("\n---\n"));
      await expectAddress(lab(), "late", "172.20.248.2");
      await lab().apply(WITH_CLOSED_PORT);
      await found(lab(), "ClosedPorts gateway");
      await lab().kubectl(["delete", "service", "gateway"]);
      const address = await expectAddress(lab(), "web", "172.20.250.1");
      const { path, authorizationHeader } = labFolder(lab().name);
      // Herald stops reporting a conflict soon after the other machine's last ARP frame. So the
      // client keeps sending them until `doctor` has found the conflict.
      const arpRequests = lab().exec(CLIENT, [
        "sh",
        "-c",
        `rm -f ${path}/seen; for i in $(seq 100); do [ -e ${path}/seen ] && break; ` +
          `${programPath("arping")} -i eth0 -S ${address} -c 2 -w 2 172.20.0.11; done`,
      ]);
      const conflict = await found(lab(), "AddressConflict web");
      expect(conflict.message).toContain(await lab().nodeMac(CLIENT));
      await lab().exec("control", ["touch", `${path}/seen`]);

      await nft(
        lab(),
        "add table bridge closed\n" +
          "add chain bridge closed forward { type filter hook forward priority 2; }\n" +
          "add rule bridge closed forward ip protocol udp udp dport 7947 drop\n",
      );
      const overwrite =
        `${programPath("curl")} -sk -X PATCH -H @${authorizationHeader} ` +
        `-H 'Content-Type: application/merge-patch+json' ` +
        `-d '{"status":{"loadBalancer":{"ingress":[{"ip":"172.20.9.9"}]}}}'`;
      const overwriting = lab().exec("control", [
        "sh",
        "-c",
        `rm -f ${path}/found; for i in $(seq 600); do [ -e ${path}/found ] && break; ` +
          `${overwrite} https://172.20.0.2:6443/api/v1/namespaces/default/services/has-address` +
          "/status > /dev/null; sleep 0.1; done",
      ]);
      await found(lab(), "StatusContested has-address");
      await lab().exec("control", ["touch", `${path}/found`]);
      await found(lab(), "SpeakersUnreachable node1");
      await nft(lab(), "delete table bridge closed\n");
      await Promise.all([arpRequests, overwriting]);
      const addresses = ["172.20.250.2-172.20.250.50"];
      await lab().kubectl(patch("ipaddresspool/a-main", { addresses }));
      await checker.expectRecovered({ isServed: true });
    });

    test("the Service, status, and the page say why clients fail", async () => {
      const takes = (address: string): Promise<unknown> =>
        lab().exec(CLIENT, ["ip", "address", "add", `${address}/32`, "dev", "eth0"]);
      await lab().exec(CLIENT, ["ip", "address", "flush", "dev", "eth0", "to", "172.20.240.0/20"]);
      await takes("172.20.250.41");
      await nft(
        lab(),
        "add table bridge filtered\n" +
          "add chain bridge filtered forward { type filter hook forward priority 2; }\n" +
          "add rule bridge filtered forward ether type arp arp saddr ip 172.20.250.42 drop\n",
      );
      await lab().apply(BROKEN_SERVICES.flatMap(({ cause }) => cause).join("\n---\n"));
      const { findings } = await checker.expectSettled({
        isServed: false,
        findings: BROKEN_SERVICES.map(({ reason, name }) => `error ${reason} ${name}`),
        tolerated: ["warning PoolOutsideNetwork outside"],
      });
      await expectAlertsAgree(lab());
      const messages = findings.map(({ message }) => message);
      for (const { name, reason } of BROKEN_SERVICES) {
        await eventually(
          async () => {
            const said = [
              ...(await eventsOf(lab(), name)),
              ...((await serviceOf(lab(), name)).status.conditions ?? [])
                .filter(({ status }) => status === "False")
                .map((condition) => condition.reason),
            ];
            assert.ok(
              said.some((text) => text.startsWith(reason)),
              `${name}: ${said.join("\n")}`,
            );
          },
          { ...WITHIN, what: `${reason} on the Service ${name}` },
        );
      }
      const page = await LivePage.open(lab());
      await eventually(
        async () => {
          const text = await page.problems();
          assert.deepEqual(
            messages.filter((message) => !text.includes(message)),
            [],
            text,
          );
        },
        { ...WITHIN, what: "the same messages on the page" },
      );
      assert.deepEqual(await page.close(), []);
      await lab().kubectl([
        "annotate",
        "--overwrite",
        "service/closed",
        `${CONNECTION_TEST}=false`,
      ]);
      try {
        await testEndsWith(lab(), "closed", 2, /turns the test off/);
        await eventually(
          async () => {
            assert.match(JSON.stringify(await serviceOf(lab(), "closed")), /turns the test off/);
            const selector = "--selector=metallb.io/service-name=closed";
            const status = await lab().kubectl([
              "get",
              "servicel2statuses",
              "-A",
              selector,
              "-oyaml",
            ]);
            assert.doesNotMatch(status, /Refused/);
          },
          { ...WITHIN, what: "the end of the failure" },
        );
      } finally {
        await lab().kubectl(["annotate", "service/closed", `${CONNECTION_TEST}-`]);
      }
      await found(lab(), "ConnectionRefused closed");
      // When another machine takes an address later, nothing changes in the cluster that would
      // start a connection test. So the user runs `kubectl herald test`.
      await testEndsWith(lab(), "first", 0, /^1 of 1 Service is reachable\.\n/);
      await takes("172.20.247.1");
      await testEndsWith(
        lab(),
        "first",
        1,
        /ERROR {2}Service default\/first: AddressConflict\n.*02:/,
      );
      await lab().exec(CLIENT, ["ip", "address", "flush", "dev", "eth0", "to", "172.20.240.0/20"]);
      await testEndsWith(lab(), "first", 0, /^1 of 1 Service is reachable\.\n/);
      await nft(lab(), "delete table bridge filtered\n");
      await lab().kubectl(["delete", "services", ...BROKEN_SERVICES.map(({ name }) => name)]);
      await lab().kubectl([
        "delete",
        "ipaddresspools,l2advertisements",
        "--namespace",
        HERALD_NAMESPACE,
        "outside",
        "unplugged",
      ]);
    });

    test("reports the share of connections that a broken pod network fails", async () => {
      await lab().apply(SPREAD_SERVICE.join("\n---\n"));
      const condition = async (): Promise<string> => {
        const { conditions = [] } = (await serviceOf(lab(), "spread")).status;
        const { reason, message } = conditions.find(({ type }) => type.endsWith("Announced")) ?? {};
        return `${reason}: ${message}`;
      };
      const conditionBecomes = (expected: RegExp): Promise<void> =>
        eventually(async () => assert.match(await condition(), expected), {
          ...WITHIN,
          what: `the condition ${expected}`,
        });
      await conditionBecomes(/^Reachable: .* in \d+ of \d+ attempts/);
      // As when a firewall closes the port of VXLAN: only the pod on the leader answers.
      const rule = "POSTROUTING -t mangle -o eth0 -d 10.244.0.0/16 -j DROP".split(" ");
      const changeFirewalls = async (action: "-I" | "-D"): Promise<void> => {
        for (const node of ["node1", "node2"]) {
          const { code, stderr } = await lab().exec(node, ["iptables", action, ...rule]);
          assert.equal(code, 0, stderr);
        }
      };
      await changeFirewalls("-I");
      try {
        const { findings } = await checker.expectSettled({
          isServed: false,
          findings: ["error SomeConnectionsFail spread"],
          // The fault affects the other Services too, depending on where their pods are.
          tolerated: ["error SomeConnectionsFail", "warning ConnectionTimeout"],
        });
        expect(findings[0]?.nextStep).toMatch(/#only-some-/);
        await testEndsWith(lab(), "spread", 1, /Only \d+ of 32 connections from node\d/);
        await conditionBecomes(/^SomeConnectionsFail: Only \d+ of 32/);
      } finally {
        await changeFirewalls("-D");
      }
      await testEndsWith(lab(), "spread", 0, /^1 of 1 Service is reachable/);
      await lab().kubectl(["delete", "-f", "-", "--wait=false"], {
        input: SPREAD_SERVICE.join("\n---\n"),
      });
    });

    test("names an error in a resource", async () => {
      expectErrors(lab(), "configRefused");
      await lab().apply(
        advertisement("wrong", {
          nodeSelectors: [{ matchExpressions: [{ key: "x", operator: "Nonsense" }] }],
        }),
      );
      await runAsPrinted(
        lab(),
        (await found(lab(), "ConfigurationError wrong")).command ?? "",
        "s/Nonsense/DoesNotExist/",
      );
      await gone(lab(), "ConfigurationError wrong");
    });

    test("an alert fires for each Service if all L2Advertisements are deleted", async () => {
      const all = ["l2advertisements", "--namespace", HERALD_NAMESPACE];
      const saved = await lab().kubectl(["get", ...all, "--output=json"]);
      await lab().kubectl(["delete", ...all, "--all"]);
      try {
        await found(lab(), "NoAdvertisement web");
        await expectAlertsAgree(lab());
      } finally {
        await lab().kubectl(["create", "-f", "-"], { input: saved });
      }
    });

    test("names nodes with the label that excludes them", async () => {
      const label = "node.kubernetes.io/exclude-from-external-load-balancers";
      await lab().kubectl(["label", "nodes", "--all", "--overwrite", `${label}=`]);
      await runAsPrinted(lab(), (await found(lab(), "NoEligibleNode web")).command ?? "");
      await lab().kubectl(["label", "nodes", "--all", "--overwrite", `${label}=false`]);
      await gone(lab(), "NoEligibleNode web");
    });

    test("names speakers that Pod Security forbids", async () => {
      await lab().kubectl([
        "label",
        "namespace",
        HERALD_NAMESPACE,
        "pod-security.kubernetes.io/enforce=baseline",
      ]);
      await lab().kubectl([
        "delete",
        "pods",
        "-n",
        HERALD_NAMESPACE,
        "-l",
        "app.kubernetes.io/component=speaker",
        "--field-selector=spec.nodeName=node1",
      ]);
      await runAsPrinted(
        lab(),
        (await found(lab(), `SpeakersForbidden ${HERALD_NAMESPACE}`)).command ?? "",
      );
      await gone(lab(), `SpeakersForbidden ${HERALD_NAMESPACE}`);
    });

    test("finds nothing when everything is fixed", async () => {
      await checker.expectRecovered({ isServed: true });
    });

    test("bundle has nothing of another application in Herald's namespace", async () => {
      const file = join(labFolder(lab().name).path, `bundle-${Date.now()}.tar.gz`);
      expect(await lab().herald(["bundle", "--filename", file])).toMatchObject({ code: 0 });
      const { stdout } = await lab().exec("control", ["zcat", file]);
      expect(stdout).toContain("logs/speaker-");
      expect(stdout).not.toContain(UNRELATED_APP.secret);
      expect(stdout).not.toContain(UNRELATED_APP.name);
    });

    test("reports Services left unannounced after Herald's loadBalancerClass changed", async () => {
      await lab().stopHerald();
      const args = ["--lb-class", "example.com/herald"];
      await lab().startHerald({ controllers: 1, controllerArgs: args, speakerArgs: args });
      // Take any Service with this finding, because a retry of this test finds another one than the
      // first attempt.
      const [finding, name, command] = await eventually(
        async () => {
          const [key, { subject, command: fix = "" }] =
            [...(await doctor(lab()))].find(([each]) =>
              each.startsWith("OtherLoadBalancerClass"),
            ) ?? assert.fail();
          return [key, subject.name, fix];
        },
        { ...WITHIN, what: "a Service of another class" },
      );
      const address = await expectAddress(lab(), name);
      await eventually(
        async () => {
          const { conditions = [] } = (await serviceOf(lab(), name)).status;
          assert.ok(
            conditions.some(
              ({ status, reason }) => status === "False" && reason === "OtherLoadBalancerClass",
            ),
            JSON.stringify(conditions),
          );
        },
        { ...WITHIN, what: "the same reason on the Service" },
      );
      for (const [kind, object] of [
        ["configurationstate", "controller"],
        ["speakerstatus", "node1"],
      ] as const) {
        await expect
          .poll(() => lab().get(kind, HERALD_NAMESPACE, object), { timeout: WITHIN.timeoutMs })
          .toMatchObject({ status: { settings: { loadBalancerClass: "example.com/herald" } } });
      }
      await runAsPrinted(lab(), command);
      await gone(lab(), finding);
      await expectAddress(lab(), name, address);
    });
  },
);
