/**
 * Connects to the address of a Service as a client would. It resolves the address with ARP or
 * NDP, and sends TCP SYNs to every host that replies. It never completes a handshake, so no
 * application accepts a connection. RFC 826, RFC 4861, and RFC 9293.
 *
 *     resolve (up to 3 times) --(no answer)--> NoHost
 *         |
 *     connect (many times) --(silence)--> Silence
 *         |
 *     Connected, Partial, Refused, NotForwarded, or OtherHost
 *
 * Each SYN has its own source port, so the leader picks a pod for each. No SYN is retransmitted,
 * because the second one could reach another pod, and hide the pod that fails.
 */
import { formatIpAddress, type IpAddress, parseIpAddress } from "../../../lib/net/ip-address.ts";
import type { ConnectionCounts } from "../../../lib/status/connection-counts.ts";
import {
  decodeNeighborReply,
  encodeNeighborRequest,
  type NeighborReply,
  type Subnet,
} from "../../layer2/neighbor-frames.ts";
import { createProbeToken, decodeLeaderToken } from "../../layer2/probe-token.ts";
import {
  earliest,
  type Instant,
  isDue,
  LONG_AGO,
  type Machine,
  type Random,
} from "../../state-machine/machine.ts";
import type { MacAddress } from "../../wire/mac-address.ts";
import {
  type TcpAttempt,
  decodeTcpAnswer,
  encodeTcpFrame,
  randomSourcePort,
  RST,
  SYN,
  type TcpAnswer,
} from "../../wire/tcp-frame.ts";

/** The IP address and port that one test connects to, and the path that the test expects. */
export interface TestedAddress {
  readonly target: IpAddress;
  readonly port: number;
  /**
   * The router that leads to the target. Undefined if the target is on-link, and "none" if the
   * target is in another subnet and this node has no router.
   */
  readonly router: IpAddress | "none" | undefined;
  /**
   * The leader's MAC address, which should answer for the target. Undefined if any host may answer.
   * A bond or a Wi-Fi bridge can rewrite MAC addresses, so a reply from another one is accepted if
   * it returns the token (a nonce) of the request, as only a Herald leader does.
   */
  readonly leader: string | undefined;
  /**
   * Returns the default gateways on the testing interface. Reading them is slow, so it's called
   * only if another host than the leader answers for the target.
   */
  readonly gateways: () => readonly IpAddress[];
  /** How many connections to try, at most `MAX_ATTEMPTS`. */
  readonly attempts: number;
}

/** The interface of this node that sends the test's frames. `own` is the source IP address. */
export interface TestingInterface {
  readonly own: IpAddress;
  readonly mac: MacAddress;
  readonly subnets: readonly Subnet[];
}

/**
 * The result of a test. `OtherNetwork` and `Silence` don't prove that the Service is broken.
 *
 * - `Partial`: some connections work, and others fail.
 * - `NoHost`: no host has the address.
 * - `OtherHost`: a host other than the leader has it.
 * - `NotForwarded`: the leader reports that it can't reach a pod.
 * - `NoRoute`: the leader answers on this network, but the address is in another subnet, and no
 *   router leads to it.
 * - `OtherNetwork`: this node isn't in the network of the address, and no router connects it.
 */
export type TestResult =
  | "Connected"
  | "Partial"
  | "Refused"
  | "NotForwarded"
  | "NoHost"
  | "NoRoute"
  | "OtherHost"
  | "OtherNetwork"
  | "Silence";

/** The result of one test, with its details. */
export interface TestOutcome {
  readonly result: TestResult;
  /** If the Service has several addresses: the one that has failed. */
  readonly address?: string;
  /** If the result is `OtherHost`: the MAC address of that host. */
  readonly mac?: string;
  /**
   * How many connections were tried, accepted, and refused. With `OtherHost`, these are the
   * connections to that host. Undefined if no host has answered ARP or NDP.
   */
  readonly connections?: ConnectionCounts;
  /** The testing node isn't in the address's subnet, so a firewall can be in the test's path. */
  readonly isFromOtherSubnet?: true;
  /** With `OtherHost`: only the default gateway has answered, and the connections were refused. */
  readonly isRefusedViaGateway?: true;
}

/** An input of a running test: an Ethernet frame has arrived, or time has passed. */
export type TestInput =
  | { readonly kind: "frame"; readonly bytes: Uint8Array }
  | { readonly kind: "timeout" };

/** When to send ARP or NDP requests, counted from the start. After a reply, no more are sent. */
const REQUESTS_AT_MS: readonly number[] = [0, 200, 500];
/** A test lasts at least this long, so that a second host with the address has time to reply. */
const LISTEN_MS = 400;
/** If no host has answered ARP or NDP after this time, the test ends. */
const NO_HOST_AFTER_MS = 1_000;
/** SYNs go out in small bursts, so that they don't overflow the backlog of a listener. */
const BURST = { size: 4, everyMs: 40 } as const;
/**
 * How long after the last SYN to wait for the missing answers. A real client would retransmit its
 * SYN after this time.
 */
