import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { CHECKOUT } from "../lab/programs.ts";

/** Runs this program again with `scripts/with-docker`, and exits. In that run, it returns. */
export function enterDocker(): void {
  if (process.argv.includes("--in-docker")) return;
  const command = [process.execPath, ...process.argv.slice(1), "--in-docker"];
  const { status } = spawnSync(join(CHECKOUT, "scripts/with-docker"), command, {
    stdio: "inherit",
  });
  process.exit(status ?? 1);
}
