/**
 * IPv6 in the local network: answers to neighbor solicitations, announcements, and traffic. The
 * speakers reach each other only by IPv6.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, onTestFailed, test } from "vitest";
import { signalProgram } from "../../../lab/cluster/herald-processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { answererOtherThan } from "../../../lab/observers/leaders.ts";
import { solicitNeighbors, expectNdpAnswerFrom } from "../../../lab/observers/neighbors.ts";
import {
  WITHIN,
  answeringLeader,
  expectSilence,
  l2StatusesOf,
  serviceOf,
  settledLeader,
  untilCaptured,
} from "../../../lab/observers/observe.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import { app } from "../walkthrough/manifests.ts";

const POOL = pool("main", ["172.20.250.10-172.20.250.60", "fd00:20::1000-fd00:20::10ff"]);
const CONFIGURATION = `${POOL}${advertisement("all")}---\n`;
const DUAL_STACK = ["ipFamilyPolicy: RequireDualStack"];
const IPV6_ONLY = ["ipFamilyPolicy: SingleStack", "ipFamilies: [IPv6]"];

/**
 * Sysctls for the client. With `shortReachableTime`, its kernel soon checks a neighbor again with a
 * unicast solicitation. `usual` restores the defaults.
 */
const NEIGHBOR_SETTINGS = {
  shortReachableTime: [
    "net.ipv6.neigh.eth0.base_reachable_time_ms=500",
    "net.ipv6.neigh.eth0.delay_first_probe_time=0",
  ],
  usual: [
    "net.ipv6.neigh.eth0.base_reachable_time_ms=30000",
    "net.ipv6.neigh.eth0.delay_first_probe_time=5",
  ],
};
const WANTED_CHECKS = 3;

const NODES = ["node1", "node2", "node3"] as const;
/** The speaker on node1 can't open its port for metrics, because its health probes use it. */
const speakerOverrides = {
  node1: { args: ["--ml-bindaddr=fd00:20::11", "--port=17472"] },
  node2: { args: ["--ml-bindaddr=fd00:20::12"] },
  node3: { args: ["--ml-bindaddr=fd00:20::13"] },
};

