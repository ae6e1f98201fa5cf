/** nftables in memory, for tests. */
import type { IpFamily } from "../../../lib/net/ip-address.ts";
import type { Nftables } from "./nftables.ts";
import { type DrainingMaps, SYNTAX } from "./rule-scripts.ts";

/** Records the scripts that are applied, and answers reads from their text. */
export class FakeNftables implements Nftables {
  readonly scripts: string[] = [];
  /** Scripts that contain this keyword fail, as on a kernel that lacks the module for it. */
  unsupported: string | undefined;

  async apply(_family: IpFamily, script: string): Promise<void> {
    if (this.unsupported !== undefined && script.includes(this.unsupported)) {
      throw new Error("/dev/stdin:14:5-9: Error: Could not process rule: No such file\n  ^^^");
    }
    this.scripts.push(script);
  }

  async readMap(family: IpFamily, name: keyof DrainingMaps): Promise<Map<string, string>> {
    const matches = this.elementsOf(family, name).matchAll(/(\S+) \. [^,]* : ([^,\s]+)/g);
    return new Map(matches.map(([, vip = "", nextHop = ""]) => [vip, nextHop]));
  }

  async readLedVips(family: IpFamily): Promise<string[]> {
    return this.elementsOf(family, "led").match(/\S+(?= timeout)/g) ?? [];
  }

  /** The text of the elements that the last script has put into a set or a map. */
  elementsOf(family: IpFamily, name: string): string {
    const set = `${SYNTAX[family].ip} herald ${name}`;
    const script = this.scripts.findLast((each) => each.includes(`${set}\n`)) ?? "";
    return new RegExp(`add element ${set} {([^}]*)}`).exec(script)?.[1]?.trim() ?? "";
  }

  async readCounter(): Promise<number> {
    return 0;
  }
}
