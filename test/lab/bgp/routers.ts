/** Runs Debian's FRR and BIRD on a host of the lab. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../../../lab/lab.ts";
import { pause, poll } from "../../../lab/poll.ts";
import { CHECKOUT } from "../../../lab/programs.ts";
import { pageBlocks } from "../page-commands.ts";

const FRR_PROGRAMS = "/usr/lib/frr";
const FRR_DAEMONS = ["zebra", "bfdd", "bgpd"] as const;
/**
 * The prefix of a daemon's command. AppArmor 5 has profiles for bgpd and bfdd that allow only FRR's
 * default paths, and not the directories of the option -N.
 */
const UNCONFINED =
  spawnSync("aa-enabled").status === 0 ? ["aa-exec", "-p", "unconfined", "--"] : [];

/** Why the tests with routers must be skipped; undefined when they can run. */
export function whyNoRouters(): string | undefined {
  const missing = [join(FRR_PROGRAMS, "bgpd"), "/usr/sbin/bird"].filter(
    (path) => !existsSync(path),
  );
  return missing.length === 0
    ? undefined
    : `needs ${missing.join(" and ")}: run 'scripts/setup all'`;
}

/** Maps the addresses in the guide "Configure BGP" to those of the lab. */
const IN_LAB = {
  "192.168.1.0/24": "172.20.0.0/16",
  "192.168.1.11": "172.20.0.11",
  "192.168.1.12": "172.20.0.12",
  "192.168.1.13": "172.20.0.13",
  "192.168.1.1": "172.20.0.100",
};

/**
 * Returns the code block with this file name from the guide "Configure BGP", with the lab's
 * addresses in place of the guide's.
 */
export function fileOfGuide(title: string): string {
  const text = pageBlocks(
    readFileSync(join(CHECKOUT, "docs/guides/configure-bgp.md"), "utf8"),
  ).find(({ file }) => file === title)?.text;
  if (text === undefined) throw new Error(`The guide has no file ${title}.`);
  return Object.entries(IN_LAB).reduce((all, [word, inLab]) => all.replaceAll(word, inLab), text);
}

/** Removes `holdTime` from a BGPPeer's manifest, so that the default of 90 s applies. */
export function withoutHoldTime(manifest: string): string {
  return manifest.replace(/^ *holdTime:.*\n/m, "");
}

/** The ECMP next hops of the route to an address in a host's kernel, sorted. */
export async function nextHops(lab: Lab, host: string, address: string): Promise<string[]> {
  const family = address.includes(":") ? "-6" : "-4";
  const { stdout } = await lab.exec(host, ["ip", family, "-json", "route", "show", address]);
  const [route] = JSON.parse(stdout || "[]") as {
    gateway?: string;
    nexthops?: { gateway: string }[];
  }[];
  return (
    route?.nexthops?.map(({ gateway }) => gateway).sort() ??
    (route?.gateway === undefined ? [] : [route.gateway])
  );
}

/**
 * Runs the routing suite FRR on a host of the lab, with its daemons for BGP, BFD, and the kernel's
 * routes.
 */
export class Frr {
  readonly #lab: Lab;
  readonly #host: string;
  /** FRR's daemons find each other by this name. */
  readonly #name: string;

  constructor(lab: Lab, host: string) {
    this.#lab = lab;
    this.#host = host;
    this.#name = `${lab.name}-${host}`;
  }

