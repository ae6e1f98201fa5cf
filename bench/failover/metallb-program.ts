/** Execs MetalLB's speaker, because the lab can only run JavaScript programs as pods. */
import { join } from "node:path";
import { cacheFolder } from "../../lab/programs.ts";
import { metalLbVersion } from "../../test/peers/metallb/images.ts";

const program = join(cacheFolder(), "bin", `metallb-${metalLbVersion()}`, "speaker");
process.execve?.(program, [program, ...process.argv.slice(2)], process.env);
