/** Connection testers on a fake cluster and network, for unit tests. */
import { expect } from "vitest";
import { FakeKubeClient } from "../../../lib/kube/fake/client-fake.ts";
import { Informer } from "../../../lib/kube/informer.ts";
import {
  type CustomResource,
  type EndpointSlice,
  type Service,
  serviceL2Statuses,
} from "../../../lib/kube/objects.ts";
import { stripServiceForSpeaker } from "../../../lib/kube/strip.ts";
import { AddressTable } from "../../../lib/placement/address-table.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { infoOf, linkOf } from "../../election/context-fake.ts";
import type { PeerState } from "../../election/election-protocol.ts";
import { answerArp } from "../../layer2/responder.ts";
import { FakePacketNetwork } from "../../linux/sockets/packet-socket-fake.ts";
import type { PacketSocket } from "../../linux/sockets/packet-socket.ts";
import { type MacAddress, parseMacAddress } from "../../wire/mac-address.ts";
import { isArpFrame, SYN } from "../../wire/tcp-frame.ts";
import { ConnectionTester } from "./connection-tester.ts";

/** Herald's namespace. */
export const namespace = "metallb-system";
/** The nodes that have a tester. */
export const NODES = ["node1", "node2", "node3", "node4"];
const slice: EndpointSlice = {
  metadata: {
    namespace: "default",
    name: "web-1",
    labels: { "kubernetes.io/service-name": "web" },
  },
  addressType: "IPv4",
};

/** Whether a port accepts, refuses, or drops a SYN. */
export type PortState = "open" | "closed" | "filtered";

/** The TCP flags of the answer to a SYN: SYN and ACK, or RST and ACK. */
const ANSWERS = { open: 0x12, closed: 0x14 } as const;
/** Offsets in an Ethernet frame with an IPv4 header without options. */
const AT = { source: 26, target: 30, tcp: 34 } as const;

/** A socket on whose network node1 answers for all of 10.0.0.0/24. */
export function leaderWith(onSyn: (port: number, address: number) => PortState): PacketSocket {
  const mac = parseMacAddress("02:00:00:00:00:01");
  const waiting: Uint8Array[] = [];
  return {
    ...new FakePacketNetwork().open(),
    send(frame) {
      if (isArpFrame(frame)) {
        const macFor = (address: string): MacAddress | undefined =>
          address.startsWith("10.0.0.") ? mac : undefined;
        const reply = answerArp(frame, { mac, macFor, tokenFor: () => undefined });
        if (reply.kind === "frame") waiting.push(reply.bytes);
        return;
      }
      const sent = Buffer.from(frame);
      if (sent[AT.tcp + 13] !== SYN) return;
      const state = onSyn(sent.readUInt16BE(AT.tcp + 2), sent.readUInt32BE(AT.target));
      if (state === "filtered") return;
      const answer = Buffer.from(frame);
      sent.copy(answer, AT.source, AT.target, AT.tcp);
      sent.copy(answer, AT.target, AT.source, AT.target);
      sent.copy(answer, AT.tcp, AT.tcp + 2, AT.tcp + 4);
      sent.copy(answer, AT.tcp + 2, AT.tcp, AT.tcp + 2);
      answer.writeUInt32BE((sent.readUInt32BE(AT.tcp + 4) + 1) >>> 0, AT.tcp + 8);
      answer[AT.tcp + 13] = ANSWERS[state];
      waiting.push(answer);
    },
    receive(buffer) {
      const frame = waiting.shift();
      if (frame !== undefined) buffer.set(frame);
      return frame?.length;
    },
  };
}

/** Tells a node's tester about its interface, and that all other speakers are alive. */
function joinCluster(tester: ConnectionTester, node: string): void {
  tester.onThreadMessage({
    kind: "started",
    interfaces: [
      {
        name: "eth0",
        index: 2,
        mac: "02:00:00:00:00:02",
        usable: true,
        addresses: [{ address: "10.0.0.2", prefixLength: 24 }],
      },
    ],
  });
  for (const other of NODES) {
    if (other !== node) {
      tester.onThreadMessage({
        kind: "member",
        node: other,
        state: "alive",
        before: undefined,
      });
    }
  }
}

