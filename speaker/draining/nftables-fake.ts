/** nftables in memory, for tests. */
import type { IpFamily } from "../../lib/net/ip-address.ts";
import type { Nftables } from "./nftables.ts";
import { type DrainingMaps, type NextHops, SYNTAX } from "./rules.ts";

export class FakeNftables implements Nftables {
  readonly scripts: string[] = [];
  /** Scripts with this word fail, as on a kernel without its module. */
  unsupported: string | undefined;

  async apply(script: string): Promise<void> {
    if (this.unsupported !== undefined && script.includes(this.unsupported)) {
      throw new Error("/dev/stdin:14:5-9: Error: Could not process rule: No such file\n  ^^^");
    }
    this.scripts.push(script);
  }

  async readMap(family: IpFamily, name: keyof DrainingMaps): Promise<NextHops> {
    const map = `${SYNTAX[family].ip} herald ${name}`;
    const script = this.scripts.findLast((each) => each.includes(`flush map ${map}`)) ?? "";
    const elements = new RegExp(`add element ${map} {([^}]*)}`).exec(script)?.[1] ?? "";
    const matches = elements.matchAll(/(\S+) timeout \S+ : ([^,\s]+)/g);
    return new Map(matches.map(([, vip = "", node = ""]) => [vip, node]));
  }

  async readCounter(): Promise<number> {
    return 0;
  }
}
