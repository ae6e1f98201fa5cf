/**
 * `node test/fuzz/main.ts [--inputs N] [TARGET ...]`: gives each target N inputs (100,000), and
 * prints one line per target. It exits with 1 if it finds a bug in a decoder, and prints the input,
 * so that you can make it a test vector. The targets with a planted bug always run, and it also
 * exits with 1 if it misses one of those bugs.
 */

import { parseArgs } from "node:util";
import { SEED } from "../seed.ts";
import { fuzz } from "./fuzzer.ts";
import { targets } from "./targets.ts";

const { values, positionals } = parseArgs({
  options: { inputs: { type: "string", default: "100000" } },
  allowPositionals: true,
});
const inputs = Number(values.inputs);
const unknown = positionals.filter((name) => !targets.some((target) => target.name === name));
if (!(inputs > 0) || unknown.length > 0) {
  process.stderr.write(
    "fuzz: unknown target or bad number; " +
      `targets are ${targets.map(({ name }) => name).join(", ")}\n`,
  );
  process.exit(2);
}

let failed = false;
for (const target of targets) {
  if (
    positionals.length > 0 &&
    !positionals.includes(target.name) &&
    target.hasPlantedBug !== true
  ) {
    continue;
  }
  const { runs, accepted, finding } = fuzz(target, { seed: SEED, inputs });
  const isGood = (finding !== undefined) === (target.hasPlantedBug === true);
  failed ||= !isGood;
  const outcomes =
    target.hasPlantedBug === true
      ? { good: "detected, as expected", bad: "NOT DETECTED" }
      : { good: "ok", bad: "FAILED" };
  const outcome = isGood ? outcomes.good : outcomes.bad;
  process.stdout.write(
    `${target.name}: ${outcome}, ${runs} inputs, ${accepted} accepted, seed ${SEED}\n`,
  );
  if (finding !== undefined && target.hasPlantedBug !== true) {
    const { bytes, error } = finding;
    const details = error instanceof Error ? (error.stack ?? "") : String(error);
    process.stdout.write(`  hex: ${Buffer.from(bytes).toString("hex")}\n  ${details}\n`);
  }
}
process.exitCode = failed ? 1 : 0;
