/**
 * Packs the kubectl plugin for this machine as one program that contains Node.js:
 * dist/plugin/kubectl-herald_OS_ARCH.tar.gz. Needs Node.js 26, which can build such programs: `make
 * plugin`. Runs on Linux, macOS with Apple silicon, and Windows. An argument replaces dist/plugin.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { buildPlugin } from "./build-plugin.ts";
import { copyLicenses } from "./licenses.ts";

const root = resolve(import.meta.dirname, "..");
const [target = "dist/plugin"] = process.argv.slice(2);
const isWindows = process.platform === "win32";
const system = isWindows ? "windows" : process.platform;
const architecture = process.arch === "x64" ? "amd64" : process.arch;
const name = `kubectl-herald_${system}_${architecture}.tar.gz`;
const program = isWindows ? "kubectl-herald.exe" : "kubectl-herald";

// Node.js can't build such a program for Intel Macs. See github.com/nodejs/node/issues/62893.
if (system === "darwin" && architecture === "amd64") {
  console.error(
    "plugin: Node.js can't build a single executable for Intel Macs. " +
      "Install the plugin as a script instead: see docs/guides/use-the-kubectl-plugin.md.",
  );
  process.exit(2);
}

const folder = mkdtempSync(join(tmpdir(), "herald-plugin-"));
try {
  const bundles = await buildPlugin(join(folder, "plugin.cjs"));
  copyLicenses(join(folder, "licenses"), bundles);
  copyFileSync(nodeLicense(), join(folder, "licenses/LICENSE.node"));
  writeFileSync(
    join(folder, "plugin.json"),
    JSON.stringify({ main: "plugin.cjs", output: program, disableExperimentalSEAWarning: true }),
  );
  run(process.execPath, "--build-sea", "plugin.json");
  // macOS refuses to start a program without a signature. An ad hoc signature is enough.
  if (process.platform === "darwin") run("codesign", "--sign", "-", "--force", program);
  run(join(folder, program), "--version");
  copyFileSync(join(root, "LICENSE"), join(folder, "LICENSE"));
  mkdirSync(resolve(root, target), { recursive: true });
  run("tar", "-czf", "plugin.tar.gz", program, "LICENSE", "licenses");
  copyFileSync(join(folder, "plugin.tar.gz"), resolve(root, target, name));
  console.log(`plugin: ${target}/${name}`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

/** The path of Node.js's license: beside node.exe on Windows, and beside `bin` elsewhere. */
function nodeLicense(): string {
  const path = join(process.execPath, isWindows ? ".." : "../..", "LICENSE");
  if (existsSync(path)) return path;
  throw new Error(
    `The archive needs the license of Node.js, but ${path} is missing. ` +
      "Run this script with Node.js 26 from nodejs.org.",
  );
}

function run(command: string, ...parameters: string[]): void {
  execFileSync(command, parameters, { cwd: folder, stdio: ["ignore", "inherit", "inherit"] });
}
