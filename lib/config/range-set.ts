/** Finds overlaps between address ranges, such as those of different pools. */
import type { IpAddress, IpRange } from "../net/ip-address.ts";

interface Member<Note> {
  readonly range: IpRange;
  readonly note: Note;
}

/** A set of address ranges that don't overlap. Each has a note that says where it was defined. */
export class RangeSet<Note> {
  /** The ranges of each IP family, sorted by address. */
  readonly #sorted: Record<IpRange["family"], Member<Note>[]> = { IPv4: [], IPv6: [] };

  /**
   * Adds the parts of the range that aren't in the set yet, and returns them as `free`. If the set
   * already had some of the addresses, `overlapped` is the note of the first range with such an
   * address.
   */
  add(
    range: IpRange,
    note: Note,
  ): { readonly free: readonly IpRange[]; readonly overlapped: Note | undefined } {
    const list = this.#sorted[range.family];
    const low = countBefore(list, range.first);
    const free: IpRange[] = [];
    const members: Member<Note>[] = [];
    let { first } = range;
    const addUpTo = (last: bigint): void => {
      if (first > last) return;
      free.push({ ...range, first, last });
      members.push({ range: { ...range, first, last }, note });
    };
    let end = low;
    while (end < list.length) {
      const member = list[end];
      if (member === undefined || member.range.first > range.last) break;
      addUpTo(member.range.first - 1n);
      members.push(member);
      first = member.range.last + 1n;
      end += 1;
    }
    addUpTo(range.last);
    const overlapped = list[low];
    list.splice(low, end - low, ...members);
    return { free, overlapped: end > low ? overlapped?.note : undefined };
  }

  /** The note of the range that has the address, if there is one. */
  noteAt({ family, value }: IpAddress): Note | undefined {
    const list = this.#sorted[family];
    const member = list[countBefore(list, value)];
    return member !== undefined && member.range.first <= value ? member.note : undefined;
  }
}

/** How many of the sorted members end before the address. A binary search. */
function countBefore(members: readonly Member<unknown>[], address: bigint): number {
  let low = 0;
  let high = members.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const member = members[middle];
    if (member !== undefined && member.range.last < address) low = middle + 1;
    else high = middle;
  }
  return low;
}
