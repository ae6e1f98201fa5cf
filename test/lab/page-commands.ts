/**
 * Runs the commands of a documentation page on a cluster, exactly as the page prints them:
 *
 *     const page = new PageCommands(lab, "docs/guides/upgrade-and-uninstall.md", {
 *       "192.168.1.240": "172.20.255.200",
 *     });
 *     await page.run("Upgrade"); // runs the commands below that heading, returns the output
 *     page.close();
 *
 * In the page, a fenced block marked `sh` is run, and a block with `title="pool.yaml"` is saved as
 * that file. Other blocks are only read. The third argument lists the words that differ in the lab,
 * such as addresses; each has to occur in what is run. Commands run on the lab's client, in a
 * directory with the files of the checkout. `ssh NODE`, `sudo`, and `kubectl herald` work there.
 */
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { CHECKOUT, programPath } from "../../lab/programs.ts";
import type { KindLab } from "../kind/kind-lab.ts";

/** The guides for the switch from MetalLB, and for the way back. */
export const SWITCH_PAGES = [
  "docs/guides/migrate-from-metallb.md",
  "docs/guides/go-back-to-metallb.md",
] as const;

/** A fenced block of a Markdown page. */
export interface PageBlock {
  /** The first word after the fence: `sh`, `yaml`, ...; empty when there is none. */
  readonly language: string;
  /** The file name that the reader saves the block as, from `title="..."` after the language. */
  readonly file?: string;
  readonly text: string;
  /** The headings of the sections that contain the block, the outermost first. */
  readonly headings: readonly string[];
  /** The line number of the opening fence, counted from 1. */
  readonly line: number;
}

/**
 * Returns the fenced code blocks of a Markdown page, in order. Blocks inside lists lose their
 * indentation. Blocks inside HTML comments are left out, because readers don't see them.
 */
export function pageBlocks(markdown: string): PageBlock[] {
  const blocks: PageBlock[] = [];
  let headings: string[] = [];
  let open:
    | {
        readonly indent: string;
        readonly fence: string;
        readonly info: string;
        readonly line: number;
        readonly lines: string[];
      }
    | undefined;
  const visible = markdown.replaceAll(/<!--.*?-->/gs, (text) => text.replaceAll(/[^\n]/g, ""));
  for (const [index, line] of visible.split("\n").entries()) {
    if (open !== undefined) {
      if (line.trim() !== open.fence) {
        open.lines.push(
          line.startsWith(open.indent) ? line.slice(open.indent.length) : line.trimStart(),
        );
        continue;
      }
      const file = /\btitle="([^"]+)"/.exec(open.info)?.[1];
      blocks.push({
        language: open.info.split(" ")[0] ?? "",
        ...(file === undefined ? {} : { file }),
        text: open.lines.map((each) => `${each}\n`).join(""),
        headings,
        line: open.line,
      });
      open = undefined;
      continue;
    }
    const [, indent, fence, info = ""] = /^( *)(`{3,})(.*)$/.exec(line) ?? [];
    if (indent !== undefined && fence !== undefined) {
      open = { indent, fence, info: info.trim(), line: index + 1, lines: [] };
    }
    const [, marks, title] = /^(#+) +(.*?) *$/.exec(line) ?? [];
    if (marks !== undefined && title !== undefined) {
      headings = [...headings.slice(0, marks.length - 1), title];
    }
  }
  return blocks;
}

/**
 * A place where a page's commands can run with access to a cluster, such as the client of the kind
 * cluster.
 */
export interface Terminal extends Pick<KindLab, "kubeconfig" | "exec"> {
  /** Path of Helm. The default is Helm 3. */
  readonly helmPath?: string;
}

/**
 * Runs the commands of one documentation page, section by section. The page's files and commands
 * share a temporary directory.
 */
export class PageCommands {
  readonly #lab: Terminal;
  readonly #page: string;
  readonly #blocks: readonly PageBlock[];
  readonly #folder = mkdtempSync(join(tmpdir(), "herald-page-"));

  /**
   * @param pages its path in the repository, or the paths of pages that a reader follows in turn
   * @param replacements words of the page that are different in the lab
   * @throws Error when the page doesn't contain one of these words
   */
  constructor(
    lab: Terminal,
    pages: string | readonly string[],
    replacements: Readonly<Record<string, string>> = {},
  ) {
    const paths = [pages].flat();
    const page = paths.join(" and ");
    this.#lab = lab;
    this.#page = page;
    const blocks = paths
      .flatMap((path) => pageBlocks(readFileSync(join(CHECKOUT, path), "utf8")))
      .filter(({ language, file }) => language === "sh" || file !== undefined);
    for (const word of Object.keys(replacements)) {
      if (!blocks.some(({ text }) => text.includes(word))) {
        throw new Error(
          `No command or file of ${page} contains ${JSON.stringify(word)}: ` +
            "correct the replacements of the test.",
        );
      }
    }
    this.#blocks = blocks.map((block) => ({
      ...block,
      text: Object.entries(replacements).reduce(
        (text, [word, inLab]) => text.replaceAll(word, inLab),
        block.text,
      ),
    }));
    for (const entry of readdirSync(CHECKOUT)) {
      symlinkSync(join(CHECKOUT, entry), join(this.#folder, entry));
    }
    const plugin = `#!/bin/sh\nexec '${process.execPath}' '${CHECKOUT}/cli/main.ts' "$@"\n`;
    writeFileSync(join(this.#folder, "kubectl-herald"), plugin, { mode: 0o755 });
  }

  /**
   * Saves the files below a heading, then runs the commands in one shell.
   *
   * @param toScript returns the script that runs one block of commands
   * @returns what they printed
   * @throws Error with the output when one fails
   */
  async run(heading: string, toScript = (block: string): string => block): Promise<string> {
    const blocks = this.#blocks.filter(({ headings }) => headings.includes(heading));
    if (blocks.length === 0) {
      throw new Error(
        `${this.#page} has no commands below the heading ${JSON.stringify(heading)}.`,
      );
    }
    for (const { file, text } of blocks) {
      if (file === undefined) continue;
      const path = join(this.#folder, file);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
    const commands = blocks
      .filter(({ language }) => language === "sh")
      .map(({ text }) => toScript(text))
      .join("");
    const { code, stdout, stderr } = await this.#lab.exec("client", [
      "bash",
      "-c",
      `${this.#preparation()}\nset -x\n${commands}`,
    ]);
    if (code !== 0) {
      throw new Error(
        `${this.#page}, ${JSON.stringify(heading)}: exit code ${code}\n${stdout}\n${stderr}`,
      );
    }
    return stdout;
  }

  /** Removes the directory. */
  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /**
   * Shell code that sets up the reader's environment: kubectl and Helm, the kubeconfig, and
   * stand-ins for `sudo` and for `ssh` to a node.
   */
  #preparation(): string {
    const { helmPath = programPath("helm") } = this.#lab;
    const path = `${dirname(helmPath)}:${dirname(programPath("kubectl"))}`;
    return `set -e -o pipefail
cd ${this.#folder}
export KUBECONFIG=${this.#lab.kubeconfig} PATH=${path}:${this.#folder}:$PATH
sudo() { "$@"; }
ssh() {
  local node=$1; shift
  docker exec --interactive "$node" bash -c "$(declare -f sudo); $*"
}`;
  }
}
