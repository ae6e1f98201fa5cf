/** Lets the user run `kubectl`, `kubectl herald`, and `on-client` in another terminal. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConnectionFlags } from "../../cli/context.ts";
import { readToken, writeKubeconfig } from "../cluster/control-plane.ts";
import { labFolder } from "../cluster/state.ts";
import { CLIENT, type Lab } from "../lab.ts";
import { NODE, programPath, searchPath } from "../programs.ts";

/** The playground for which `writeUserTools` writes the tools, and where it writes them. */
export interface UserToolsOptions {
  readonly lab: Lab;
  /** A directory that only the user can read, with Herald's programs in `dist`. */
  readonly folder: string;
  /** The URL of the API server on the user's machine. */
  readonly server: string;
}

/** How the user reaches the playground from another terminal. */
export interface UserTools {
  /** The shell command that puts the kubeconfig and the commands into the user's environment. */
  readonly setUp: string;
  /** The flags with which kubectl reaches the playground without that command. */
  readonly flags: ConnectionFlags;
}

/** Writes a kubeconfig and the three commands to the directory. */
export function writeUserTools({ lab, folder, server }: UserToolsOptions): UserTools {
  const kubeconfig = join(folder, "kubeconfig");
  const ofLab = labFolder(lab.name);
  writeKubeconfig({ folder: ofLab, path: kubeconfig, token: readToken(ofLab), server });

  const bin = join(folder, "bin");
  mkdirSync(bin);
  symlinkSync(programPath("kubectl"), join(bin, "kubectl"));
  // The machine's own Node.js can be too old for the plugin.
  const plugin = `exec ${quoted(NODE)} ${quoted(join(folder, "dist/kubectl-herald"))} "$@"`;
  writeFileSync(join(bin, "kubectl-herald"), `#!/bin/sh\n${plugin}\n`, { mode: 0o755 });

  const onClient = [
    `env PATH=${quoted(searchPath())} no_proxy='*'`,
    quoted(join(folder, "enter")),
    `nsenter --net=/run/netns/${lab.namespace(CLIENT)}`,
  ];
  const onClientScript = `#!/bin/sh\nexec ${onClient.join(" ")} "$@"\n`;
  writeFileSync(join(bin, "on-client"), onClientScript, { mode: 0o755 });

  const script = join(folder, "env");
  const variables = [
    `KUBECONFIG=${quoted(kubeconfig)}`,
    `KUBECACHEDIR=${quoted(join(folder, "cache"))}`,
    `PATH=${quoted(bin)}:"$PATH"`,
  ];
  writeFileSync(script, `export ${variables.join(" ")}\n`);
  return { setUp: `. ${quoted(script)}`, flags: { kubeconfig, context: "lab" } };
}

/** Quotes a path for the shell, if it has special characters. */
function quoted(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", String.raw`'\''`)}'`;
}
