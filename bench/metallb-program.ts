/** Execs a program of MetalLB, because the lab can only run JavaScript programs as pods. */
import { join } from "node:path";
import { cacheFolder } from "../lab/programs.ts";
import { metalLbVersion } from "../test/peers/metallb/images.ts";

const name = process.env["METALLB_PROGRAM"] ?? "speaker";
const program = join(cacheFolder(), "bin", `metallb-${metalLbVersion()}`, name);
process.execve?.(program, [program, ...process.argv.slice(2)], process.env);
