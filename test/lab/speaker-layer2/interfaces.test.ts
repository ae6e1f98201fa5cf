import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, expect, onTestFailed, onTestFinished, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { expectLeaderStays } from "../../../lab/observers/leaders.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import {
  WITHIN,
  answeringLeader,
  eventsOf,
  expectAddress,
  expectLeader,
  expectSilence,
  l2StatusesOf,
  leaderOf,
  untilAnswerFrom,
} from "../../../lab/observers/observe.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import { app } from "../walkthrough/manifests.ts";

const run = promisify(execFile);
const POOL = pool("main", ["172.20.250.10-172.20.250.60"]);
const ON_ETH0 = advertisement("ad", { interfaces: ["eth0"] });
const SHIM_MAC = "02:00:ac:14:09:01";
const EXTRA_MAC = "02:00:ac:14:01:01";

describeOnLab(
  "on which interface a node announces",
  { name: "interfaces", nodes: 2, herald: { controllers: 1 } },
  (lab) => {
    afterEach(() => clear(lab()));

    test("ServiceL2Status has node, time, reason, MAC, and advertised interfaces", async () => {
      const startedAt = Date.now();
      const { address, leader } = await announce(lab(), advertisement("ad"));
      const [status] = await l2StatusesOf(lab(), "web");
      assert.equal(status?.status?.mac, await lab().nodeMac(leader), JSON.stringify(status));
      assert.equal(status?.status?.reason, "FirstInRank", JSON.stringify(status));
      assert.deepEqual(status?.status?.interfaces ?? [], []);
      const since = Date.parse(status?.status?.since ?? "");
      assert.ok(
        since > startedAt - 1000 && since <= Date.now(),
        `since ${status?.status?.since}, ` +
          `not between ${new Date(startedAt).toISOString()} and ${new Date().toISOString()}`,
      );
      await lab().apply(ON_ETH0);
      await eventually(
        async () =>
          assert.deepEqual((await l2StatusesOf(lab(), "web"))[0]?.status?.interfaces, [
            { name: "eth0" },
          ]),
        { ...WITHIN, what: "the status names eth0" },
      );
      await answeringLeader(lab(), "web", address);
    });

    test("the leader's metrics count requests, responses, and gratuitous ARP", async () => {
      expectErrors(lab(), "configRefused");
      const { address, leader } = await announce(lab(), advertisement("ad"));
      const speaker = { node: leader, program: "speaker" } as const;
      const other = { node: leader === "node1" ? "node2" : "node1", program: "speaker" } as const;
      const series = { service: "default/web", protocol: "layer2", node: leader, ip: address };
      await eventually(
        async () => {
          assert.deepEqual(
            [
              await metricOf(lab(), speaker, "metallb_speaker_announced", series),
              await metricOf(lab(), other, "metallb_speaker_announced", { ip: address }),
            ],
            [1, undefined],
          );
        },
        { ...WITHIN, what: `${leader} says that it announces, and ${other.node} does not` },
      );
      const counts = async (): Promise<readonly [number, number]> => [
        (await metricOf(lab(), speaker, "metallb_layer2_requests_received", { ip: address })) ?? 0,
        (await metricOf(lab(), speaker, "metallb_layer2_responses_sent", { ip: address })) ?? 0,
      ];
      const [requests, answers] = await counts();
      await lab().arping(CLIENT, address, { count: 5 });
      // The counts are ranges: earlier requests can be counted late, and a speaker that was paused
      // doesn't answer until it has read the other speakers' messages.
      await eventually(
        async () => {
          const [received, sent] = await counts();
          assert.ok(
            received >= requests + 5 &&
              received <= requests + 8 &&
              sent >= answers + 5 &&
              sent <= received,
            `${received} requests and ${sent} answers, ` +
              `after ${requests} requests, ${answers} answers, and five more requests`,
          );
        },
        { ...WITHIN, what: "five more requests" },
      );
      await eventually(
        async () =>
          assert.ok(
            ((await metricOf(lab(), speaker, "metallb_layer2_gratuitous_sent", { ip: address })) ??
              0) >= 3,
          ),
        { ...WITHIN, what: "three gratuitous frames" },
      );
      await eventually(
        async () =>
          assert.equal(await metricOf(lab(), speaker, "metallb_k8s_client_config_loaded_bool"), 1),
        { ...WITHIN, what: "a configuration" },
      );

      await lab().apply(
        advertisement("bad", {
          nodeSelectors: [{ matchExpressions: [{ key: "x", operator: "Nonsense" }] }],
        }),
      );
      await eventually(
        async () =>
          assert.equal(await metricOf(lab(), speaker, "metallb_k8s_client_config_stale_bool"), 1),
        { ...WITHIN, what: "the configuration is refused" },
      );
      await answeringLeader(lab(), "web", address);
      await eventually(
        async () =>
          expect(
            await lab().kubectl([
              "get",
              "configurationstates",
              "-n",
              "metallb-system",
              "--no-headers",
            ]),
          ).toMatch(/Invalid.*Nonsense/),
        { ...WITHIN, what: "a ConfigurationState that says why" },
      );
      await lab().kubectl(["delete", "l2advertisement", "bad", "-n", "metallb-system"]);
      await eventually(
        async () =>
          assert.equal(await metricOf(lab(), speaker, "metallb_k8s_client_config_stale_bool"), 0),
        { ...WITHIN, what: "the configuration runs" },
      );
      await lab().kubectl(["delete", "service", "web", "-n", "default"]);
      await eventually(
        async () =>
          assert.equal(
            await metricOf(lab(), speaker, "metallb_speaker_announced", { ip: address }),
            undefined,
          ),
        { ...WITHIN, what: "no series of a Service that is gone" },
      );
    });

    test("the leader's interface goes down: the VIP fails over, without failback", async () => {
      const { address, leader } = await announce(lab(), ON_ETH0);
      const other = leader === "node1" ? "node2" : "node1";
      await ip(lab(), leader, "link set eth0 down");
      try {
        // Only the other node's log shows when it leads. Its ARP replies don't, because as a proxy
        // responder, it already answers for the old leader.
        await eventually(
          () =>
            expect(logOf(lab(), other)).toMatch(/"event":"addressOwned",.*"reason":"LeaderDead"/),
          { ...WITHIN, what: `${other} takes over` },
        );
        await untilAnswerFrom(lab(), address, other);
      } finally {
        await ip(lab(), leader, "link set eth0 up");
        // The kernel removed the routes together with the link.
        await lab().restore(leader);
      }
      // The old leader kept its claim while it received nothing, because only the switch might have
      // failed. It gives up the VIP now that it sees the better claim. If the new leader's ARP
      // packets arrive before the speakers exchange messages again, the reason is InUse instead.
      const stops = /"event":"addressLost",.*"reason":"(BetterClaim|InUse)"/;
      await eventually(() => expect(logOf(lab(), leader)).toMatch(stops), {
        ...WITHIN,
        what: `${leader} says why it stops`,
      });
      await expectLeader(lab(), "web", address, other);
      await expectLeaderStays(lab(), {
        name: "web",
        address,
        node: await answeringLeader(lab(), "web", address),
      });
    });

    test("a missing interface causes announceFailed, and is used once it appears", async () => {
      const onExtra = advertisement("ad", {
        interfaces: ["extra0"],
        nodeSelectors: [nodeNamed("node1")],
      });
      await lab().apply(`${POOL}${onExtra}---\n${app({ name: "web" })}`);
      const address = await expectAddress(lab(), "web");
      await eventually(
        async () =>
          expect((await eventsOf(lab(), "web")).join("\n")).toMatch(
            /announceFailed metallb-speaker .*"node1".*extra0/,
          ),
        { ...WITHIN, what: "an event announceFailed" },
      );
      await expectSilence(lab(), address);
      await eventually(
        async () => {
          assert.deepEqual(
            [
              await leaderOf(lab(), "web"),
              await metricOf(
                lab(),
                { node: "node1", program: "speaker" },
                "metallb_speaker_announced",
                { ip: address },
              ),
            ],
            [undefined, undefined],
          );
        },
        { ...WITHIN, what: "no node reports that it announces the address" },
      );

      await plugIn(lab(), "node1");
      onTestFailed(() => ip(lab(), "node1", "link delete extra0"));
      await eventually(
        async () =>
          assert.deepEqual(
            [...new Set(await lab().arping(CLIENT, address, { count: 3 }))],
            [EXTRA_MAC],
          ),
        { ...WITHIN, what: "the new interface answers" },
      );
      await eventually(
        async () => {
          const [status] = await l2StatusesOf(lab(), "web");
          assert.deepEqual(
            [status?.status?.node, status?.status?.mac, status?.status?.interfaces],
            ["node1", EXTRA_MAC, [{ name: "extra0" }]],
          );
        },
        { ...WITHIN, what: "the status names the new interface" },
      );
      // Change the advertisement to eth0 while the speaker runs, and then back to extra0.
      await lab().apply(
        advertisement("ad", { interfaces: ["eth0"], nodeSelectors: [nodeNamed("node1")] }),
      );
      await expectLeader(lab(), "web", address, "node1");
      await lab().apply(onExtra);
      await eventually(
        async () =>
          assert.deepEqual(
            [...new Set(await lab().arping(CLIENT, address, { count: 3 }))],
            [EXTRA_MAC],
          ),
        { ...WITHIN, what: "the new interface answers again" },
      );
      await ip(lab(), "node1", "link delete extra0");
      await expectSilence(lab(), address);
      await eventually(async () => assert.deepEqual(await l2StatusesOf(lab(), "web"), []), {
        ...WITHIN,
        what: "no status without an interface",
      });
    });

    test("a pool in a second network is led there, and fails over on carrier loss", async () => {
      await ip(lab(), "switch", "link add br1 up type bridge");
      try {
        await plugIn(lab(), CLIENT, "172.21.0.100");
        await plugIn(lab(), "node2", "172.21.0.12");
        // node1 has the best rank for the pool's first address. node2 must lead anyway, because
        // only node2 is in that network.
        await lab().apply(
          `${pool("second", ["172.21.0.204-172.21.0.209"])}${advertisement("ad")}---\n` +
            app({ name: "web" }),
        );
        const address = await expectAddress(lab(), "web");
        const expectReachableOver = async (node: string): Promise<void> => {
          await eventually(async () => assert.equal(await leaderOf(lab(), "web"), node), {
            ...WITHIN,
            what: `${node} leads`,
          });
          await eventually(() => lab().curl(CLIENT, `http://${address}/`), {
            ...WITHIN,
            what: `an answer over ${node}`,
          });
        };
        await expectReachableOver("node2");
        await plugIn(lab(), "node1", "172.21.0.11");
        await ip(lab(), "switch", "link set extra-node2 down");
        await expectReachableOver("node1");
      } finally {
        for (const link of ["extra-client", "extra-node1", "extra-node2", "br1"]) {
          await ip(lab(), "switch", `link delete ${link}`).catch(() => undefined);
        }
      }
    });

    test("a macvlan pod follows a VIP to its own node, and the LAN keeps one MAC", async () => {
      const vips = ["172.20.250.10", "fd00:20::250:10"];
      const inPod = await addMacvlanPod(lab(), "node1");
      const leadOn = (node: string): string =>
        advertisement("ad", { nodeSelectors: [nodeNamed(node)] });
      const dualStack = ["ipFamilyPolicy: RequireDualStack"];
      await lab().apply(
        `${pool("main", [`${vips[0]}/32`, `${vips[1]}/128`])}${leadOn("node2")}---\n` +
          app({ name: "web", serviceSpec: dualStack }),
      );
      const untilConnects = async (): Promise<void> => {
        for (const url of [`http://${vips[0]}/`, `http://[${vips[1]}]/`]) {
          await eventually(() => inPod(`curl -sSf --max-time 2 --noproxy * ${url}`), {
            ...WITHIN,
            what: url,
          });
        }
      };
      await untilConnects();

      const capture = await lab().capture(CLIENT, `ether src ${SHIM_MAC}`);
      await lab().apply(leadOn("node1"));
      // The pod sends nothing, so only an announcement can change its cache.
      for (const vip of vips) {
        await eventually(
          async () => expect(await inPod(`ip neighbor show ${vip}`)).toContain(SHIM_MAC),
          { ...WITHIN, what: `the shim in the pod's entry for ${vip}` },
        );
      }
      await inPod("ip neighbor flush all");
      await untilConnects();
      await untilAnswerFrom(lab(), "172.20.250.10", "node1");
      // The shim's /32 sends one copy of the first announcement. It has no IPv6 subnet.
      const heard = (await capture.stop()).filter((line) => /250[.:]10\b/.test(line));
      expect(heard).toEqual([expect.stringContaining(`who-has ${vips[0]} tell ${vips[0]}`)]);
    });

    test("a Docker bridge around the pool attracts no VIP, and silences no interface", async () => {
      onTestFinished(async () => {
        await ip(lab(), CLIENT, "route delete 192.168.20.0/24");
        for (const link of ["br-compose", "veth1"]) await ip(lab(), "node2", `link delete ${link}`);
      });
      await ip(lab(), CLIENT, "route add 192.168.20.0/24 dev eth0");
      await ip(lab(), "node2", "link add br-compose up type bridge");
      await ip(lab(), "node2", "link add veth1 up master br-compose type veth peer name veth2");
      await ip(lab(), "node2", "link set veth2 up");
      await ip(lab(), "node2", "address add 192.168.16.1/20 dev br-compose");
      await lab().apply(`${pool("main", ["192.168.20.1/32"])}---\n${app({ name: "web" })}`);
      for (const node of ["node2", "node1"]) {
        const preferred = [{ weight: 1, preference: nodeNamed(node) }];
        await lab().apply(advertisement("ad", { preferredNodeSelectors: preferred }));
        await untilAnswerFrom(lab(), "192.168.20.1", node);
        await eventually(() => lab().curl(CLIENT, "http://192.168.20.1/"), {
          ...WITHIN,
          what: `an answer over ${node}`,
        });
      }
    });

    test("interfaces that the exclude file names never announce", async () => {
      const folder = mkdtempSync(join(tmpdir(), "herald-exclude-"));
      const file = join(folder, "excludel2.yaml");
      try {
        writeFileSync(file, 'announcedInterfacesToExclude: ["^lo$", "^eth", "^pods$"]\n');
        await lab().stopHerald();
        await lab().startHerald({ controllers: 1, speakerArgs: [`--excludel2=${file}`] });
        await lab().apply(`${POOL}${advertisement("ad")}---\n${app({ name: "web" })}`);
        const address = await expectAddress(lab(), "web");
        await eventually(
          async () =>
            expect((await eventsOf(lab(), "web")).join("\n")).toMatch(
              /announceFailed metallb-speaker .*no interface can announce/,
            ),
          { ...WITHIN, what: "an event announceFailed" },
        );
        await expectSilence(lab(), address);
        // Now name the file in the environment variable instead of the flag, and don't exclude
        // eth0.
        writeFileSync(file, 'announcedInterfacesToExclude: ["^lo$", "^pods$"]\n');
        await lab().stopHerald();
        await lab().startHerald({ controllers: 1, env: { HERALD_EXCLUDEL2: file } });
        await answeringLeader(lab(), "web", address);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    });
  },
);

/**
 * Announces a Service `web` with this advertisement. Returns its address and its leader, which
 * answers.
 */
async function announce(
  lab: Lab,
  advertisements: string,
): Promise<{ readonly address: string; readonly leader: string }> {
  await lab.apply(`${POOL}${advertisements}---\n${app({ name: "web" })}`);
  const address = await expectAddress(lab, "web");
  return { address, leader: await answeringLeader(lab, "web", address) };
}

function logOf(lab: Lab, node: string): string {
  return readFileSync(join(lab.logFolder, `speaker-${node}.log`), "utf8");
}

/** Runs `ip` in a host's network namespace. */
async function ip(lab: Lab, host: string, words: string): Promise<void> {
  await run("ip", ["-n", lab.namespace(host), ...words.split(" ")]);
}

/**
 * Adds a pod with a macvlan interface. The pod reaches its own node through a shim, which is a
 * second macvlan interface on the node. Returns a function that runs a command in the pod.
 */
async function addMacvlanPod(
  lab: Lab,
  node: string,
): Promise<(command: string) => Promise<string>> {
  const namespace = `${lab.namespace(node)}-macvlan`;
  const inPod = async (command: string): Promise<string> =>
    (await run("ip", ["netns", "exec", namespace, ...command.split(" ")])).stdout;
  await run("ip", ["netns", "add", namespace]);
  onTestFinished(async () => {
    await run("ip", ["netns", "delete", namespace]);
    await ip(lab, node, "link delete shim");
  });
  await ip(lab, node, `link add shim link eth0 address ${SHIM_MAC} up type macvlan mode bridge`);
  await ip(lab, node, `link add net1 link eth0 netns ${namespace} type macvlan mode bridge`);
  await ip(lab, node, "address add 172.20.9.1/32 dev shim");
  await ip(lab, node, "route add 172.20.8.1 dev shim");
  await ip(lab, node, "route add fd00:20::8:1 dev shim");
  await inPod("ip address add 172.20.8.1/16 dev net1");
  await inPod("ip address add fd00:20::8:1/64 dev net1 nodad");
  await inPod("ip link set net1 up");
  return inPod;
}

/** Gives a host a second interface, named extra0. With an address, it's in a second network. */
async function plugIn(lab: Lab, host: string, address?: string): Promise<void> {
  const mac = address === undefined ? EXTRA_MAC : `02:00:ac:15:00:${address.slice(-2)}`;
  await ip(
    lab,
    "switch",
    `link add extra-${host} type veth peer name extra0 address ${mac} netns ${lab.namespace(host)}`,
  );
  await ip(
    lab,
    "switch",
    `link set extra-${host} master ${address === undefined ? "br0" : "br1"} up`,
  );
  if (address !== undefined) await ip(lab, host, `address add ${address}/24 dev extra0`);
  await ip(lab, host, "link set extra0 up");
}
