/** Three typical runs. The diagrams in docs/contributing/leadership.md have their times. */

import { NEW_VIP_MS } from "../../speaker/election/timing.ts";
import { type NodeId, nodeIdOf, type SimEvent } from "./events.ts";
import * as faults from "./faults.ts";
import { Fixture } from "./scenarios/fixture.ts";

/** For each diagram, what happens to the leader of the only VIP. */
const TIMELINES: Record<string, (fixture: Fixture, leader: NodeId) => void> = {
  "A power loss"(fixture, leader) {
    faults.powerOffForGood(fixture.cluster, leader);
    fixture.run(3_000);
  },
  "An upgrade"(fixture, leader) {
    faults.restart(fixture.cluster, leader, 5_000, "update");
    fixture.run(2_000);
    for (const address of fixture.addresses()) fixture.cluster.resolve(address);
    fixture.run(4_500);
  },
  "A partition that heals"(fixture, leader) {
    const { cluster } = fixture;
    const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
    const heal = faults.partition(cluster, [leader, cluster.client], [...others, cluster.gateway]);
    fixture.run(10_000);
    heal();
    fixture.run(500);
  },
};

/** With the seed 1, these hosts have the roles that the diagrams give to A, B, and C. */
const NAMES = ["C", "A", "B", "the router", "a client"];
const FRAMES: Readonly<Record<string, string>> = {
  announce: "sends gratuitous ARP",
  probe: "sends an ARP request",
  reply: "sends an ARP reply",
};

/** Prints what the speakers report in each run, and the ARP frames about the VIP. */
export function printTimelines(printLine: (text: string) => void): void {
  for (const [title, play] of Object.entries(TIMELINES)) {
    const fixture = new Fixture({ seed: 1, nodes: 3, groups: 1 });
    const { cluster } = fixture;
    fixture.run(NEW_VIP_MS + 10_000);
    const [leader, begin] = [fixture.anyLeader(), cluster.now];
    const print = (host: NodeId, what: string | undefined): void => {
      const seconds = ((cluster.now - begin) / 1000).toFixed(2).padStart(6);
      if (what !== undefined) printLine(`${seconds} s  ${NAMES[host]} ${what}`);
    };
    printLine(`\n${title}. The leader is ${NAMES[leader]}.`);
    cluster.onEvent = (event) => {
      if ("node" in event) print(event.node, describe(event));
    };
    const handle = cluster.network.handle.bind(cluster.network);
    cluster.network.handle = (input, now) => {
      const isAboutVip = "address" in input && fixture.addresses().includes(input.address);
      if (isAboutVip) print(input.from, FRAMES[input.kind]);
      return handle(input, now);
    };
    play(fixture, leader);
  }
}

function describe(event: SimEvent): string | undefined {
  if (event.kind === "member") return `considers ${NAMES[nodeIdOf(event.about)]} ${event.state}`;
  if (event.kind === "leads") return `leads the VIP (${event.reason})`;
  if (event.kind === "lost") return `loses the VIP (${event.reason})`;
  if (event.kind === "booted") return "starts its speaker";
  return event.kind === "gone" ? "has no speaker" : undefined;
}
