import { execFileSync } from "node:child_process";
import { arch, cpus, release } from "node:os";
import { join, resolve } from "node:path";
import packageJson from "../package.json" with { type: "json" };

const root = resolve(import.meta.dirname, "..");

/** The file for all results, with one JSON object per line. */
export const RESULTS_FILE = join(root, "bench/results.jsonl");

/** Time, version, commit, and machine of a measurement. */
export interface Stamp {
  readonly date: string;
  readonly version: string;
  readonly commit: string;
  readonly machine: string;
}

/** The current time, version, commit, and machine, to record with a measurement. */
export function stampNow(): Stamp {
  return {
    date: new Date().toISOString().slice(0, 16),
    version: packageJson.version,
    commit: commit(),
    machine:
      `${cpus().length} x ${cpus()[0]?.model ?? arch()}, ` +
      `Linux ${release()}, Node ${process.versions.node}`,
  };
}

function commit(): string {
  try {
    const dirty =
      execFileSync(
        "git",
        [
          "status",
          "--porcelain",
          "--untracked-files=no",
          "--",
          ".",
          ":!bench/results.jsonl",
          // Each benchmark rewrites pages, which says nothing about the code of the next one.
          ":!README.md",
          ":!docs",
        ],
        { cwd: root, encoding: "utf8" },
      ) !== "";
    return (
      execFileSync("git", ["rev-parse", "--short", "HEAD"], {
        cwd: root,
        encoding: "utf8",
      }).trim() + (dirty ? "+changes" : "")
    );
  } catch {
    return "unknown";
  }
}
