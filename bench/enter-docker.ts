import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { CHECKOUT } from "../lab/programs.ts";

/**
 * Makes sure that this program runs where Docker and kind work. The first call runs the program
 * again under `scripts/with-docker`, and exits with its code. In that second run, the call returns.
 */
export function enterDocker(): void {
  if (process.argv.includes("--in-docker")) return;
  const command = [process.execPath, ...process.argv.slice(1), "--in-docker"];
  const { status } = spawnSync(join(CHECKOUT, "scripts/with-docker"), command, {
    stdio: "inherit",
  });
  process.exit(status ?? 1);
}
