/** A gratuitous ARP announcement of an address, as captured on the client. */
export interface GratuitousArp {
  /** Unix ms. */
  readonly atMs: number;
  readonly mac: string;
  readonly address: string;
}

/** Finds gratuitous ARP in the output of tcpdump (`-e -n -tt`). */
export function announcementsIn(lines: readonly string[]): GratuitousArp[] {
  return lines.flatMap((line) => {
    const [, seconds = "", mac = "", rest = ""] = /^(\S+) (\S+) > (.*)$/.exec(line) ?? [];
    const [, asked, asker] = /Request who-has (\S+)(?: \(\S+\))? tell ([^,\s]+)/.exec(rest) ?? [];
    return asked === undefined || asked !== asker
      ? []
      : [{ atMs: Number(seconds) * 1000, mac, address: asked }];
  });
}

/** Number of times that an address moved to another MAC. */
export function movesIn(announcements: readonly GratuitousArp[]): number {
  const holder = new Map<string, string>();
  let moves = 0;
  for (const { address, mac } of announcements) {
    const before = holder.get(address);
    if (before !== undefined && before !== mac) moves += 1;
    holder.set(address, mac);
  }
  return moves;
}
