import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const PROGRAM = `
import { trimHeap } from "../../speaker/linux/libc.ts";
import { mallocBytesInUse } from "./malloc.ts";
function bytesAfter(calls) {
  for (let call = 0; call < calls; call++) trimHeap();
  gc();
  return mallocBytesInUse();
}
const before = bytesAfter(100);
process.stdout.write(String((bytesAfter(5000) - before) / 5000));
`;

test.runIf(process.platform === "linux")("trimHeap itself keeps no memory", () => {
  // Without background threads, no compiler allocates memory between the two readings.
  const args = ["--single-threaded", "--expose-gc", "--input-type=module", "--eval", PROGRAM];
  const bytesPerCall = execFileSync(process.execPath, args, { cwd: import.meta.dirname });
  expect(Number(bytesPerCall)).toBeLessThan(100);
});
