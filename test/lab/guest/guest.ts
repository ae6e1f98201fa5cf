/**
 * Runs a node of the lab on Debian's kernel, which has IPVS, bonds, VLANs, VRFs, and netem. The
 * kernel runs in QEMU, and sees this machine's files, read-only.
 *
 * ```text
 * the lab's switch ── uplink [access switch] port0 ── eth0 [node] pods ── the node's pods
 *                                            port1 ── eth1
 * ```
 *
 * The node and its access switch are inside the guest, so that ip(8) can add cards and pull
 * cables. The node's network namespace in the lab only passes frames on.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { kubeProxyArgv } from "../../../lab/cluster/control-plane.ts";
import type { HeraldOptions } from "../../../lab/cluster/herald-workloads.ts";
import { type Host, type PodAddresses, hostsOf } from "../../../lab/cluster/hosts.ts";
import { ProcessTable } from "../../../lab/cluster/processes.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import { addressCommands } from "../../../lab/cluster/topology.ts";
import { eventually } from "../../../lab/eventually.ts";
import { grantCpuRequest } from "../../../lab/kubelet/pod-program.ts";
import type { Lab } from "../../../lab/lab.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { CHECKOUT, NODE, cacheFolder } from "../../../lab/programs.ts";
import { whyNoDebian12Setup } from "../../debian-12.ts";
import { UNSUPPORTED_SYSTEM } from "../../skip-reason.ts";

/** The name of the node that runs in the guest, which is the QEMU virtual machine. */
export const GUEST = "node1";
/**
 * The MAC address of the guest's second network card. The first card has the node's usual MAC
 * address.
 */
export const SECOND_MAC = "02:00:ac:14:01:0b";

/** scripts/setup unpacks the kernel here. */
const KERNEL = join(cacheFolder(), "guest-1");
const HOST = hostsOf(1).find(({ name }) => name === GUEST) as Host & { pods: PodAddresses };
/**
 * The command prefix that runs a program in the guest. It connects to the guest's address in the
 * pod network, which no test disconnects.
 */
const ENTER = [join(import.meta.dirname, "enter"), HOST.pods.ipv4Gateway];

const SPEAKER = [NODE, join(CHECKOUT, "dist/speaker.mjs")];

/**
 * Options for Herald that run node1's speaker in the guest, with the capabilities that it has in a
 * pod. `usesNftables` turns on connection draining and ping.
 */
export function heraldWithGuest(usesNftables = false): HeraldOptions {
  const capabilities = `--bounding-set=-all,+net_raw${usesNftables ? ",+net_admin" : ""}`;
  return {
    controllers: 1,
    controllersOnBackend: true,
    // On a busy machine, an emulated processor needs longer for a probe than the default allows.
    speakerArgs: [
      "--profile=calm",
      ...(usesNftables ? ["--connection-draining", "--answer-ping"] : []),
    ],
    speakerOverrides: { [GUEST]: { command: [...ENTER, "setpriv", capabilities, ...SPEAKER] } },
  };
}

/** The options of each mode of bond, and whether the switch needs a bond too. */
const BONDS = {
  "active-backup": { options: "fail_over_mac active", isOnSwitch: false },
  "balance-alb": { options: "", isOnSwitch: false },
  "balance-tlb": { options: "", isOnSwitch: false },
  "balance-rr": { options: "", isOnSwitch: true },
  "balance-xor": { options: "", isOnSwitch: true },
  broadcast: { options: "", isOnSwitch: true },
  "802.3ad": { options: "lacp_rate fast", isOnSwitch: true },
} as const;
/** A mode of Linux's bonding driver. */
export type BondMode = keyof typeof BONDS;

/** Why this machine can't run a guest. Undefined if it can. */
export function whyNoGuest(): string | undefined {
  if (!existsSync("/dev/net/tun")) return `${UNSUPPORTED_SYSTEM} needs /dev/net/tun`;
  return whyNoDebian12Setup(KERNEL);
}