/**
 * The connection testers of four nodes. node1 leads the Service default/web, but nothing answers on
 * the network until a test sets `ports`.
 */
export class TesterFixture {
  readonly client = new FakeKubeClient();
  readonly clock = new FakeClock();
  /** The nodes that began a test, in order. */
  readonly tests: string[] = [];
  readonly testers: ConnectionTester[];
  /** The nodes that know that they are the leader. */
  leaders = ["node1"];
  /** If set, the leader answers, and the Service has these ports. */
  ports: Map<number, PortState> | undefined;
  pods = 2;
  podNodes: string[] = [];
  unreadyPodNodes: string[] = [];
  isTurnedOff = false;
  hasKubeProxy: boolean | undefined = true;
  /** When each SYN was sent, and to which IPv4 address. */
  readonly syns: { at: number; address: number }[] = [];
  /** What the next SYNs find, instead of the state in `ports`. */
  nextAnswers: PortState[] = [];

  constructor(addresses = ["10.0.0.80"]) {
    const { client, clock } = this;
    const table = new AddressTable();
    table.apply([
      [
        "default/web",
        {
          kind: "announce",
          addresses,
          candidates: NODES.map((node) => ({ node, score: 0 })),
          sample: { protocol: "TCP", port: 80, clients: [] },
        },
      ],
    ]);
    const onSyn = (port: number, address: number): PortState => {
      this.syns.push({ at: clock.now(), address });
      return this.nextAnswers.shift() ?? this.ports?.get(port) ?? "filtered";
    };
    this.testers = NODES.map((node, index) => {
      const common = {
        client,
        clock,
        random: seededRandom(index + 1),
        log: silentLogger,
        namespace,
      };
      const statuses: Informer<CustomResource> = new Informer({
        ...common,
        type: serviceL2Statuses,
        onChange: (change) => tester.statusChanged(change),
      });
      const tester = new ConnectionTester({
        ...common,
        node,
        table,
        leads: () => this.leaders.includes(node),
        podCountOf: () => this.pods,
        podNodesOf: () => ({
          usable: this.podNodes,
          all: [...this.podNodes, ...this.unreadyPodNodes],
        }),
        isTurnedOff: () => this.isTurnedOff,
        forwarding: { hasKubeProxy: () => this.hasKubeProxy },
        tcpPortsOf: () => [...(this.ports?.keys() ?? [80])],
        defaultGateways: () => [],
        openConnectionTestSockets: () => {
          this.tests.push(node);
          if (this.ports !== undefined) return [leaderWith(onSyn), leaderWith(onSyn)];
          return [new FakePacketNetwork().open(), new FakePacketNetwork().open()];
        },
      });
      joinCluster(tester, node);
      statuses.start();
      return tester;
    });
    this.announce();
  }

  /** Creates the leader's status, without a result. */
  announce(node = "node1"): void {
    this.leaders = [node];
    const [serviceNamespace, serviceName] = ["default", "web"];
    const labels = {
      "metallb.io/service-name": serviceName,
      "metallb.io/service-namespace": serviceNamespace,
    };
    this.client.put(serviceL2Statuses, {
      metadata: { namespace, name: "l2-1", labels },
      status: { node, serviceName, serviceNamespace, mac: "02:00:00:00:00:01" },
    });
  }

  /** Deletes the leader's status, as the leader does if no pod is ready for a second. */
  async withdraw(): Promise<void> {
    await this.client.delete(serviceL2Statuses, { namespace, name: "l2-1" });
  }

  patchStatus(fields: object): void {
    const object = this.client.peekAll(serviceL2Statuses)[0] ?? expect.unreachable();
    this.client.put(serviceL2Statuses, {
      ...object,
      status: { ...Object(object.status), ...fields },
    });
  }

  /** Tells the other testers about a new state of node1's speaker. */
  setLeaderState(state: PeerState, before: PeerState): void {
    this.setState("node1", state, before);
  }

