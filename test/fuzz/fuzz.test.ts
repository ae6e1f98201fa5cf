import { describe, expect, test } from "vitest";
import { SEED } from "../seed.ts";
import { fuzz } from "./fuzzer.ts";
import { targets } from "./targets.ts";

const options = { seed: SEED, inputs: 5000 };

/** These targets drop invalid input themselves, so the fuzzer sees no DecodeError. */
const NEVER_REJECT = new Set([
  "arp-responder",
  "ndp-responder",
  "address-binding",
  "host-answer",
  "route-tables",
  "bgp-session",
]);

describe("fuzz", () => {
  test.each(targets.filter(({ hasPlantedBug }) => hasPlantedBug !== true))(
    "$name survives, and gets both valid and invalid input",
    (target) => {
      const { finding, runs, accepted } = fuzz(target, options);
      expect(finding).toBeUndefined();
      expect(accepted).toBeGreaterThan(200);
      if (!NEVER_REJECT.has(target.name)) expect(accepted).toBeLessThan(runs);
    },
  );

  test.each(targets.filter(({ hasPlantedBug }) => hasPlantedBug === true))(
    "the bug in $name is found",
    (target) => {
      expect(fuzz(target, options).finding).toBeDefined();
    },
  );
});
