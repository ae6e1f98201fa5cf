/** Bundles the kubectl plugin with its page from cli/page/browser/ into one script. */
import { chmodSync } from "node:fs";
import { resolve } from "node:path";
import { build, type Metafile } from "esbuild";
import type { PageFiles } from "../cli/context.ts";
import { withoutApiClients } from "./client-node-slim.ts";

const common = {
  absWorkingDir: resolve(import.meta.dirname, ".."),
  bundle: true,
  format: "iife",
  logLevel: "warning",
  metafile: true,
} as const;

/**
 * The first statement of the plugin's script, which exits if Node.js is too old. Its syntax must
 * work in old versions of Node.js.
 */
const NEEDS_NODE_22 =
  'if (process.versions.node.localeCompare("22.19", "en", { numeric: true }) < 0) { ' +
  'console.error("kubectl herald needs Node.js 22.19 or later, but this is " + process.version + ' +
  '". Install a newer version from nodejs.org."); ' +
  "process.exit(2); }";

/**
 * Bundles the plugin into an executable script, which needs Node.js 22.19 or later.
 *
 * @returns esbuild's lists of the files in the page and in the script
 */
export async function buildPlugin(outfile: string): Promise<Metafile[]> {
  const page = await buildPage();
  const script = await build({
    ...common,
    entryPoints: ["cli/main.ts"],
    define: { HERALD_PAGE: JSON.stringify(page.files) },
    outfile,
    platform: "node",
    plugins: [withoutApiClients],
    // Whether Node treats a file without an extension as CommonJS or as an ES module depends on the
    // package.json above it. The banner defines `require`, so that the script works as both.
    target: "node22",
    banner: {
      js:
        `#!/usr/bin/env node\n${NEEDS_NODE_22}\n` +
        `var require = process.getBuiltinModule("node:module").createRequire(process.execPath);`,
    },
  });
  chmodSync(outfile, 0o755);
  return [page.metafile, script.metafile];
}

/** Bundles the live page in memory. */
export async function buildPage(): Promise<{ files: PageFiles; metafile: Metafile }> {
  const { outputFiles, metafile } = await build({
    ...common,
    entryPoints: ["cli/page/browser/page.tsx", "cli/page/browser/page.css"],
    outdir: "page",
    minify: true,
    target: "es2024",
    write: false,
  });
  const textOf = (name: string): string =>
    outputFiles.find(({ path }) => path.endsWith(name))?.text ?? "";
  return { files: { script: textOf("page.js"), style: textOf("page.css") }, metafile };
}