/**
 * The command line of QEMU. It always emulates the processor, so that a guest behaves the same on
 * machines with and without KVM.
 */
function qemuArgv(): string[] {
  const kernelArgs = [
    "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests",
    // The kernel's checks of its timers would fail on a busy machine.
    "no_timer_check tsc=reliable",
    // Like Talos, the guest lacks nftables' `dup` statement, until a test loads these modules.
    "modprobe.blacklist=nft_dup_ipv4,nft_dup_ipv6",
    `address=${HOST.pods.ipv4Gateway} kernel=${KERNEL}`,
    `-- ${join(import.meta.dirname, "init")}`,
  ];
  return [
    ["qemu-system-x86_64", "-accel", "tcg", "-m", "1G", "-no-reboot"],
    ["-nodefaults", "-display", "none", "-serial", "stdio"],
    ["-kernel", join(KERNEL, "vmlinuz"), "-initrd", join(KERNEL, "initrd.cpio")],
    ["-append", kernelArgs.join(" ")],
    ["-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"],
    ...["uplink", "pods"].map((name) => [
      "-nic",
      `tap,ifname=tap-${name},model=virtio-net-pci,script=no,downscript=no`,
    ]),
  ].flat();
}

/**
 * Controls node1 as a QEMU virtual machine: boots it, runs commands in it, and changes its network
 * cards, bonds, and kube-proxy.
 */
