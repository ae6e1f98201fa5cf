/**
 * `scripts/setup npm` in a tiny checkout. A script fakes the machine's npm, and the archives that
 * it fetches contain a fake npm too. CI runs the real ones on clean systems.
 */
import { execFileSync, spawnSync, type SpawnSyncReturns } from "node:child_process";
import { createHash } from "node:crypto";
import {
  appendFileSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ARCHITECTURE, CHECKOUT } from "../lab/programs.ts";

const BINDING = "node_modules/@scope/binding";

/** Answers `npm pack --loglevel=error --pack-destination=DIRECTORY PACKAGE`, and can't install. */
const MACHINES_NPM = `#!/bin/bash
case $1 in
  pack) cp "$4.tgz" "\${3#*=}" ;;
  config) echo /etc/npmrc ;;
  *) exit 1 ;;
esac
`;

/** Does what `npm ci` does for one optional package, unless the file `offline` exists. */
const PINNED_NPM = `require("node:child_process").execSync(\`
  rm -rf node_modules
  mkdir -p node_modules/.bin node_modules/@scope
  touch node_modules/.package-lock.json
  [ -e offline ] || { mkdir ${BINDING} && touch ${BINDING}/package.json; }
\`)`;

const PINNED_NODE = `#!/bin/sh\nexec "${process.execPath}" "$@"\n`;

let checkout: string;

beforeEach(() => {
  checkout = mkdtempSync(join(tmpdir(), "herald-setup-npm-"));
  for (const path of ["scripts", "test/peers/metallb/go.mod"]) {
    cpSync(join(CHECKOUT, path), join(checkout, path), { recursive: true });
  }
  const packages = { [BINDING]: { os: process.platform, cpu: process.arch } };
  write("package-lock.json", JSON.stringify({ packages }));
  write("scripts/toolchain.txt", "");
  write("machine/npm", MACHINES_NPM);
  publish(`node24-${process.platform}-${ARCHITECTURE}`, "bin/node", PINNED_NODE);
  publish("npm", "bin/npm-cli.js", PINNED_NPM);
});

afterEach(() => rmSync(checkout, { recursive: true, force: true }));

test("the pinned npm installs the packages, and only once", () => {
  expect(setup()).toMatchObject({ status: 0, stderr: "setup: installing npm packages\n" });
  expect(isComplete()).toBe(true);
  expect(setup()).toMatchObject({ status: 0, stderr: "" });
});

test.each(["node_modules/.bin/node", "node_modules/.toolchain/node", BINDING])(
  "node_modules is repaired if %s is gone",
  (path) => {
    setup();
    rmSync(join(checkout, path), { recursive: true });
    expect(setup().status).toBe(0);
    expect(isComplete()).toBe(true);
  },
);

test.each(["package-lock.json", "scripts/toolchain.txt", "node_modules/.package-lock.json"])(
  "the packages are installed again after a change of %s",
  (path) => {
    setup();
    appendFileSync(join(checkout, path), "\n");
    expect(setup()).toMatchObject({ status: 0, stderr: "setup: installing npm packages\n" });
  },
);

test("a binding that couldn't be downloaded fails the setup, and the next one installs it", () => {
  write("offline", "");
  const { status, stderr } = setup();
  expect(stderr).toContain(`npm didn't install ${BINDING}.`);
  expect(status).toBe(1);
  rmSync(join(checkout, "offline"));
  expect(setup().status).toBe(0);
  expect(isComplete()).toBe(true);
});

test.skipIf(process.getuid?.() !== 0 || process.platform !== "linux")(
  "as root, even a failed setup gives node_modules to the clone's owner",
  () => {
    chownSync(checkout, 1234, 1235);
    write("offline", "");
    expect(setup().status).toBe(1);
    expect(statSync(join(checkout, "node_modules/.bin"))).toMatchObject({ uid: 1234, gid: 1235 });
  },
);

test("a broken npm in node_modules isn't used to repair it", () => {
  write("node_modules/.bin/npm", "#!/bin/sh\nexit 1\n");
  expect(setup().status).toBe(0);
  expect(isComplete()).toBe(true);
});

test("an archive with another hash is refused, and the installed packages stay", () => {
  setup();
  appendFileSync(join(checkout, "package-lock.json"), "\n");
  appendFileSync(join(checkout, "npm@1.tgz"), "\0");
  const { status, stderr } = setup();
  expect(stderr).toContain("npm@1 wasn't unpacked, because its hash differs");
  expect(status).toBe(1);
  expect(isComplete()).toBe(true);
});

test("the list has Node.js 24 for Linux and macOS, on both architectures", () => {
  const list = readFileSync(join(CHECKOUT, "scripts/toolchain.txt"), "utf8");
  expect(list.match(/^node24-\S+(?= +\S+@24\.\d+\.\d+ +sha512-)/gm)).toEqual([
    "node24-linux-amd64",
    "node24-linux-arm64",
    "node24-darwin-amd64",
    "node24-darwin-arm64",
  ]);
});

function write(path: string, text: string): void {
  mkdirSync(dirname(join(checkout, path)), { recursive: true });
  writeFileSync(join(checkout, path), text, { mode: 0o755 });
}

/** Makes the archive of a package with one program, and pins it. */
function publish(name: string, program: string, text: string): void {
  const archive = join(checkout, `${name}@1.tgz`);
  write(join(name, "package", program), text);
  execFileSync("tar", ["-czf", archive, "package"], { cwd: join(checkout, name) });
  const hash = createHash("sha512").update(readFileSync(archive)).digest("base64");
  appendFileSync(join(checkout, "scripts/toolchain.txt"), `${name} ${name}@1 sha512-${hash}\n`);
}

function isComplete(): boolean {
  return [".bin/node", ".bin/npm", "@scope/binding/package.json"].every((path) =>
    existsSync(join(checkout, "node_modules", path)),
  );
}

/** Runs the setup with the PATH that `npm start` gives it. */
function setup(): SpawnSyncReturns<string> {
  const path = [
    join(checkout, "node_modules/.bin"),
    join(checkout, "machine"),
    process.env["PATH"],
  ];
  const env = { PATH: path.join(":"), HERALD_CACHE: join(checkout, "cache") };
  return spawnSync(join(checkout, "scripts/setup"), ["npm"], { env, encoding: "utf8" });
}