  /** Tells the other testers about a new state of a node's speaker. */
  setState(node: string, state: PeerState, before: PeerState): void {
    for (const tester of this.testers.toSpliced(NODES.indexOf(node), 1)) {
      tester.onThreadMessage({ kind: "member", node, state, before });
    }
  }

  /** Simulates a partition: node4 and the other nodes see each other in this state from now on. */
  isolateNode4(state: "down" | "away"): void {
    for (const [index, tester] of this.testers.entries()) {
      for (const node of NODES[index] === "node4" ? NODES.slice(0, 3) : ["node4"]) {
        tester.onThreadMessage({ kind: "member", node, state, before: "alive" });
      }
    }
  }

  /** Gives these nodes an address in the VIP's subnet, and all others one in another subnet. */
  putInSubnet(...inside: string[]): void {
    for (const [index, node] of NODES.entries()) {
      const interfaces = [linkOf("b", inside.includes(node) ? "10.0.0.2" : "192.0.2.2")];
      this.testers[index]?.onThreadMessage({ kind: "interfaces", interfaces });
      for (const other of this.testers.toSpliced(index, 1)) {
        other.onThreadMessage({ kind: "memberInfo", node, info: infoOf("b", interfaces) });
      }
    }
  }

  /** Replaces the Service's pods with this many ready ones. */
  setPods(pods: number): void {
    this.pods = pods;
    this.#addEndpoint({ ready: true });
  }

  addUnreadyPod(): void {
    this.#addEndpoint({ ready: false });
  }

  #addEndpoint(conditions: { ready: boolean }): void {
    const object = { ...slice, endpoints: [{ addresses: [], conditions }] };
    for (const tester of this.testers) {
      tester.endpointsChanged({ kind: "updated", object, previous: slice });
    }
  }

  changeTargetPort(): void {
    const serviceWith = (targetPort: number): Service =>
      stripServiceForSpeaker({
        metadata: { namespace: "default", name: "web" },
        spec: { type: "LoadBalancer", ports: [{ port: 22, targetPort }] },
      });
    for (const tester of this.testers) {
      tester.serviceChanged({ kind: "updated", object: serviceWith(22), previous: serviceWith(2) });
    }
  }

  /** Tells the testers that the IPs in the Service's status have changed. */
  changeIps(before: string[], after: string[]): void {
    const serviceWith = (ips: string[]): Service =>
      stripServiceForSpeaker({
        metadata: { namespace: "default", name: "web" },
        spec: { type: "LoadBalancer" },
        status: { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } },
      });
    const [previous, object] = [serviceWith(before), serviceWith(after)];
    for (const tester of this.testers) tester.serviceChanged({ kind: "updated", object, previous });
  }

  annotate(isOn: boolean): void {
    const serviceWith = (value: boolean): Service => {
      const annotations = { "metallb.io/connection-test": String(value) };
      return { metadata: { namespace: "default", name: "web", annotations }, spec: {} };
    };
    this.isTurnedOff = !isOn;
    for (const tester of this.testers) {
      tester.serviceChanged({
        kind: "updated",
        object: serviceWith(isOn),
        previous: serviceWith(!isOn),
      });
    }
  }

  get result(): unknown {
    return Object(this.client.peekAll(serviceL2Statuses)[0]?.status).test?.result;
  }

  /** The most SYNs that one address has received in any period of this length. */
  mostSynsWithin(ms: number): number {
    const counts = this.syns.map(
      (first, index) =>
        this.syns
          .slice(index)
          .filter(({ at, address }) => address === first.address && at <= first.at + ms).length,
    );
    return Math.max(...counts);
  }

  get patches(): number {
    return this.client.calls.filter(({ verb }) => verb === "patch").length;
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 100) await this.clock.advance(100);
  }
}

/** A fixture whose Service has one pod, with port 22 in this state. */
export function withOnePod(state: PortState, addresses?: string[]): TesterFixture {
  const fixture = new TesterFixture(addresses);
  fixture.pods = 1;
  fixture.ports = new Map([[22, state]]);
  return fixture;
}
