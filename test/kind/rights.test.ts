import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "vitest";
import { readToken } from "../../lab/cluster/control-plane.ts";
import { labFolder } from "../../lab/cluster/state.ts";
import { eventually } from "../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CLIENT } from "../../lab/lab.ts";
import { metricsOf } from "../../lab/observers/metrics.ts";
import {
  addressOf,
  expectAddress,
  expectLeader,
  l2StatusesOf,
} from "../../lab/observers/observe.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { apiVersionOf, speakerStatuses } from "../../lib/kube/objects.ts";
import { fileOfGuide, Frr, whyNoRouters } from "../lab/bgp/routers.ts";
import { app } from "../lab/walkthrough/manifests.ts";
import {
  filterByDecision,
  CERT_SECRET,
  CONTROLLER,
  KEY_SECRET,
  ALLOWED_REQUESTS,
  DENIED_TO_BOTH,
  SPEAKER,
  DENIED_TO_SPEAKER,
} from "./access-review.ts";
import { BUDGET } from "./clients.ts";
import { EXCLUSION_LABEL } from "./cluster/create.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import { NODE1 } from "./kind-lab.ts";

/** The processes of a program on all nodes. The nodes are containers, so this machine sees them. */
function processesOf(program: "controller" | "speaker"): number[] {
  const commandOf = (pid: string): string => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      // The process has exited meanwhile.
      return "";
    }
  };
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && commandOf(name).includes(`/opt/herald/${program}.mjs`))
    .map(Number);
}

/** The fields of /proc/PID/status, and the mount options of the process's root. */
function confinementOf(pid: number): {
  readonly status: Readonly<Record<string, string>>;
  readonly root: string;
} {
  const fields = readFileSync(`/proc/${pid}/status`, "utf8")
    .split("\n")
    .map((line) => line.split(":\t") as [string, string]);
  const root =
    readFileSync(`/proc/${pid}/mountinfo`, "utf8")
      .split("\n")
      .map((line) => line.split(" "))
      .find(([, , , , point]) => point === "/")?.[5] ?? "";
  return { status: Object.fromEntries(fields), root };
}

/** A capability set with only CAP_NET_RAW, as /proc/PID/status prints it. */
const NET_RAW = "0000000000002000";
const NONE = "0000000000000000";
const SECCOMP_FILTER = "2";

