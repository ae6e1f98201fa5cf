/**
 * Runs the unit tests of one directory in this process, with one file replaced. That takes
 * milliseconds, where Vitest takes seconds. It supports only synchronous tests, and of Vitest only
 * `describe`, `test`, their `each`, and `expect`.
 */

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";
import { compileFunction, runInNewContext } from "node:vm";
import { transformSync } from "esbuild";
import { expect } from "vitest";

/** A test file that takes longer is in an endless loop. */
const TIMEOUT_MS = 10_000;

type Exports = Record<string, unknown>;
type Compiled = (module: { exports: Exports }, require: (name: string) => unknown) => void;
type Body = (...row: unknown[]) => unknown;

/** Both `describe` and `test` run their body at once, so the first failure ends the file. */
function runNow(title: string, body: Body, row: unknown[] = []): void {
  if (body(...row) instanceof Promise) throw new Error(`The test "${title}" is asynchronous.`);
}

runNow.each = (rows: unknown[]) => (title: string, body: Body) => {
  for (const row of rows) runNow(title, body, Array.isArray(row) ? row : [row]);
};

const VITEST = { describe: runNow, test: runNow, expect };

export function compile(source: string): Compiled {
  const { code } = transformSync(source, { loader: "ts", format: "cjs" });
  return compileFunction(`"use strict"; ${code}`, ["module", "require"]) as Compiled;
}

export class Suite {
  readonly #directory: string;
  readonly #originals = new Map<string, Compiled>();

  /** @param directory absolute. Its files are loaded again for each run, and others only once. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /**
   * Returns the files that the test file has loaded.
   *
   * @throws the first failure, or an error with the code ERR_SCRIPT_EXECUTION_TIMEOUT
   */
  run(testFile: string, replaced: ReadonlyMap<string, Compiled> = new Map()): Set<string> {
    const loaded = new Map<string, Exports>();
    const load = (path: string): Exports => {
      const module = { exports: {} };
      const compiled = replaced.get(path) ?? this.#original(path);
      compiled(module, (name) => {
        if (name === "vitest") return VITEST;
        const file = resolve(dirname(path), name);
        const isInside = name.startsWith(".") && file.startsWith(this.#directory);
        return isInside ? (loaded.get(file) ?? load(file)) : createRequire(path)(name);
      });
      loaded.set(path, module.exports);
      return module.exports;
    };
    runInNewContext("start()", { start: () => load(testFile) }, { timeout: TIMEOUT_MS });
    return new Set(loaded.keys());
  }

  #original(path: string): Compiled {
    const compiled = this.#originals.get(path) ?? compile(readFileSync(path, "utf8"));
    this.#originals.set(path, compiled);
    return compiled;
  }
}
