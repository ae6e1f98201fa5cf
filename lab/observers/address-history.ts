import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { nsenterArgv } from "../cluster/processes.ts";
import { labFolder } from "../cluster/state.ts";
import type { Lab } from "../lab.ts";
import { programPath } from "../programs.ts";

/**
 * Watches the addresses of the Services in the default namespace, so that a test can check that an
 * address never changed, not even for a moment. If the watch ends, it starts a new one.
 */
export class AddressHistory {
  readonly #argv: readonly string[];
  #child: ChildProcess | undefined;
  #stopped = false;
  /** The addresses that each Service has shown, the oldest first. Undefined means none. */
  readonly #seen = new Map<string, (string | undefined)[]>();
  readonly #doubled: string[] = [];

  /** Starts the watch. It begins with the current state. */
  constructor(lab: Lab) {
    const jsonpath =
      'jsonpath={.type} {.object.metadata.name} {.object.status.loadBalancer.ingress[0].ip}{"\\n"}';
    const kubectl = [
      programPath("kubectl"),
      `--kubeconfig=${labFolder(lab.name).kubeconfig}`,
      "get",
      "services",
      "-n",
      "default",
      "--watch",
      "--output-watch-events",
      "-o",
      jsonpath,
    ];
    this.#argv = nsenterArgv(lab.namespace("control"), kubectl);
    this.#watch();
  }

  #watch(): void {
    const child = spawn("nsenter", this.#argv, { stdio: ["ignore", "pipe", "inherit"] });
    createInterface({ input: child.stdout }).on("line", (line) => this.#recordLine(line));
    child.once("close", () => {
      // Starting kubectl takes so long that this doesn't overload an API server that is down.
      if (!this.#stopped) this.#watch();
    });
    this.#child = child;
  }

  /** Number of Services seen so far. */
  get size(): number {
    return this.#seen.size;
  }

  /** Whether this Service was seen, and not deleted since. */
  has(name: string): boolean {
    return this.#seen.has(name);
  }

  /** The address that the Service showed last. */
  latest(name: string): string | undefined {
    return this.#seen.get(name)?.at(-1);
  }

  /**
   * Describes what went wrong, with one line per Service that lost or changed its address, and one
   * per address that two Services had at the same time.
   */
  moves(): string[] {
    const moved = [...this.#seen].flatMap(([name, addresses]) => {
      const given = addresses.findIndex((address) => address !== undefined);
      return given >= 0 && given < addresses.length - 1
        ? [`${name}: ${addresses.map((address) => address ?? "none").join(" -> ")}`]
        : [];
    });
    return [...moved, ...this.#doubled];
  }

  /** Ends the watch. */
  stop(): void {
    this.#stopped = true;
    this.#child?.kill("SIGKILL");
  }

  #recordLine(line: string): void {
    const [type, name = "", text = ""] = line.split(" ");
    if (type === "DELETED") {
      this.#seen.delete(name);
      return;
    }
    const address = text === "" ? undefined : text;
    const before = this.#seen.get(name);
    if (before === undefined) this.#seen.set(name, [address]);
    else if (before.at(-1) !== address) before.push(address);
    if (address === undefined) return;
    const others = [...this.#seen].filter(
      ([other, addresses]) => other !== name && addresses.at(-1) === address,
    );
    for (const [other] of others) this.#doubled.push(`${name} and ${other} show ${address}`);
  }
}
