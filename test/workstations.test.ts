/**
 * The README's commands work with the settings of a lived-in workstation. They run in a copy of the
 * checkout that has no Git directory, like a downloaded archive, and no symlinks, like a clone by
 * Git for Windows. Docker, kind, and the demo's kubectl and Helm are fakes.
 */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { nsenterArgv } from "../lab/cluster/processes.ts";
import { CHECKOUT, programPath } from "../lab/programs.ts";

const COPIED = "Makefile package.json charts examples lab lib scripts test/crds test/peers".split(
  " ",
);
const HISTORY = "an earlier command\n".repeat(1000);

/** Prints the server that kubectl or Helm would reach. */
const SERVER = 'echo "reached ${HELM_KUBEAPISERVER:-$(cat "$KUBECONFIG")}"';

/** The files in the user's home directory. */
const FILES = {
  ".bashrc": "export KUBECONFIG=~/.kube/production HISTFILESIZE=5000",
  ".bash_history": HISTORY,
  ".kube/production": "production",
  ".kube/kuberc": JSON.stringify({
    apiVersion: "kubectl.config.k8s.io/v1beta1",
    kind: "Preference",
    defaults: [{ command: "version", options: [{ name: "output", default: "json" }] }],
  }),
  "src/scripts/of-another-project": "",
  "podman/docker": "#!/bin/sh\necho podman version 4.3.1",
  "podman-link/docker": "#!/bin/sh\necho docker version 4.3.1",
  "denied/docker": "#!/bin/sh\necho 'permission denied while trying to connect' >&2; exit 1",
  "denied/id": "#!/bin/sh\necho 1000",
  "limit/cat": '#!/bin/sh\ncase $1 in /proc/*) echo $LIMIT ;; *) exec /bin/cat "$@" ;; esac',
  "fakes/kind":
    '#!/bin/sh\n[ $1 != "$FAILS" ] || exit 1\n[ $1 != create ] || echo demo >"$KUBECONFIG"',
  "interrupted/kubectl": "#!/bin/sh\nkill -INT $PPID; exit 1",
  "fakes/kubectl": `#!/bin/sh\n[ $1 != apply ] || cat >/dev/null\n${SERVER}`,
  "fakes/helm": `#!/bin/sh\necho STATUS $(${SERVER})`,
  "fakes/docker": `#!/bin/sh
    case $* in
      network*) [ "$FAILS" != network ] && echo 172.18.0.0/16 ;;
      exec*) echo 1 ;;
      *--interactive*) echo unplug worker; read -r time; echo Result: fine ;;
    esac`,
  "clone/crds": "charts/herald/definitions",
  "clone/dist/plugin/kubectl-herald": "",
  "clone/lab/too-wide.ts": "/".repeat(101),
  "clone/scripts/build.ts": "",
};

let home: string;

beforeAll(() => {
  home = mkdtempSync(join(tmpdir(), "herald-workstation-"));
  for (const path of COPIED) {
    cpSync(join(CHECKOUT, path), join(home, "clone", path), { recursive: true });
  }
  symlinkSync(join(CHECKOUT, "node_modules"), join(home, "clone/node_modules"));
  for (const [file, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(home, file)), { recursive: true });
    writeFileSync(join(home, file), text, { mode: 0o755 });
  }
});

afterAll(() => rmSync(home, { recursive: true, force: true }));

/** Runs a command line in the copy, and returns its standard output and standard error. */
function run(command: string, args: readonly string[] = []): string {
  const { PATH, KUBERC } = process.env;
  const { stdout, stderr } = spawnSync("bash", ["-c", command, "bash", ...args], {
    cwd: join(home, "clone"),
    // Otherwise, bash takes its input for a remote login, and reads ~/.bashrc.
    stdio: ["ignore", "pipe", "pipe"],
    env: { PATH, KUBERC, HOME: home, SHELL: "/bin/bash" },
    encoding: "utf8",
    timeout: 120_000,
  });
  return stdout + stderr;
}

