import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ListCopy, MAX_CHANGES_PER_UPDATE, OwnList } from "./claim-list.ts";
import type { ClaimEntry, ClaimsUpdate, NodeFacts } from "./claims-protocol.ts";

const FACTS: NodeFacts = { ready: false, fresh: false, inMajority: false, stations: [] };
const list = (): OwnList => new OwnList({ publisher: "a", boot: 5, facts: FACTS });
const claim = (address: string, term = 10): ClaimEntry => ({ address, state: "claim", term });

/** The copy of a peer that received these updates. */
function copyOf(updates: readonly ClaimsUpdate[]): ListCopy {
  const copy = new ListCopy({ publisher: "a", boot: 5, facts: FACTS });
  for (const update of updates) copy.apply(update);
  return copy;
}

describe("the list of this node", () => {
  test("has a first version with the facts about its node, and no other until something changes", () => {
    const own = list();
    expect(own.takeChanges()).toEqual([
      {
        publisher: "a",
        boot: 5,
        version: 1,
        isWhole: false,
        facts: FACTS,
        entries: [],
        removed: [],
      },
    ]);
    expect(own.takeChanges()).toEqual([]);
  });

  test("has one version more after each change, and an equal entry changes nothing", () => {
    const own = list();
    own.takeChanges();
    own.set(claim("192.0.2.1"));
    expect(own.takeChanges()).toMatchObject([{ version: 2, entries: [claim("192.0.2.1")] }]);
    own.set(claim("192.0.2.1"));
    expect(own.takeChanges()).toEqual([]);
    own.remove("192.0.2.1");
    expect(own.takeChanges()).toMatchObject([{ version: 3, entries: [], removed: ["192.0.2.1"] }]);
    own.setFacts({ ready: true });
    expect(own.takeChanges()).toMatchObject([{ version: 4, entries: [], facts: { ready: true } }]);
  });

  test("sends many changes in several updates", () => {
    const own = list();
    for (let index = 0; index < 100; index++) own.set(claim(`10.0.0.${index}`));
    const updates = own.takeChanges();
    expect(updates.map(({ entries }) => entries.length)).toEqual([
      MAX_CHANGES_PER_UPDATE,
      MAX_CHANGES_PER_UPDATE,
      20,
    ]);
    expect(updates.map(({ version }) => version)).toEqual([1, 2, 3]);
  });
});

describe("a copy", () => {
  test("is equal to the list after all updates", () => {
    const change = fc.record({
      address: fc.integer({ min: 1, max: 9 }).map((last) => `192.0.2.${last}`),
      term: fc.integer({ min: 1, max: 5 }),
      kind: fc.constantFrom("set", "remove", "facts", "take"),
    });
    fc.assert(
      fc.property(fc.array(change, { maxLength: 60 }), (changes) => {
        const own = list();
        const updates: ClaimsUpdate[] = [];
        for (const { address, term, kind } of changes) {
          if (kind === "set") own.set(claim(address, term));
          if (kind === "remove") own.remove(address);
          if (kind === "facts") own.setFacts({ fresh: term > 2 });
          if (kind === "take") updates.push(...own.takeChanges());
        }
        updates.push(...own.takeChanges());
        const copy = copyOf(updates);
        expect(new Map(copy.entries)).toEqual(new Map(own.entries));
        expect([copy.digest(), copy.facts]).toEqual([own.digest(), own.facts]);
        expect(copyOf([own.whole()]).whole()).toEqual(own.whole());
      }),
    );
  });

  test("keeps its version if an update is missing, until it receives the whole list", () => {
    const own = list();
    const updates = [...own.takeChanges()];
    for (const address of ["192.0.2.1", "192.0.2.2", "192.0.2.3"]) {
      own.set(claim(address));
      updates.push(...own.takeChanges());
    }
    const copy = copyOf(updates.filter(({ version }) => version !== 3));
    expect([...copy.entries.keys()]).toEqual(["192.0.2.1", "192.0.2.3"]);
    expect(copy.version).toBe(2);
    copy.apply(own.whole());
    expect([copy.version, copy.get("192.0.2.2")]).toEqual([4, claim("192.0.2.2")]);
  });
});
