/**
 * Observes ARP and NDP from hosts outside the cluster: which nodes answer for a VIP, which announce
 * it, and what the client has cached.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { BACKEND_HOST, hostsOf } from "../../../../lab/cluster/hosts.ts";
import { labFolder } from "../../../../lab/cluster/state.ts";
import { CLIENT, type Lab } from "../../../../lab/lab.ts";
import { startCapture } from "../../../../lab/observers/capture.ts";
import { NODE } from "../../../../lab/programs.ts";

/** A gratuitous ARP or an unsolicited neighbor advertisement. */
export interface CapturedAnnouncement {
  readonly vip: string;
  readonly sender: string;
}

const GRATUITOUS_ARP = "arp and arp[14:4] = arp[24:4]";
const NEIGHBOR_ADVERTISEMENT = "icmp6 and ip6[40] = 136";

/**
 * Sends an ARP request or a neighbor solicitation for each VIP, and returns the hosts whose MAC
 * addresses are in the replies, by VIP. The host `backend` sends the requests, so that the client's
 * neighbor cache doesn't change.
 */
export async function resolve(lab: Lab, vips: readonly string[]): Promise<Map<string, string[]>> {
  const link = await outputOf(lab, BACKEND_HOST, ["ip", "-oneline", "link", "show", "eth0"]);
  const interfaceIndex = String(Number.parseInt(link));
  const program = join(import.meta.dirname, "resolve-program.ts");
  const output = await outputOf(lab, BACKEND_HOST, [NODE, program, interfaceIndex, ...vips]);
  const replies = Object.entries(JSON.parse(output) as Record<string, string[]>);
  return new Map(replies.map(([vip, macs]) => [vip, macs.map((mac) => hostWith(lab, mac))]));
}

/**
 * Returns the node that answers ARP or NDP for each VIP.
 *
 * @throws AssertionError unless exactly one node answers for each VIP
 */
export async function leadersOf(lab: Lab, vips: readonly string[]): Promise<Map<string, string>> {
  const leaders = new Map<string, string>();
  for (const [vip, hosts] of await resolve(lab, vips)) {
    const [leader = "nobody"] = hosts;
    assert.ok(hosts.length <= 1, `${hosts.join(" and ")} answer for ${vip}`);
    assert.ok(lab.nodes.includes(leader), `${leader} answers for ${vip}`);
    leaders.set(vip, leader);
  }
  return leaders;
}

/** The host that the client's neighbor cache has for each of these VIPs, if any. */
export async function cachedHosts(lab: Lab, vips: readonly string[]): Promise<Map<string, string>> {
  const output = await outputOf(lab, CLIENT, ["ip", "-json", "neigh"]);
  const hosts = new Map<string, string>();
  for (const { dst, lladdr } of JSON.parse(output) as { dst: string; lladdr?: string }[]) {
    if (vips.includes(dst) && lladdr !== undefined) hosts.set(dst, hostWith(lab, lladdr));
  }
  return hosts;
}

/**
 * Starts to capture the gratuitous ARPs and unsolicited neighbor advertisements that reach the
 * client. Returns a function that stops the capture and returns them.
 */
export async function recordAnnouncements(
  lab: Lab,
): Promise<() => Promise<CapturedAnnouncement[]>> {
  const capture = await startCapture({
    namespace: lab.namespace(CLIENT),
    host: CLIENT,
    filter: `ether multicast and ((${GRATUITOUS_ARP}) or (${NEIGHBOR_ADVERTISEMENT}))`,
    folder: labFolder(lab.name).captures,
    snapLength: 128,
  });
  return async () => (await capture.stop()).map((line) => parseAnnouncement(lab, line));
}

/**
 * Runs a command on a host, and returns its output.
 *
 * @throws AssertionError when it fails.
 */
export async function outputOf(
  lab: Lab,
  host: string,
  argv: readonly string[],
  input = "",
): Promise<string> {
  const { code, stdout, stderr } = await lab.exec(host, argv, { input });
  assert.equal(code, 0, `${argv.join(" ")} failed on ${host}: ${stderr}`);
  return stdout;
}

function parseAnnouncement(lab: Lab, line: string): CapturedAnnouncement {
  const [, mac, vip] = /^\S+ (\S+) > .*(?:tell|Reply|tgt is) ([\da-f.:]+)/.exec(line) ?? [];
  assert.ok(mac !== undefined && vip !== undefined, `not an announcement: ${line}`);
  return { vip, sender: hostWith(lab, mac) };
}

/** The name of the host with this MAC address, or else the address itself. */
function hostWith(lab: Lab, mac: string): string {
  return hostsOf(lab.nodes.length).find((host) => host.mac === mac)?.name ?? mac;
}
