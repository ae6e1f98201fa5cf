/**
 * Becomes MetalLB's speaker. The lab runs JavaScript programs as pods, and this one replaces
 * itself.
 */
import { join } from "node:path";
import { cacheFolder } from "../../test/lab/programs.ts";
import { metalLbVersion } from "../../test/peers/metallb/images.ts";

const program = join(cacheFolder(), "bin", `metallb-${metalLbVersion()}`, "speaker");
process.execve?.(program, [program, ...process.argv.slice(2)], process.env);