const LOST_AFTER_MS = 1_000;
/**
 * The number of connections in a full test. If one of five pods fails, 97% of such tests lose more
 * connections than `TOLERATED_LOSSES`, and so notice it.
 */
export const MAX_ATTEMPTS = 32;
/**
 * How many connections of a full test may fail while the result is still `Connected`. Every network
 * loses packets: with 1% on each link, about 4% of the connections need a retry. A shorter test
 * tolerates no loss, so confirm its failure with a full test.
 */
const TOLERATED_LOSSES = 2;
/**
 * How long to wait if no SYN has an answer. A node without a rule for the Service looks for the
 * Service's address on the network for 3 seconds, and only then reports it as unreachable.
 */
const SILENCE_AFTER_MS = 3_300;
/** The most hosts that a test connects to, however many answer ARP or NDP for the address. */
const MAX_HOSTS = 4;
/**
 * An address that no host has (RFC 2544 reserves it for benchmarks). A test also sends ARP requests
 * for it. A router that answers them answers for every address (proxy ARP), so its reply for the
 * target proves nothing.
 */
const CONTROL_ADDRESS = "198.18.77.77";

/** One connection attempt: when its SYN was sent, and the answer if one has arrived. */
interface Connection {
  readonly sentAt: Instant;
  answer: TcpAnswer | undefined;
}

/** A host that has answered ARP or NDP, and the connections that were tried through it. */
interface Host {
  readonly mac: MacAddress;
  readonly connections: Connection[];
}

/** When to send the next SYN to the host. Undefined if there is none to send. */
function nextAttemptAt({ connections }: Host, attempts: number): Instant | undefined {
  if (connections.length >= attempts) return undefined;
  const oneBurstAgo = connections.at(-BURST.size);
  return oneBurstAgo === undefined ? LONG_AGO : oneBurstAgo.sentAt + BURST.everyMs;
}

/**
 * The time at which the test of a host is over: at once if it has answered all SYNs, and otherwise
 * after a timeout. Undefined while there are still SYNs to send.
 */
function doneAt({ connections }: Host, attempts: number): Instant | undefined {
  const last = connections[attempts - 1];
  if (last === undefined) return undefined;
  const answered = connections.filter(({ answer }) => answer !== undefined).length;
  if (answered === attempts) return last.sentAt;
  return last.sentAt + (answered === 0 ? SILENCE_AFTER_MS : LOST_AFTER_MS);
}

function answeredWith(host: Host | undefined, kind: TcpAnswer["kind"]): Connection[] {
  return host?.connections.filter(({ answer }) => answer?.kind === kind) ?? [];
}

/**
 * One test of one address and port. `handle` returns the frames to send, and sets `outcome` when
 * the test is over.
 */
export class ConnectionTest implements Machine<TestInput, Uint8Array> {
  outcome: TestOutcome | undefined;
  readonly #address: TestedAddress;
  readonly #via: TestingInterface;
  readonly #random: Random;
  readonly #hosts = new Map<MacAddress, Host>();
  /** Routers that answer for every address (proxy ARP). */
  readonly #proxies = new Set<MacAddress>();
  /** The default gateways that the test has asked for, each with its MAC address if known. */
  #gateways: Map<string, MacAddress | undefined> | undefined;
  readonly #token: Uint8Array;
  /**
   * The leader behind each MAC address that replied, named by the identity in its token. One leader
   * can reply with several MAC addresses, so only different identities prove a split brain.
   */
  readonly #leaders = new Map<MacAddress, string>();
  /** Whether the leader has answered ARP or NDP for the target on this network. */
  #isLeaderHere = false;
  readonly #attempts = new Map<number, TcpAttempt>();
  /** The connection attempts and their hosts, by source port. */
  readonly #sent = new Map<number, { readonly host: Host; readonly connection: Connection }>();
  #began: Instant | undefined;
  #requests = 0;
  #port: number;

  constructor(address: TestedAddress, via: TestingInterface, random: Random) {
    this.#address = address;
    this.#via = via;
    this.#random = random;
    this.#port = randomSourcePort(random);
    this.#token = createProbeToken(random);
  }

