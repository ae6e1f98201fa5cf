/** Runs the commands of the page "Try it on kind", to which the README leads, in one shell. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, test } from "vitest";
import { CHECKOUT } from "../../lab/programs.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { pageBlocks } from "../lab/page-commands.ts";
import { run } from "./cluster/docker.ts";
import { heraldImage } from "./release.ts";

/**
 * The name of the test's cluster. It differs from the page's, because the developer may have a
 * cluster with that name.
 */
const CLUSTER = "herald-readme";
const INSTALL_CHECKOUT = `docker build --tag herald:${heraldVersion} .
kind load docker-image herald:${heraldVersion} --name ${CLUSTER}
helm install herald charts/herald`;

test("a reader who tries Herald on kind sees the MAC address change", async () => {
  const script = pageBlocks(readFileSync(join(CHECKOUT, "docs/guides/try-on-kind.md"), "utf8"))
    .filter(({ language }) => language === "sh")
    .map(({ text }) => text)
    .join("")
    .replaceAll("--name herald", `--name ${CLUSTER}`)
    // Test this checkout, also where the page installs a release.
    .replace(/^helm install herald oci:\S+ --version \S+/m, INSTALL_CHECKOUT)
    // Docker may have no internet access here. `make image` has built the same Dockerfile.
    .replace(/^docker build --tag (\S+) \.$/m, `docker load --input ${heraldImage()} | grep $1`);
  onTestFailed(async () => void (await run("kind", ["delete", "cluster", "--name", CLUSTER])));

  const { stdout } = await run("bash", ["-exo", "pipefail", "-c", script], { cwd: CHECKOUT });
  console.log(stdout);

  expect(stdout).toContain("Welcome to nginx");
  // Count only unicast replies. A gratuitous ARP would show the new MAC address even if arping got
  // no more replies.
  const macs = [...stdout.matchAll(/^Unicast reply from \S+ \[(\S+)\]/gm)].map(([, mac]) => mac);
  expect(macs.filter((mac, index) => mac !== macs[index - 1])).toHaveLength(2);
  expect((await run("kind", ["get", "clusters"])).stdout).not.toContain(CLUSTER);
});
