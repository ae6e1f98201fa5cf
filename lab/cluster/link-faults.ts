import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { CONTROL_HOST, hostsOf, namespaceOf } from "./hosts.ts";

const run = promisify(execFile);

/** Port of the API server. */
const API_PORT = 6443;

/**
 * Drops the packets between a node and the API server at the lab's switch, so that their
 * connections stay open but receive nothing.
 */
export async function dropApi(lab: string, node: string): Promise<void> {
  const control = hostsOf(0).find(({ name }) => name === CONTROL_HOST);
  const families = [
    ["ip", control?.ipv4],
    ["ip6", control?.ipv6],
  ] as const;
  await nft(lab, [
    ...API_TABLE,
    "flush chain bridge labapi forward",
    ...families.flatMap(([family, address]) => [
      `add rule bridge labapi forward iifname @silent ` +
        `${family} daddr ${address} tcp dport ${API_PORT} counter drop`,
      `add rule bridge labapi forward oifname @silent ` +
        `${family} saddr ${address} tcp sport ${API_PORT} counter drop`,
    ]),
    `add element bridge labapi silent { "${node}" }`,
  ]);
}

/**
 * Drops this share of the frames on the links of these hosts, in both directions. Replaces the
 * previous packet loss. A share of 0 ends it.
 */
export async function setLoss(
  lab: string,
  percent: number,
  hosts: readonly string[],
): Promise<void> {
  if (!(percent >= 0 && percent <= 100)) throw new Error(`${percent} % cannot be lost`);
  const share = Math.round(percent * 100);
  await nft(lab, [
    "add table bridge labloss",
    "delete table bridge labloss",
    ...(share === 0 || hosts.length === 0
      ? []
      : [
          ...LOSS_TABLE,
          "add chain bridge labloss out { type filter hook prerouting priority 0; }",
          "add chain bridge labloss in { type filter hook postrouting priority 0; }",
          "add rule bridge labloss out iifname @lossy " +
            `numgen random mod 10000 <= ${share - 1} counter drop`,
          "add rule bridge labloss in oifname @lossy " +
            `numgen random mod 10000 <= ${share - 1} counter drop`,
          `add element bridge labloss lossy { ${hosts.map((host) => `"${host}"`).join(", ")} }`,
        ]),
  ]);
}

/**
 * Makes the switch drop all frames for this time, while its ports keep their carrier. A timeout in
 * the kernel ends the fault, so it has the exact length on a busy machine too.
 */
export async function silenceSwitch(
  lab: string,
  hosts: readonly string[],
  ms: number,
): Promise<void> {
  await nft(lab, [
    "add table bridge labsilence",
    "delete table bridge labsilence",
    "add table bridge labsilence",
    "add set bridge labsilence silent { type ifname; flags timeout; }",
    "add chain bridge labsilence in { type filter hook prerouting priority 0; }",
    "add rule bridge labsilence in iifname @silent counter drop",
    "add element bridge labsilence silent { " +
      `${hosts.map((host) => `"${host}" timeout ${ms}ms`).join(", ")} }`,
  ]);
}

/**
 * Drops the forwarded frames that match one of these nft expressions, such as `udp dport 7947`.
 * Replaces the expressions of the previous call.
 */
export async function dropMatching(lab: string, matches: readonly string[]): Promise<void> {
  await nft(lab, [
    "add table bridge labmatch",
    "delete table bridge labmatch",
    "add table bridge labmatch",
    "add chain bridge labmatch forward { type filter hook forward priority 2; }",
    ...matches.map((match) => `add rule bridge labmatch forward ${match} counter drop`),
  ]);
}

/** Ends the faults of `dropApi` and `setLoss` for one node. */
export async function clearLinkFaults(lab: string, node: string): Promise<void> {
  // Deleting a missing element fails the whole batch, but adding an existing one doesn't.
  const forget = (set: string): string[] => [
    `add element ${set} { "${node}" }`,
    `delete element ${set} { "${node}" }`,
  ];
  await nft(lab, [
    ...API_TABLE,
    ...forget("bridge labapi silent"),
    ...LOSS_TABLE,
    ...forget("bridge labloss lossy"),
  ]);
}

const API_TABLE = [
  "add table bridge labapi",
  "add set bridge labapi silent { type ifname; }",
  "add chain bridge labapi forward { type filter hook forward priority 1; }",
];
const LOSS_TABLE = ["add table bridge labloss", "add set bridge labloss lossy { type ifname; }"];

async function nft(lab: string, lines: readonly string[]): Promise<void> {
  const child = run("nsenter", [
    `--net=/run/netns/${namespaceOf(lab, "switch")}`,
    "nft",
    "-f",
    "-",
  ]);
  child.child.stdin?.end(`${lines.join("\n")}\n`);
  await child;
}
