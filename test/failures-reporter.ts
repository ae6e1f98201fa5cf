import type { Reporter, TestModule } from "vitest/node";

/** Ends a report with one short line per failed try, because long logs are often cut to their end. */
class FailuresReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const lines = tests.flatMap((test) =>
      (test.result().errors ?? []).map(
        ({ message }, index) =>
          `${test.fullName}, try ${index + 1}: ${message.replaceAll(/\s+/g, " ").slice(0, 300)}`,
      ),
    );
    // The default reporter prints its sum after this call.
    process.once("exit", () => lines.forEach((line) => console.log(line)));
  }
}
// vitest reads a default export.
export default FailuresReporter;
