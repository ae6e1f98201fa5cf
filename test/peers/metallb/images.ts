/** Images of the real MetalLB, which `scripts/setup peers` builds from its published Go module. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder, LabUnavailable } from "../../../lab/programs.ts";

/** An image of one of MetalLB's programs. */
export interface MetalLbImage {
  /** The image's name and tag, as in a pod spec. */
  readonly reference: string;
  /** The path of the statically linked program that the image contains. */
  readonly file: string;
}

/**
 * Images of MetalLB's controller and speaker.
 *
 * @throws LabUnavailable when they are missing.
 */
export function metalLbImages(): {
  readonly controller: MetalLbImage;
  readonly speaker: MetalLbImage;
} {
  return { controller: imageOf("controller"), speaker: imageOf("speaker") };
}

/** Returns the version of MetalLB that the tests use, from the `require` line of go.mod. */
export function metalLbVersion(): string {
  return (
    /^require go\.universe\.tf\/metallb (\S+)$/m.exec(
      readFileSync(join(import.meta.dirname, "go.mod"), "utf8"),
    )?.[1] ?? ""
  );
}

function imageOf(program: "controller" | "speaker"): MetalLbImage {
  const version = metalLbVersion();
  const file = join(cacheFolder(), "bin", `metallb-${version}`, program);
  if (!existsSync(file)) {
    throw new LabUnavailable(
      `This needs MetalLB's ${program}, which isn't built on this machine: ` +
        "run 'scripts/setup peers'.",
    );
  }
  return { reference: `herald.invalid/lab/metallb-${program}:${version}`, file };
}
