import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Metafile } from "esbuild";

const root = resolve(import.meta.dirname, "..");

/**
 * Copies the licenses of Herald and of the packages in these bundles to a directory. Also copies
 * each package's package.json, by which scanners find the package.
 */
export function copyLicenses(target: string, metafiles: readonly Metafile[]): void {
  const outputs = metafiles.flatMap((metafile) => Object.values(metafile.outputs));
  const bundled = outputs.flatMap(({ inputs }) =>
    Object.keys(inputs).filter((path) => (inputs[path]?.bytesInOutput ?? 0) > 0),
  );
  const folders = new Set(
    bundled.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []),
  );
  for (const folder of folders) {
    const { name, version } = JSON.parse(
      readFileSync(join(root, folder, "package.json"), "utf8"),
    ) as { name: string; version: string };
    for (const file of readdirSync(join(root, folder))) {
      if (/^(package\.json|licen[cs]e.*)$/i.test(file)) {
        cpSync(join(root, folder, file), join(target, `${name}-${version}`, file));
      }
    }
  }
  cpSync(join(root, "LICENSE"), join(target, "LICENSE"));
}