test.each([
  {
    setting: "a shell that leaves a tilde to make",
    command: `tar -czf dist/plugin/plugin.tar.gz -C dist/plugin kubectl-herald
      make -o plugin install-plugin 'BINDIR=~/my bin' && ls ~/'my bin'`,
    prints: /^kubectl-herald$/m,
  },
  {
    setting: "CDPATH",
    command: "CDPATH=~/src:. scripts/setup --help",
    prints: /^Sets up what/,
  },
  {
    setting: "no symlinks, for the lab",
    command: `ls "$(node -p 'require("./lab/cluster/herald-workloads.ts").CRD_FOLDER')"`,
    prints: /^bgppeer.yaml$/m,
  },
  {
    setting: "no symlinks, for the tests",
    command: `node -p 'require("./test/crds/schemas.ts").schemaOf("bgppeer", "v1beta2").type'`,
    prints: /^object$/m,
  },
  {
    setting: "no Git directory",
    command: "node scripts/check-style.ts",
    prints: /^lab\/too-wide.ts:1: Wrap this line/m,
  },
  {
    setting: "a kuberc",
    command: '"$@" version --client',
    args: () => [programPath("kubectl")],
    prints: /^Client Version/,
  },
  {
    setting: "a proxy, for a program of a lab",
    command: 'export {http,https,all}_proxy=p {HTTP,HTTPS,ALL}_PROXY=p; "${@:3}" | grep -ci proxy=',
    args: () => nsenterArgv("unused", ["printenv"]),
    prints: /^0\n$/,
  },
  ...["podman", "podman-link"].map((folder) => ({
    setting: `${folder} under the name docker`,
    command: `PATH=~/${folder}:~/fakes:$PATH scripts/setup kind-check`,
    prints: /runs Podman.*npm start/,
  })),
  {
    setting: "a user outside the group docker",
    command: "PATH=~/denied:$PATH scripts/setup kind-check",
    prints: /you aren't in the group docker.*usermod -aG docker \$USER/,
  },
])("the commands cope with $setting", ({ command, prints, ...row }) => {
  expect(run(command, "args" in row ? row.args?.() : [])).toMatch(prints);
});

test("every script unsets CDPATH before its first cd", () => {
  const CD = /^[^#\n]*\bcd /m;
  const scripts = globSync([".ci/*", "scripts/*", "test/platforms/*"], { cwd: CHECKOUT })
    .filter((path) => statSync(join(CHECKOUT, path)).isFile())
    .map((path) => ({ path, text: readFileSync(join(CHECKOUT, path), "utf8") }))
    .filter(({ text }) => text.startsWith("#!") && CD.test(text));
  expect(scripts).not.toEqual([]);
  const unguarded = scripts.filter(({ text }) => {
    const [before = ""] = text.split(/^unset CDPATH/m);
    return CD.test(before);
  });
  expect(unguarded.map(({ path }) => path)).toEqual([]);
});

test("the demo and its shell use the demo's cluster, and leave the history alone", () => {
  const output = run(`export HELM_KUBEAPISERVER=production PROMPT_COMMAND='. ~/.bashrc'
    printf 'kubectl delete\\nhelm uninstall\\nexit\\n' |
      PATH=~/fakes:$PATH script --quiet --command 'scripts/demo --keep' /dev/null`);
  expect(output).toMatch(/herald-demo\$ kubectl delete\s.*reached demo/s);
  expect(output).not.toContain("production");
  expect(readFileSync(join(home, ".bash_history"), "utf8")).toBe(HISTORY);
});

test.each([
  { fails: "create", limit: 128, step: 1, isNamed: true },
  { fails: "load", limit: 255, step: 2, isNamed: true },
  { fails: "load", limit: 256, step: 2, isNamed: false },
  { fails: "network", limit: 128, step: 3, isNamed: false },
])("if the demo's step $step fails, an inotify limit of $limit is named: $isNamed", (row) => {
  const output = run(`FAILS=${row.fails} LIMIT=${row.limit} PATH=~/limit:~/fakes:$PATH scripts/demo
    echo "exit code $?"`);
  expect(output.match(/^\d(?=\. )/gm)?.at(-1)).toBe(String(row.step));
  expect(output).toContain("exit code 1");
  expect(output.includes("sudo sysctl fs.inotify.max_user_instances=512")).toBe(row.isNamed);
});

test("after Ctrl+C, the demo doesn't blame the inotify limit", () => {
  const output = run("LIMIT=128 PATH=~/interrupted:~/limit:~/fakes:$PATH scripts/demo; echo $?");
  expect(output).toMatch(/^1\. .*\n130\n$/);
});
