/**
 * Pushes Herald's image and its chart to a registry: REGISTRY/herald-image and REGISTRY/herald. The
 * chart names that image, so `helm install herald oci://REGISTRY/herald` needs no values.
 *
 * `node scripts/publish.ts REGISTRY [IMAGE-ARCHIVE...]`; without archives it builds those of both
 * architectures buildah and helm do the pushing, with the credentials that `docker login` stored.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { programPath } from "../lab/programs.ts";
import { heraldVersion } from "../lib/runtime/version.ts";

const root = resolve(import.meta.dirname, "..");

const [registry = "", ...archives] = process.argv.slice(2);
if (!/^[\w.-]+(:\d+)?(\/[a-z\d._-]+)*$/.test(registry)) {
  console.error(
    "publish: name a registry without https:// and without a tag, for example: " +
      "make publish REGISTRY=ghcr.io/your-name",
  );
  process.exit(2);
}

const scratch = mkdtempSync(join(tmpdir(), "herald-publish-"));
try {
  if (archives.length === 0) archives.push(...["amd64", "arm64"].map(buildImage));
  const image = `${registry}/herald-image`;
  run(join(root, "scripts/package"), scratch, image);
  // One name for all architectures.
  const list = execFileSync("buildah", ["manifest", "create", `herald-publish-${process.pid}`], {
    encoding: "utf8",
  }).trim();
  for (const archive of archives) run("buildah", "manifest", "add", list, `oci-archive:${archive}`);
  push("buildah", "manifest", "push", "--all", "--rm", list, `docker://${image}:${heraldVersion}`);
  push(
    programPath("helm"),
    "push",
    join(scratch, `herald-${heraldVersion}.tgz`),
    `oci://${registry}`,
  );
  console.log(
    `publish: done; install it with: helm install herald oci://${registry}/herald ` +
      `--version ${heraldVersion} --namespace metallb-system --create-namespace`,
  );
} catch (error) {
  console.error(`publish: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}

/** @returns path of the archive */
function buildImage(architecture: string): string {
  run(join(root, "scripts/image"), architecture);
  return join(root, `dist/image/herald-${heraldVersion}-${architecture}.tar`);
}

/** @throws Error with advice. The program itself has printed the reason. */
function push(program: string, ...args: string[]): void {
  try {
    run(program, ...args);
  } catch {
    throw new Error(
      `${basename(program)} failed with the message above. If the registry denied access, ` +
        `run 'docker login ${registry.split("/")[0]}' and try again.`,
    );
  }
}

function run(program: string, ...args: string[]): void {
  execFileSync(program, args, { stdio: "inherit" });
}