describeOnLab(
  "NDP",
  { name: "ndp", nodes: NODES.length, herald: { controllers: 1, speakerOverrides } },
  (lab) => {
    beforeAll(async () => {
      expectErrors(lab(), "metricsOff");
      // Turn on MLD snooping, so that the switch forwards a multicast only to the members of its
      // group.
      const commands =
        "sysctl -q -w net.ipv6.conf.br0.disable_ipv6=0 && " +
        "ip link set br0 type bridge " +
        "mcast_snooping 1 mcast_querier 1 mcast_query_response_interval 100";
      const { code, stderr } = await lab().exec("switch", ["sh", "-c", commands]);
      assert.equal(code, 0, stderr);
    });
    // The next Service has the same name, so an old status would name the wrong leader.
    afterEach(async () => {
      await clear(lab());
      await eventually(async () => assert.deepEqual(await l2StatusesOf(lab()), []), {
        ...WITHIN,
        what: "the ServiceL2Statuses to be deleted",
      });
    });

    test("one leader answers for both IPs of a dual-stack Service, and forwards", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web", serviceSpec: DUAL_STACK }));
      const [ipv4 = "", ipv6 = ""] = await expectAddresses(lab(), "web", 2);
      assert.match(ipv6, /^fd00:20::10/);
      const leader = await answeringLeader(lab(), "web", ipv4);
      await expectNdpAnswerFrom(lab(), ipv6, leader);
      for (const url of [`http://${ipv4}/`, `http://[${ipv6}]/`]) {
        const answer = await eventually(() => lab().curl(CLIENT, url), {
          ...WITHIN,
          what: `${url} answers`,
        });
        assert.match(answer.pod, /^web-/);
      }
      // The client's kernel sent its own solicitation for curl. It must have learned the same MAC
      // address as the tool ndisc6 did above.
      const mac = await lab().nodeMac(leader);
      await eventually(
        async () => {
          await lab().curl(CLIENT, `http://[${ipv6}]/`);
          const { stdout } = await lab().exec(CLIENT, ["ip", "-6", "neigh", "show", ipv6]);
          assert.ok(
            stdout.toLowerCase().includes(mac),
            `${mac} of ${leader} is not in '${stdout.trim()}'`,
          );
        },
        { ...WITHIN, what: `the client's kernel has the MAC of ${leader}` },
      );
    });

    test("an interface without a link-local address answers", async () => {
      const onNodes = async (command: string): Promise<void> => {
        for (const node of NODES) {
          const { code, stderr } = await lab().exec(node, ["sh", "-c", command]);
          assert.equal(code, 0, stderr);
        }
      };
      await onNodes("ip -6 address flush dev eth0 scope link");
      try {
        await lab().apply(CONFIGURATION + app({ name: "web", serviceSpec: DUAL_STACK }));
        const [ipv4 = "", ipv6 = ""] = await expectAddresses(lab(), "web", 2);
        await expectNdpAnswerFrom(lab(), ipv6, await answeringLeader(lab(), "web", ipv4));
      } finally {
        // Restore the link-local address: each change of addr_gen_mode makes the kernel generate it
        // again.
        await onNodes(
          "for mode in 1 0; do sysctl -qw net.ipv6.conf.eth0.addr_gen_mode=$mode; done",
        );
      }
    });

    test("all nodes join the solicited-node group, so one covers a hung leader", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web", serviceSpec: IPV6_ONLY }));
      const [address = ""] = await expectAddresses(lab(), "web", 1);
      const group = `ff02::1:ff00:${address.split(":").at(-1)}`;
      await eventually(async () => assert.deepEqual(await membersOf(lab(), group), NODES), {
        ...WITHIN,
        what: `all nodes join ${group}`,
      });
      const leader = await settledLeader(lab(), "web");
      // While the leader hangs, a proxy responder answers with the leader's MAC address. The VIP
      // would move only after the suspicion timeout of 4 s.
      signalProgram(lab(), "speaker", leader, "SIGSTOP");
      try {
        await expectNdpAnswerFrom(lab(), address, leader);
      } finally {
        signalProgram(lab(), "speaker", leader, "SIGCONT");
      }
      await lab().kubectl(["delete", "service", "web", "-n", "default"]);
      await eventually(async () => assert.deepEqual(await membersOf(lab(), group), []), {
        ...WITHIN,
        what: `everybody has left ${group}`,
      });
    });

    test("a speaker whose port for metrics is taken says so, and serves", async () => {
      const onlyNode1 = advertisement("all", { nodeSelectors: [nodeNamed("node1")] });
      await lab().apply(`${POOL}${onlyNode1}---\n${app({ name: "web" })}`);
      const [address = ""] = await expectAddresses(lab(), "web", 1);
      assert.equal(await answeringLeader(lab(), "web", address), "node1");
      const log = readFileSync(join(lab().logFolder, "speaker-node1.log"), "utf8");
      assert.match(log, /runs without metrics.*Free that port.*prometheus\.metricsPort/);
    });

    test("a host that is about to take the address learns that it is in use", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web", serviceSpec: IPV6_ONLY }));
      const [address = ""] = await expectAddresses(lab(), "web", 1);
      await expectNdpAnswerFrom(lab(), address, await settledLeader(lab(), "web"));
      await succeed(lab(), [
        "sysctl",
        "-q",
        "-w",
        "net.ipv6.conf.eth0.accept_dad=1",
        "net.ipv6.conf.all.accept_dad=1",
      ]);
      try {
        await succeed(lab(), ["ip", "address", "add", `${address}/128`, "dev", "eth0"]);
        await eventually(
          async () => {
            const { stdout } = await lab().exec(CLIENT, [
              "ip",
              "-6",
              "address",
              "show",
              "dev",
              "eth0",
            ]);
            assert.match(stdout, new RegExp(`${address}/128 .*dadfailed`));
          },
          { ...WITHIN, what: "the client gives the address up" },
        );
      } finally {
        await lab().exec(CLIENT, ["ip", "address", "delete", `${address}/128`, "dev", "eth0"]);
        await succeed(lab(), [
          "sysctl",
          "-q",
          "-w",
          "net.ipv6.conf.eth0.accept_dad=0",
          "net.ipv6.conf.all.accept_dad=0",
        ]);
      }
    });

    test("each unicast neighbor solicitation is answered, and traffic continues", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web", serviceSpec: IPV6_ONLY, udp: true }));
      const [address = ""] = await expectAddresses(lab(), "web", 1);
      const leader = await settledLeader(lab(), "web");
      await expectNdpAnswerFrom(lab(), address, leader);
      const client = await lab().nodeMac(CLIENT);
      const node = await lab().nodeMac(leader);
      await eventually(() => lab().curl(CLIENT, `http://[${address}]/`), {
        ...WITHIN,
        what: "the address answers",
      });
      await succeed(lab(), ["sysctl", "-q", "-w", ...NEIGHBOR_SETTINGS.shortReachableTime]);
      const capture = await lab().capture(CLIENT, "icmp6 and (ip6[40] = 135 or ip6[40] = 136)");
      const checked = async (): Promise<{
        readonly lines: readonly string[];
        readonly checks: readonly string[];
        readonly answers: readonly string[];
      }> => {
        const lines = await capture.frames();
        const checks = lines.filter(
          (line) => line.includes(`${client} > ${node}`) && line.includes(`who has ${address}`),
        );
        return {
          lines,
          checks,
          answers: lines.filter(
            (line) => line.includes(`${node} > ${client}`) && line.includes(`tgt is ${address}`),
          ),
        };
      };
      try {
        await succeed(lab(), ["ip", "-6", "neigh", "flush", "dev", "eth0"]);
        await eventually(
          async () => {
            // Send UDP. With TCP, the acknowledgments would confirm that the neighbor is reachable,
            // and the kernel would send no solicitation.
            await succeed(lab(), ["bash", "-c", `echo > /dev/udp/${address}/81`]);
            const { checks, answers } = await checked();
            assert.ok(
              checks.length >= WANTED_CHECKS,
              `${checks.length} checks by unicast and ${answers.length} answers`,
            );
          },
          { ...WITHIN, intervalMs: 100, what: `${WANTED_CHECKS} checks by unicast` },
        );
      } finally {
        await succeed(lab(), ["sysctl", "-q", "-w", ...NEIGHBOR_SETTINGS.usual]);
      }
      await eventually(() => lab().curl(CLIENT, `http://[${address}]/`), {
        ...WITHIN,
        what: "the address still answers",
      });
      // The answers and the capture can be late.
      await eventually(
        async () => {
          const { checks, answers, lines } = await checked();
          assert.ok(
            answers.length >= checks.length,
            `${answers.length} answers to ${checks.length} checks by unicast\n` + lines.join("\n"),
          );
        },
        { ...WITHIN, what: "an answer to each check" },
      );
      await capture.stop();
    });

    test("the leader loses power: another node announces the VIP until its deletion", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web", serviceSpec: DUAL_STACK }));
      const [ipv4 = "", ipv6 = ""] = await expectAddresses(lab(), "web", 2);
      const first = await settledLeader(lab(), "web");
      await expectNdpAnswerFrom(lab(), ipv6, first);
      const capture = await lab().capture(
        CLIENT,
        `icmp6 and ip6[40] = 136 and src host ${ipv6} and dst host ff02::1`,
      );
      await lab().powerOff(first);
      onTestFailed(() => lab().restore(first));
      const second = await answererOtherThan(lab(), "web", ipv4, [first]);
      await expectNdpAnswerFrom(lab(), ipv6, second);
      const mac = await lab().nodeMac(second);
      // A new leader repeats its advertisement several times. Two of them are enough here.
      const said = await untilCaptured(
        capture,
        (line) => line.includes(`${mac} > 33:33:00:00:00:01`),
        2,
        `unsolicited advertisements of ${second}`,
      );
      await capture.stop();
      for (const line of said) assert.match(line, /neighbor advertisement, tgt is fd00:20::10/);
      await lab().restore(first);
      await lab().kubectl(["delete", "service", "web", "-n", "default"]);
      await eventually(async () => assert.deepEqual(await solicitNeighbors(lab(), ipv6), []), {
        ...WITHIN,
        what: `silence for ${ipv6}`,
      });
      await expectSilence(lab(), ipv4);
    });
  },
);

/** Waits until the Service has this number of addresses, IPv4 before IPv6. */
function expectAddresses(lab: Lab, name: string, count: number): Promise<string[]> {
  return eventually(
    async () => {
      const addresses = ((await serviceOf(lab, name)).status.loadBalancer.ingress ?? []).map(
        ({ ip = "" }) => ip,
      );
      assert.equal(addresses.length, count, addresses.join(" "));
      return addresses.toSorted((a, b) => Number(a.includes(":")) - Number(b.includes(":")));
    },
    { ...WITHIN, what: `${name} gets ${count} addresses` },
  );
}

/** Nodes that are members of the group on eth0. */
async function membersOf(lab: Lab, group: string): Promise<string[]> {
  const members: string[] = [];
  for (const node of lab.nodes) {
    const { stdout } = await lab.exec(node, ["ip", "maddress", "show", "dev", "eth0"]);
    if (stdout.split(/\s+/).includes(group)) members.push(node);
  }
  return members;
}

async function succeed(lab: Lab, argv: readonly string[]): Promise<void> {
  const { code, stderr } = await lab.exec(CLIENT, argv);
  assert.equal(code, 0, stderr);
}