  handle(input: TestInput, now: Instant): Uint8Array[] {
    this.#began ??= now;
    const frames = input.kind === "frame" ? this.#read(input.bytes) : [];
    if (isDue(this.#nextRequestAt(this.#began), now)) frames.push(...this.#resolve());
    for (const host of this.#hosts.values()) {
      while (isDue(nextAttemptAt(host, this.#address.attempts), now)) {
        frames.push(this.#connect(host, now));
      }
    }
    if (isDue(this.#endsAt(this.#began), now)) this.outcome ??= this.#conclude();
    return frames;
  }

  /** Whether any SYN has been answered. */
  get hasAnswer(): boolean {
    return this.#sent.values().some(({ connection }) => connection.answer !== undefined);
  }

  nextTimeout(): Instant | undefined {
    if (this.outcome !== undefined) return undefined;
    if (this.#began === undefined) return LONG_AGO;
    const attempts = [...this.#hosts.values()].map((host) =>
      nextAttemptAt(host, this.#address.attempts),
    );
    return earliest(this.#endsAt(this.#began), this.#nextRequestAt(this.#began), ...attempts);
  }

  /** When to send the next ARP or NDP request. Undefined after a reply, or the last request. */
  #nextRequestAt(began: Instant): Instant | undefined {
    const afterMs = REQUESTS_AT_MS[this.#requests];
    return this.#hosts.size > 0 || afterMs === undefined ? undefined : began + afterMs;
  }

  /** When the whole test is over. Undefined while there are still SYNs to send. */
  #endsAt(began: Instant): Instant | undefined {
    const hosts = [...this.#hosts.values()];
    if (hosts.length === 0) return began + NO_HOST_AFTER_MS;
    const ends = hosts.map((host) => doneAt(host, this.#address.attempts));
    if (!ends.every((end) => end !== undefined)) return undefined;
    return Math.max(began + LISTEN_MS, ...ends);
  }

  /** Encodes the ARP or NDP requests for the target, the router, and `CONTROL_ADDRESS`. */
  #resolve(): Uint8Array[] {
    this.#requests += 1;
    const { target, router } = this.#address;
    const wanted = [target];
    if (typeof router === "object") wanted.push(router);
    if (target.family === "IPv4") wanted.push(parseIpAddress(CONTROL_ADDRESS));
    return this.#requestsFor(wanted);
  }

  /** Encodes the requests for the default gateways, once a host may be one of them. */
  #resolveGateways(): Uint8Array[] {
    const { target, router, gateways } = this.#address;
    if (router !== undefined || this.#gateways !== undefined) return [];
    if (this.#hosts.keys().every((mac) => this.#isLeader(mac))) return [];
    // A gateway that has the target as its own address is in conflict with the Service.
    const wanted = gateways()
      .filter(({ value }) => value !== target.value)
      .slice(0, MAX_HOSTS);
    this.#gateways = new Map(wanted.map((address) => [formatIpAddress(address), undefined]));
    return this.#requestsFor(wanted);
  }

  #requestsFor(wanted: readonly IpAddress[]): Uint8Array[] {
    const { mac, subnets } = this.#via;
    const token = this.#token;
    return wanted.flatMap(
      (address) =>
        encodeNeighborRequest({ target: address, mac, subnets, to: undefined, token }) ?? [],
    );
  }

  #connect(host: Host, now: Instant): Uint8Array {
    const connection = { sentAt: now, answer: undefined };
    host.connections.push(connection);
    this.#port += 1;
    const { target, port } = this.#address;
    const attempt = {
      source: this.#via.own,
      target,
      port,
      sourcePort: this.#port,
      sequence: Math.floor(this.#random.next() * 2 ** 32),
    };
    this.#attempts.set(this.#port, attempt);
    this.#sent.set(this.#port, { host, connection });
    return encodeTcpFrame(attempt, SYN, { from: this.#via.mac, to: host.mac });
  }

  #read(bytes: Uint8Array): Uint8Array[] {
    const answer = decodeTcpAnswer(bytes, this.#attempts);
    const sent = answer === undefined ? undefined : this.#sent.get(answer.sourcePort);
    const attempt = answer === undefined ? undefined : this.#attempts.get(answer.sourcePort);
    if (answer === undefined || sent === undefined || attempt === undefined) {
      this.#readNeighborReply(bytes);
      return this.#resolveGateways();
    }
    const { host, connection } = sent;
    if (connection.answer !== undefined) return [];
    connection.answer = answer;
    if (answer.kind !== "connected") return [];
    // End the half-open connection. The kernel sends a reset too, but a firewall can drop that one.
    const reset = { ...attempt, sequence: (attempt.sequence + 1) >>> 0 };
    return [encodeTcpFrame(reset, RST, { from: this.#via.mac, to: host.mac })];
  }

  /** Reads the frame if it is an ARP reply or a neighbor advertisement. */
  #readNeighborReply(bytes: Uint8Array): void {
    const { target, router } = this.#address;
    const found = decodeNeighborReply(bytes, target.family === "IPv6");
    if (found === undefined || found.ethernetDestination !== this.#via.mac) return;
    const address = formatIpAddress(found.target);
    if (address === CONTROL_ADDRESS) this.#proxies.add(found.mac);
    if (this.#gateways?.has(address) === true) this.#gateways.set(address, found.mac);
    if (address === formatIpAddress(target)) this.#noteLeader(found);
    if (router === "none" || address !== formatIpAddress(router ?? target)) return;
    if (this.#hosts.has(found.mac) || this.#hosts.size >= MAX_HOSTS) return;
    this.#hosts.set(found.mac, { mac: found.mac, connections: [] });
  }

  #noteLeader({ mac, token }: NeighborReply): void {
    const identity = decodeLeaderToken(token, this.#token);
    if (identity !== undefined && this.#leaders.size < MAX_HOSTS) {
      this.#leaders.set(mac, identity.mac);
    }
    if (identity !== undefined || mac === this.#address.leader) this.#isLeaderHere = true;
  }

  /**
   * Whether the MAC address is the leader's. A leader's token is enough, unless two different
   * leaders have replied. Then only the expected MAC address counts.
   */
  #isLeader(mac: MacAddress): boolean {
    const hasOneLeader = new Set(this.#leaders.values()).size === 1;
    return mac === this.#address.leader || (hasOneLeader && this.#leaders.has(mac));
  }

  /**
   * The outcome in a private VLAN, where hosts reach each other only through their gateway, which
   * answers ARP for them (RFC 3069). Undefined if another host has answered, or if the connections
   * don't show that the gateway forwards them.
   */
  #outcomeViaGateway(): TestOutcome | undefined {
    const gateways = new Set(this.#gateways?.values());
    const hosts = [...this.#hosts.values()];
    if (hosts[0] === undefined || !hosts.every(({ mac }) => gateways.has(mac))) return undefined;
    const outcome = this.#outcomeOf(hosts[0]);
    if (outcome.connections?.connected !== 0) return outcome;
    if (outcome.result !== "Refused" || this.#address.leader === undefined) return undefined;
    return { ...outcome, result: "OtherHost", mac: hosts[0].mac, isRefusedViaGateway: true };
  }

  #conclude(): TestOutcome {
    const viaGateway = this.#outcomeViaGateway();
    if (viaGateway !== undefined) return viaGateway;
    const { leader, router } = this.#address;
    const isDirect = router === undefined;
    const hosts = [...this.#hosts.values()].filter(
      ({ mac }) => !isDirect || this.#isLeader(mac) || !this.#proxies.has(mac),
    );
    const otherHost = isDirect
      ? hosts.find(({ mac }) => leader !== undefined && !this.#isLeader(mac))
      : undefined;
    if (otherHost === undefined) return this.#outcomeOf(hosts[0]);

    const ofLeader = this.#outcomeOf(hosts.find(({ mac }) => this.#isLeader(mac)));
    // If the leader fails too, the other host isn't the cause, and may only forward to the leader.
    if (ofLeader.connections?.connected === 0) return ofLeader;
    return { ...this.#outcomeOf(otherHost), result: "OtherHost", mac: otherHost.mac };
  }

  /** The outcome of the connections through one host. `host` is undefined if none has answered. */
  #outcomeOf(host: Host | undefined): TestOutcome {
    const isDirect = this.#address.router === undefined;
    if (isDirect && host === undefined) return { result: "NoHost" };
    if (host === undefined) return { result: this.#failureOf(host) };
    const connected = answeredWith(host, "connected");
    const connections = {
      attempts: host.connections.length,
      connected: connected.length,
      refused: answeredWith(host, "refused").length,
    };
    if (connected.length === 0) return { result: this.#failureOf(host), connections };
    const tolerated = connections.attempts < MAX_ATTEMPTS ? 0 : TOLERATED_LOSSES;
    const isTolerable = connections.attempts - connections.connected <= tolerated;
    return { result: isTolerable ? "Connected" : "Partial", connections };
  }

  /** Why no connection worked. `host` is undefined if no router has answered. */
  #failureOf(host: Host | undefined): TestResult {
    const { router, target } = this.#address;
    const isDirect = router === undefined;
    const answers = host?.connections.flatMap(({ answer }) => answer ?? []) ?? [];
    if (answers.some(({ kind }) => kind === "refused")) return "Refused";
    if (!isDirect && !this.#isLeaderHere) return "OtherNetwork";
    // An ICMP error shows that the address is unreachable only if it doesn't come from the
    // Service's address, which is the sender when a NetworkPolicy rejects the connection.
    const isUnreachable =
      router === "none" ||
      answers.some((answer) => "from" in answer && answer.from !== formatIpAddress(target));
    // A router that drops the test says nothing about the clients on the address's own network.
    if (!isUnreachable) return isDirect ? "Silence" : "OtherNetwork";
    return isDirect ? "NotForwarded" : "NoRoute";
  }
}