describeOnKind("RBAC permissions of Herald and its users", { name: "rights" }, (lab) => {
  test("gives the speaker what it needs, and nothing else", async () => {
    assert.deepEqual(
      await filterByDecision(lab, false, SPEAKER, ALLOWED_REQUESTS[SPEAKER] ?? []),
      [],
    );
    assert.deepEqual(
      await filterByDecision(lab, true, SPEAKER, [...DENIED_TO_BOTH, ...DENIED_TO_SPEAKER]),
      [],
    );
  });

  test("gives the controller what it needs, and nothing else", async () => {
    assert.deepEqual(
      await filterByDecision(lab, false, CONTROLLER, ALLOWED_REQUESTS[CONTROLLER] ?? []),
      [],
    );
    assert.deepEqual(await filterByDecision(lab, true, CONTROLLER, DENIED_TO_BOTH), []);
  });

  test("lets the controller delete the SpeakerStatus of a node that is gone", async () => {
    const metadata = { name: "former-node", namespace: HERALD_NAMESPACE };
    await lab.apply(
      JSON.stringify({
        apiVersion: apiVersionOf(speakerStatuses),
        kind: "SpeakerStatus",
        metadata,
      }),
    );
    const list = ["get", "speakerstatuses", "-n", HERALD_NAMESPACE, "-o", "name"];
    await eventually(async () => assert.doesNotMatch(await lab.kubectl(list), /former-node/), {
      ...BUDGET,
      what: "the deletion of the SpeakerStatus",
    });
  });

  test("hides the membership key from a user who can view Herald's namespace", async () => {
    const bind = (name: string, namespace: string, role: string): object => ({
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "RoleBinding",
      metadata: { name, namespace },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: role },
      subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "jane" }],
    });
    await lab.apply(
      JSON.stringify({
        apiVersion: "v1",
        kind: "List",
        items: [bind("jane", "default", "edit"), bind("jane", HERALD_NAMESPACE, "view")],
      }),
    );
    const asJane = (...args: string[]): Promise<string> => lab.kubectl([...args, "--as=jane"]);
    const pods = (
      await eventually(
        () =>
          asJane(
            "get",
            "pods",
            "-n",
            HERALD_NAMESPACE,
            "-l",
            "app.kubernetes.io/component=speaker",
            "-o",
            "name",
          ),
        { ...BUDGET, what: "Jane's rights" },
      )
    )
      .trim()
      .split("\n");
    assert.equal(pods.length, lab.nodes.length);
    await asJane("create", "configmap", "hers", "-n", "default", "--dry-run=server");
    const refused: readonly string[][] = [
      ["get", "secret", KEY_SECRET],
      ["get", "secrets"],
      ["exec", pods[0] ?? "", "--", "/usr/local/bin/node", "--version"],
      ["create", "token", SPEAKER],
      ["delete", pods[0] ?? ""],
      ["create", "configmap", "hers"],
    ];
    for (const args of refused) {
      await assert.rejects(
        lab.kubectl([args[0] ?? "", "-n", HERALD_NAMESPACE, "--as=jane", ...args.slice(1)]),
        /forbidden/i,
        args.join(" "),
      );
    }
  });

  test("runs with only NET_RAW, no privilege escalation, and a read-only file system", () => {
    const speakers = processesOf("speaker");
    const controllers = processesOf("controller");
    assert.deepEqual(
      [speakers.length, controllers.length],
      [lab.nodes.length, 2],
      JSON.stringify({ speakers, controllers }),
    );
    const statusWith = (capabilities: string): Record<string, string> => ({
      CapEff: capabilities,
      CapPrm: capabilities,
      CapBnd: capabilities,
      CapInh: NONE,
      CapAmb: NONE,
      NoNewPrivs: "1",
      Seccomp: SECCOMP_FILTER,
    });
    for (const [processes, uid, capabilities] of [
      [speakers, 0, NET_RAW],
      [controllers, 65534, NONE],
    ] as const) {
      for (const pid of processes) {
        const { status, root } = confinementOf(pid);
        const expected = {
          ...statusWith(capabilities),
          Uid: Array(4).fill(uid).join("\t"),
          Gid: Array(4).fill(uid).join("\t"),
        };
        assert.deepEqual(
          Object.fromEntries(Object.keys(expected).map((field) => [field, status[field]])),
          expected,
        );
        assert.ok(root.split(",").includes("ro"), root);
      }
    }
  });

  test("shows metrics to those who may read them", async () => {
    const address = await lab.kubectl([
      "get",
      "pods",
      "-n",
      HERALD_NAMESPACE,
      "-l",
      "app.kubernetes.io/component=controller",
      "-o",
      "jsonpath={.items[0].status.podIP}",
    ]);
    const outsider = (await lab.kubectl(["create", "token", "default", "-n", "default"])).trim();
    for (const host of ["127.0.0.1", address]) {
      const ask = async (header = ""): Promise<string> =>
        (
          await lab.exec(
            NODE1,
            [
              "curl",
              "-sk",
              "-o",
              "/dev/null",
              "-w",
              "%{http_code}",
              "--header",
              "@-",
              `https://${host}:9120/metrics`,
            ],
            { input: header },
          )
        ).stdout;
      await eventually(
        async () => {
          const asked = [
            await ask(),
            await ask(`Authorization: Bearer ${outsider}`),
            await ask(`Authorization: Bearer ${readToken(labFolder(lab.name))}`),
          ];
          assert.deepEqual(asked, ["401", "403", "200"], `${host}: ${asked.join(" ")}`);
        },
        { ...BUDGET, what: `/metrics of ${host} refuses and answers whom it should` },
      );
    }
    assert.match(await metricsOf(lab, { node: NODE1, program: "speaker" }), /^herald_/m);
  });

  test("lets an administrator collect a bug report", async () => {
    const spec = {
      type: "LoadBalancer",
      selector: { "app.kubernetes.io/component": "controller" },
      ports: [{ port: 80, targetPort: 9120 }],
    };
    const metricsService = {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "metrics", namespace: HERALD_NAMESPACE },
      spec,
    };
    await lab.apply(
      pool("main", ["172.20.250.10-172.20.250.60"]) +
        advertisement("all") +
        `---\n${JSON.stringify(metricsService)}`,
    );
    await eventually(async () => assert.notDeepEqual(await l2StatusesOf(lab, "metrics"), []), {
      ...BUDGET,
      what: "a leader for the Service",
    });
    await lab.kubectl(["delete", "service", "metrics", "-n", HERALD_NAMESPACE]);

    const folder = mkdtempSync(join(tmpdir(), "herald-bundle-"));
    try {
      const file = join(folder, "bundle.tar.gz");
      const { code, stdout, stderr } = await lab.herald(["bundle", "--filename", file]);
      assert.equal(code, 0, stderr);
      assert.match(stdout, /logs\/\S*speaker-\S+\.log/);
      const unpacked = await lab.exec(CLIENT, [
        "tar",
        "--extract",
        "--gzip",
        "--to-stdout",
        "--wildcards",
        "--file",
        file,
        "*/logs/*",
        "*/versions.json",
      ]);
      for (const part of [
        "The speaker is starting",
        "The controller is starting",
        "serverVersion",
      ]) {
        assert.ok(unpacked.stdout.includes(part), `${part} is in the archive`);
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  describe("needs every permission that it has", () => {
    const object = (kind: string, version: string, name: string, spec: object): string =>
      JSON.stringify({
        apiVersion: `metallb.io/${version}`,
        kind,
        metadata: { name, namespace: HERALD_NAMESPACE },
        spec,
      });
    const peer = { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.100", bfdProfile: "good" };
    /** Waits until the webhook refuses this object, which is never created. */
    const expectRefusal = (yaml: string): Promise<void> =>
      eventually(
        () =>
          assert.rejects(
            lab.kubectl(["create", "--dry-run=server", "-f", "-"], { input: yaml }),
            /denied the request/,
          ),
        { ...BUDGET, what: "a refusal" },
      );

    test("checks resources of each kind against those that are there", async () => {
      await lab.apply(`${pool("main", ["172.20.250.10-172.20.250.60"])}${advertisement("all")}`);
      await expectRefusal(pool("bad", ["172.20.250.70-172.20.250.60"]));
      for (const good of [
        object("L2Advertisement", "v1beta1", "second", {}),
        object("Community", "v1beta1", "good", {
          communities: [{ name: "vpn", value: "64512:1" }],
        }),
        object("BFDProfile", "v1beta1", "good", {}),
        object("BGPAdvertisement", "v1beta1", "good", {}),
        object("BGPPeer", "v1beta2", "good", peer),
      ]) {
        await lab.apply(good);
      }
      await assert.rejects(
        lab.apply(object("BGPPeer", "v1beta2", "good", { ...peer, peerASN: 64514, myASN: 0 })),
        /myASN/,
      );
      await expectRefusal(
        object("Community", "v1beta1", "bad", { communities: [{ name: "vpn", value: "x" }] }),
      );
      await assert.rejects(
        lab.kubectl(["delete", "bfdprofile", "good", "-n", HERALD_NAMESPACE]),
        /used by BGPPeer "good"/,
      );
    });

    test("counts events that repeat", async () => {
      const web = app({
        name: "web",
        replicas: 1,
        nodeName: NODE1,
        externalTrafficPolicy: "Local",
      });
      await lab.apply(web);
      await expectLeader(lab, "web", await expectAddress(lab, "web"), NODE1);
      await lab.kubectl([
        "patch",
        "service",
        "web",
        "--type=merge",
        "-p",
        '{"spec":{"type":"ClusterIP"}}',
      ]);
      await eventually(
        async () =>
          assert.deepEqual(
            [await addressOf(lab, "web"), await l2StatusesOf(lab, "web")],
            [undefined, []],
          ),
        { ...BUDGET, what: "the address is taken back" },
      );
      await lab.apply(web);
      await expectLeader(lab, "web", await expectAddress(lab, "web"), NODE1);
      await eventually(
        async () => {
          const text = await lab.kubectl([
            "get",
            "events",
            "-n",
            "default",
            "--field-selector=involvedObject.name=web,involvedObject.kind=Service",
            "-o",
            'jsonpath={range .items[*]}{.reason} {.count}{"\\n"}{end}',
          ]);
          // The count can exceed 2: a speaker that was paused can lose the VIP and get it back, and
          // then reports that again.
          for (const reason of ["IPAllocated", "nodeAssigned"]) {
            assert.match(text, new RegExp(`^${reason} ([2-9]|[1-9]\\d+)$`, "m"));
          }
        },
        { ...BUDGET, what: "events counted twice" },
      );
    });

    test.skipIf(whyNoRouters() !== undefined)(
      "reports to whom it announces a Service by BGP, and takes the reports back",
      async () => {
        const router = new Frr(lab, CLIENT);
        const reports = async (): Promise<string[]> =>
          (
            await lab.kubectl([
              "get",
              "bgpsessionstates,servicebgpstatuses",
              "-n",
              HERALD_NAMESPACE,
              "-o",
              'jsonpath={range .items[*]}{.kind} {.status.bgpStatus}{"\\n"}{end}',
            ])
          )
            .split("\n")
            .filter((line) => line !== "")
            .toSorted();
        try {
          // All nodes are control plane nodes, whose empty label keeps them out of BGP.
          await lab.kubectl(["label", "nodes", "--all", "--overwrite", `${EXCLUSION_LABEL}=false`]);
          await router.start(fileOfGuide("frr.conf"));
          await lab.apply(object("BGPPeer", "v1beta2", "good", peer));
          await eventually(
            async () =>
              assert.ok(
                (await reports()).some((line) => line.startsWith("ServiceBGPStatus")),
                (await reports()).join("\n"),
              ),
            { ...BUDGET, what: "a peer that receives the route" },
          );
          await lab.kubectl(["delete", "bgppeer", "good", "-n", HERALD_NAMESPACE]);
          await eventually(async () => assert.deepEqual(await reports(), []), {
            ...BUDGET,
            what: "no reports without a peer",
          });
        } finally {
          await router.stop();
        }
      },
    );

    test("makes a Lease that is missing", async () => {
      await lab.kubectl([
        "delete",
        "lease",
        CONTROLLER,
        "-n",
        HERALD_NAMESPACE,
        "--ignore-not-found",
      ]);
      await eventually(
        async () => {
          const { spec } = (await lab.get("lease", HERALD_NAMESPACE, CONTROLLER)) as {
            spec: { holderIdentity?: string };
          };
          assert.match(spec.holderIdentity ?? "", /^herald-controller-/);
        },
        { ...BUDGET, what: "a controller that holds the Lease" },
      );
    });

    test("reads the password of a router, and makes Secrets that are missing", async () => {
      await lab.apply(
        object("BGPPeer", "v1beta2", "good", { ...peer, passwordSecret: { name: "router" } }),
      );
      await lab.kubectl([
        "delete",
        "secret",
        KEY_SECRET,
        CERT_SECRET,
        "-n",
        HERALD_NAMESPACE,
        "--ignore-not-found",
      ]);
      // The new speakers have no key in their volume, as on a new installation.
      const speakers = ["-n", HERALD_NAMESPACE, "-l", "app.kubernetes.io/component=speaker"];
      await lab.kubectl(["delete", "pods", ...speakers]);
      await eventually(
        async () => assert.match(await lab.kubectl(["logs", ...speakers]), /waitingForKey/),
        { ...BUDGET, what: "a speaker that waits for the key" },
      );
      await lab.kubectl(["rollout", "restart", `deployment/${CONTROLLER}`, "-n", HERALD_NAMESPACE]);
      await lab.waitForHerald();
      const key = await lab.kubectl([
        "get",
        "secret",
        KEY_SECRET,
        "-n",
        HERALD_NAMESPACE,
        "-o",
        "json",
      ]);
      assert.doesNotMatch(key, /ownerReferences/);
      await expectRefusal(pool("bad", ["172.20.250.70-172.20.250.60"]));
    });
  });
});
