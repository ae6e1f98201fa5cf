import { describe, expect, test } from "vitest";
import { PATIENCE_MS } from "../../test/patience.ts";
import { runScript, withoutNewFiles } from "../../test/refusals.ts";
import { runNodeProgram, runProgram } from "./child-process.ts";

const IMPORTS = `
  import { runProgram } from "./lib/runtime/child-process.ts";
  import { issueCertificate } from "./lib/server/certificates.ts";
  import { refuse } from "./test/refusals.ts";
  const print = (error) => console.log(error.message);
`;

test("the error of a missing program has the original one as its cause", async () => {
  const result = runProgram({ command: "/missing", args: [], timeoutMs: PATIENCE_MS });
  await expect(result).rejects.toMatchObject({ cause: { code: "ENOENT" } });
});

test("a program that hangs is an error", async () => {
  const result = runProgram({ command: "cat", args: [], timeoutMs: 10 });
  await expect(result).rejects.toThrow("no result within 0.01 s");
});

test("a pause of the parent doesn't count against a child that has answered", async () => {
  const result = runProgram({ command: "echo", args: ["answer"], timeoutMs: 1_000 });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  expect(await result).toBe("answer\n");
});

describe.runIf(process.platform === "linux")("the parent gets an error, and keeps running,", () => {
  test("if it has too many open files", async () => {
    const options = { entry: new URL("file:///unused"), input: "", timeoutMs: PATIENCE_MS };
    await expect(withoutNewFiles(() => runNodeProgram(options))).rejects.toThrow("EMFILE");
  });

  test("if it may not open Unix sockets", async () => {
    const lines = await runScript(`${IMPORTS}
      refuse("socketpair", "EACCES");
      await runProgram({ command: "cat", args: [], input: "text", timeoutMs: 1e6 }).catch(print);
      await issueCertificate({ names: ["a"] }).catch(print);
    `);
    expect(lines).toEqual([
      "spawn cat EACCES",
      expect.stringMatching(/creates certificates failed \(spawn .* EACCES\)\. Check .*AppArmor/),
    ]);
  });

  // Node.js emits the first of these errors, and throws the second.
  test.each(["EACCES", "ENOSYS"])(
    "if a child hangs, and its signal fails with %s",
    async (code) => {
      const lines = await runScript(`${IMPORTS}
      refuse("kill", "${code}");
      await runProgram({ command: "cat", args: [], timeoutMs: 10 }).catch(print);
    `);
      expect(lines).toEqual(["no result within 0.01 s"]);
    },
  );
});