export class Guest {
  readonly #lab: Lab;
  readonly #processes: ProcessTable;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.#processes = new ProcessTable(labFolder(lab.name).path);
  }

  /** Moves the node into a guest. The guest ends with the lab. */
  async boot(): Promise<void> {
    await this.#processes.stop(`kube-proxy-${GUEST}`, 0);
    await this.#bridgeToTaps();
    const { pid } = this.#start("kernel", qemuArgv());
    grantCpuRequest(pid);
    this.#start("probe", ["socat", "TCP-LISTEN:17472,fork", `TCP:${HOST.pods.ipv4Gateway}:17472`]);
    await eventually(() => this.run("true"), { ...WITHIN, what: "the guest to boot" });
    await this.ip(`address add ${HOST.pods.ipv6Gateway}/64 dev pods`);
    await this.plugIn(0, HOST.mac);
    await this.setAddressesOn("eth0");
  }

  /**
   * Runs a bash script on the node, and returns its output.
   *
   * @throws AssertionError when one of its commands fails.
   */
  async run(script: string): Promise<string> {
    const argv = [...ENTER, "bash", "-ec", `${script}\necho succeeded`];
    const { stdout, stderr } = await this.#lab.exec(GUEST, argv);
    assert.ok(stdout.endsWith("succeeded\n"), `${script}: ${stdout}${stderr}`);
    return stdout.slice(0, -"succeeded\n".length);
  }

  /**
   * Runs a program on the access switch inside the guest, and returns its output. Throws if the
   * program fails.
   */
  runOnSwitch(command: string): Promise<string> {
    return this.run(`nsenter --net=/run/netns/switch ${command}`);
  }

  /** Runs commands of ip(8) on the node. */
  async ip(...commands: string[]): Promise<void> {
    await this.run(ipBatch(commands));
  }

  /** Runs commands of ip(8) on the access switch. Its bridge is br0. */
  async ipOnSwitch(...commands: string[]): Promise<void> {
    await this.runOnSwitch(ipBatch(commands));
  }

  /** Gives the node the network card ethN, which is down, with a cable to portN of the switch. */
  async plugIn(number: number, mac: string): Promise<void> {
    await this.ipOnSwitch(
      `link add port${number} up master br0 type veth ` +
        `peer name eth${number} address ${mac} netns 1`,
    );
  }

  /** Gives an interface the node's addresses and routes. */
  async setAddressesOn(name: string): Promise<void> {
    await this.ip(...addressCommands(HOST, hostsOf(this.#lab.nodes.length), name));
  }

  /**
   * Deletes the node's network cards, bond, and bridge, and gives it this number of new cards,
   * which are down.
   */
  async replaceCards(count: 1 | 2): Promise<void> {
    await this.run("for name in br50 bond0 eth0 eth1; do ip link delete $name || true; done");
    await this.runOnSwitch("ip link delete lag || true");
    await this.plugIn(0, HOST.mac);
    if (count === 2) await this.plugIn(1, SECOND_MAC);
  }

  /** Replaces the node's network with two new cards in bond0, which gets the node's addresses. */
  async bond(mode: BondMode): Promise<void> {
    const { options, isOnSwitch } = BONDS[mode];
    const type = `type bond miimon 100 mode ${mode} ${options}`;
    await this.replaceCards(2);
    await this.ip(
      `link add bond0 ${type}`,
      "link set eth0 master bond0",
      "link set eth1 master bond0",
    );
    await this.setAddressesOn("bond0");
    if (!isOnSwitch) return;
    await this.ipOnSwitch(
      `link add lag ${type}`,
      ...["port0", "port1"].flatMap((port) => [
        `link set ${port} nomaster down`,
        `link set ${port} master lag`,
      ]),
      "link set lag master br0 up",
    );
  }

  /** Stops kube-proxy. Its rules stay. */
  async stopKubeProxy(): Promise<void> {
    await this.#processes.stop(`kube-proxy-${GUEST}`, 0);
    const isGone = "if pidof kube-proxy; then false; fi";
    await eventually(() => this.run(isGone), { ...WITHIN, what: "kube-proxy to end" });
  }

  /** Starts kube-proxy with these flags, in place of the one that runs, and waits for its rules. */
  async startKubeProxy(...flags: string[]): Promise<void> {
    await this.stopKubeProxy();
    this.#start("kube-proxy", [
      ...ENTER,
      ...kubeProxyArgv(labFolder(this.#lab.name), GUEST),
      ...flags,
      // Each sync starts dozens of processes, which is slow in a guest.
      "--ipvs-sync-period=1h",
      "--iptables-sync-period=1h",
    ]);
    await eventually(
      async () => {
        const metrics = await this.run("curl -sS http://127.0.0.1:10249/metrics");
        const synced = metrics.match(
          /^kubeproxy_sync_proxy_rules_duration_seconds_count.* [1-9]/gm,
        );
        assert.equal(synced?.length, 2);
      },
      { timeoutMs: 400_000, intervalMs: 3000, what: "kube-proxy to sync both families" },
    );
  }

  #start(name: string, argv: readonly string[]): { readonly pid: number } {
    const namespace = this.#lab.namespace(GUEST);
    return this.#processes.start({ name: `${name}-${GUEST}`, namespace, argv });
  }

  /** Turns the node's network namespace into two bridges, each with a tap device for the guest. */
  async #bridgeToTaps(): Promise<void> {
    const bridge = (card: string, name: string): string[] => [
      `address flush dev ${card}`,
      `tuntap add tap-${name} mode tap`,
      `link add br-${name} up type bridge mcast_snooping 0`,
      `link set ${card} master br-${name}`,
      `link set tap-${name} master br-${name} up`,
    ];
    const commands = [
      // Change the MAC address of this eth0, because the guest's first card uses the original one.
      "link set eth0 address 02:00:ac:14:ff:0b",
      ...bridge("eth0", "uplink"),
      ...bridge("pods", "pods"),
      `address add ${HOST.pods.ipv4Prefix}253/24 dev br-pods`,
    ];
    const script = [
      "nft flush ruleset",
      "sysctl -qw net.ipv6.conf.all.disable_ipv6=1",
      ipBatch(commands),
    ].join("\n");
    const { code, stderr } = await this.#lab.exec(GUEST, ["bash", "-ec", script]);
    assert.equal(code, 0, stderr);
  }
}

/**
 * A shell command that runs all these commands of ip(8) in one process, because a guest starts
 * processes slowly.
 */
function ipBatch(commands: readonly string[]): string {
  return `ip -batch - <<<'${commands.join("\n")}'`;
}