  /** Starts FRR with this configuration. */
  async start(configuration: string): Promise<void> {
    const folders = [join("/etc/frr", this.#name), join("/var/run/frr", this.#name)];
    for (const folder of folders) mkdirSync(folder, { recursive: true });
    const file = join("/etc/frr", this.#name, "frr.conf");
    writeFileSync(file, configuration);
    writeFileSync(join("/etc/frr", this.#name, "vtysh.conf"), "");
    execFileSync("chown", ["-R", "frr:frr", ...folders]);
    for (const daemon of FRR_DAEMONS) await this.#startDaemon(daemon);
    // vtysh loads the configuration, because each daemon would reject the lines that are meant for
    // the other daemons.
    await this.#vtysh(["-f", file]);
  }

  /** Runs `show COMMAND` in FRR's shell vtysh, and returns the output. */
  show(command: string): Promise<string> {
    return this.run(`show ${command}`);
  }

  /** Runs these commands in one session of vtysh, and returns their output. */
  run(...commands: string[]): Promise<string> {
    return this.#vtysh(commands.flatMap((command) => ["-c", command]));
  }

  async stop(): Promise<void> {
    // Stop all daemons at once, as FRR's own init script does.
    await Promise.all(
      FRR_DAEMONS.map((daemon) => stopByPidFile(join("/var/run/frr", this.#name, `${daemon}.pid`))),
    );
    for (const parent of ["/etc/frr", "/var/run/frr"]) {
      rmSync(join(parent, this.#name), { recursive: true, force: true });
    }
  }

  async #startDaemon(daemon: string): Promise<void> {
    const log = join(this.#lab.logFolder, `frr-${daemon}.log`);
    // The output goes to a file. The daemons of FRR 10 keep their output open in the background, so
    // reading it from a pipe would never end.
    const output = join(this.#lab.logFolder, `frr-${daemon}-output.log`);
    const redirect = ["sh", "-c", 'exec "$@" >"$0" 2>&1', output];
    const options = ["-N", this.#name, "-d", "-A", "127.0.0.1", "--log", `file:${log}`];
    const argv = [...redirect, ...UNCONFINED, join(FRR_PROGRAMS, daemon), ...options];
    const { code, stderr } = await this.#lab.exec(this.#host, argv);
    if (code === 0) return;
    const said = existsSync(output) ? readFileSync(output, "utf8") : "";
    throw new Error(`${daemon} didn't start: ${stderr}${said}`);
  }

  async #vtysh(argv: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#lab.exec(this.#host, [
      "vtysh",
      "-N",
      this.#name,
      ...argv,
    ]);
    if (code !== 0) throw new Error(`vtysh ${argv.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }
}

/** Runs the routing daemon BIRD on a host of the lab. */
export class Bird {
  readonly #lab: Lab;
  readonly #host: string;
  readonly #base: string;

  /** @param name distinguishes the files of several BIRD daemons on the same host. */
  constructor(lab: Lab, host: string, name = host) {
    this.#lab = lab;
    this.#host = host;
    this.#base = join(lab.logFolder, `bird-${name}`);
  }

  async start(configuration: string): Promise<void> {
    writeFileSync(`${this.#base}.conf`, configuration);
    const { code, stderr } = await this.#lab.exec(this.#host, [
      "/usr/sbin/bird",
      "-c",
      `${this.#base}.conf`,
      "-s",
      `${this.#base}.ctl`,
      "-P",
      `${this.#base}.pid`,
    ]);
    if (code !== 0) throw new Error(`bird didn't start: ${stderr}`);
  }

  /** Runs `show COMMAND` in BIRD's shell birdc, and returns the output. */
  show(command: string): Promise<string> {
    return this.run(`show ${command}`);
  }

  /** Runs a command of birdc, and returns its output. */
  async run(command: string): Promise<string> {
    return (
      await this.#lab.exec(this.#host, [
        "/usr/sbin/birdc",
        "-s",
        `${this.#base}.ctl`,
        ...command.split(" "),
      ])
    ).stdout;
  }

  /** Pauses the daemon for this time. The kernel keeps forwarding. */
  async pause(ms: number): Promise<void> {
    const pid = Number(readFileSync(`${this.#base}.pid`, "utf8"));
    process.kill(pid, "SIGSTOP");
    await pause(ms);
    process.kill(pid, "SIGCONT");
  }

  stop(): Promise<void> {
    return stopByPidFile(`${this.#base}.pid`);
  }
}

async function stopByPidFile(file: string): Promise<void> {
  if (!existsSync(file)) return;
  const pid = Number(readFileSync(file, "utf8"));
  // Check the executable rather than the pid: an exited process can stay a zombie for seconds, and
  // a zombie has no executable.
  const isRunning = (): boolean => existsSync(`/proc/${pid}/exe`);
  if (!isRunning()) return;
  process.kill(pid, "SIGTERM");
  await poll(() => !isRunning(), { timeoutMs: 60_000, what: `the router's process ${pid} to end` });
}
