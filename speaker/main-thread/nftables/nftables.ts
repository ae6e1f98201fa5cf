/**
 * Reads and writes Herald's table with the program `nft`. Needs CAP_NET_ADMIN.
 *
 * `nft` usually reads the sets of all tables first, and can crash on one that a newer `nft` of the
 * node has created. If its last command lists one table, set, or map, it reads only that table.
 * So every call here ends with such a command.
 */
import type { IpFamily } from "../../../lib/net/ip-address.ts";
import { runProgram } from "../../../lib/runtime/child-process.ts";
import { COUNTER, type DrainingMaps, SYNTAX, TABLE } from "./rule-scripts.ts";

/**
 * After this time, `nft` is killed (milliseconds). With less, a large write never completes on a
 * busy node. With more, an `nft` that hangs delays the next change of the rules for longer.
 */
const NFT_TIMEOUT_MS = 10_000;
/** The most output that is read from `nft`, in bytes. It's enough for a map of 50,000 VIPs. */
const MAX_LISTING = 8 * 1024 * 1024;

/** Reads and writes Herald's nftables table of each IP family. */
export interface Nftables {
  /**
   * Runs an `nft` script as one transaction.
   *
   * @throws Error with the message of `nft`
   */
  apply(family: IpFamily, script: string): Promise<void>;
  /**
   * Reads a map of connection draining from the kernel: for each VIP, the IP address of a former
   * leader. Empty if the map can't be read.
   */
  readMap(family: IpFamily, name: keyof DrainingMaps): Promise<ReadonlyMap<string, string>>;
  /** Reads the set of VIPs for which this node answers ping. Empty if the set can't be read. */
  readLedVips(family: IpFamily): Promise<readonly string[]>;
  /**
   * The number of packets that connection draining has forwarded since the table was created. 0 if
   * the counter can't be read.
   */
  readCounter(family: IpFamily): Promise<number>;
}

/** The parts of libnftables-json(5) that Herald reads. */
interface Listed {
  readonly map?: { readonly elem?: readonly [{ elem?: { val: { concat?: string[] } } }, string][] };
  readonly set?: { readonly elem?: readonly { elem?: { val: string } }[] };
  readonly counter?: { readonly name: string; readonly packets: number };
}

/** The real nftables of this node. Each call runs `nft` as a child process. */
export const systemNftables: Nftables = {
  async apply(family, script) {
    await runProgram({
      command: "nft",
      args: ["--terse", "--file", "-"],
      input: `${script}\nlist table ${tableOf(family)}\n`,
      timeoutMs: NFT_TIMEOUT_MS,
    });
  },
  async readMap(family, name) {
    const listed = await list(`list map ${tableOf(family)} ${name}`);
    const elements = listed.flatMap(({ map }) => map?.elem ?? []);
    return new Map(
      elements.flatMap(([{ elem }, nextHop]) => {
        const vip = elem?.val.concat?.[0];
        return vip === undefined ? [] : [[vip, nextHop]];
      }),
    );
  },
  async readLedVips(family) {
    const listed = await list(`list set ${tableOf(family)} led`);
    return listed.flatMap(({ set }) => set?.elem ?? []).flatMap(({ elem }) => elem?.val ?? []);
  },
  async readCounter(family) {
    const listed = await list("--terse", `list table ${tableOf(family)}`);
    return listed.find(({ counter }) => counter?.name === COUNTER)?.counter?.packets ?? 0;
  },
};

function tableOf(family: IpFamily): string {
  return `${SYNTAX[family].ip} ${TABLE}`;
}

async function list(...args: readonly string[]): Promise<readonly Listed[]> {
  try {
    const json = await runProgram({
      command: "nft",
      args: ["--json", ...args],
      timeoutMs: NFT_TIMEOUT_MS,
      maxOutput: MAX_LISTING,
    });
    return (JSON.parse(json) as { readonly nftables: readonly Listed[] }).nftables;
  } catch {
    // Usually, the table doesn't exist. Any other cause makes `apply` fail too, and is reported
    // then.
    return [];
  }
}
