/** The runs from which the diagrams in docs/contributing/leadership.md take their times. */

import { NEW_VIP_MS } from "../../speaker/election/timing.ts";
import { describeEvent, type NodeId, nodeName } from "./events.ts";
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

/** Prints the events and the ARP frames of each run, in milliseconds since its fault. */
export function printTimelines(printLine: (text: string) => void): void {
  for (const [title, play] of Object.entries(TIMELINES)) {
    const fixture = new Fixture({ seed: 1, nodes: 3, groups: 1 });
    const { cluster } = fixture;
    fixture.run(NEW_VIP_MS + 10_000);
    const [leader, begin] = [fixture.anyLeader(), cluster.now];
    printLine(`\n${title}. The leader is ${nodeName(leader)}.`);
    cluster.onEvent = (event) => printLine(describeEvent({ ...event, at: event.at - begin }));
    const handle = cluster.network.handle.bind(cluster.network);
    cluster.network.handle = (input, now) => {
      const isAboutVip = "address" in input && fixture.addresses().includes(input.address);
      if (isAboutVip) {
        const at = (now - begin).toFixed(1).padStart(9);
        printLine(`${at} ARP         ${nodeName(input.from)} ${input.kind}`);
      }
      return handle(input, now);
    };
    play(fixture, leader);
  }
}
