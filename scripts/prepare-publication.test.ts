/** Runs the command on a copy of the real pages, so a page that it would get wrong fails here. */

import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { heraldVersion } from "../lib/runtime/version.ts";
import { pageBlocks } from "../test/lab/page-commands.ts";

const ROOT = join(import.meta.dirname, "..");
const SCRIPT = "scripts/prepare-publication.ts";
const PAGES = globSync(["*.md", "{charts,docs}/**/*.md"], { cwd: ROOT });
const INSTALL = "docs/guides/install.md";

function copy(): string {
  const root = mkdtempSync(join(tmpdir(), "herald-publication-"));
  const others = [
    "{.oxfmtrc.json,package.json,Dockerfile}",
    "{charts/herald/Chart.yaml,charts/herald/dashboards/*,lib/documentation.ts}",
    "scripts/prepare-*",
    "test/{chart,kind}/*.ts",
  ];
  for (const file of [...PAGES, ...globSync(others, { cwd: ROOT })]) {
    cpSync(join(ROOT, file), join(root, file));
  }
  symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
  return root;
}

function prepare(root: string, owner: string): { status: number | null; stderr: string } {
  const command = [join(root, SCRIPT), owner];
  const { status, stderr } = spawnSync(process.execPath, command, { encoding: "utf8" });
  return { status, stderr };
}

function read(root: string, file: string): string {
  return readFileSync(join(root, file), "utf8");
}

/** The first block of commands on the page that installs Herald in the reader's own cluster. */
function installation(root: string, page: string): string | undefined {
  return pageBlocks(read(root, page)).find(
    ({ text }) => /helm install herald oci|make deploy/.test(text) && !text.includes("kind create"),
  )?.text;
}

test("only the installation guide explains the registry's token", () => {
  expect(PAGES.filter((page) => read(ROOT, page).includes("write:packages"))).toEqual([INSTALL]);
});

test("the README has the commands of the installation guide, which the tests on kind run", () => {
  expect(installation(ROOT, "README.md")).toContain("make deploy");
  expect(installation(ROOT, "README.md")).toBe(installation(ROOT, INSTALL));
});

test.each([
  ["an owner that is a URL", "github.com/example", "", "Name the user"],
  ["half a passage", "example", "<!-- until published -->\n", "docs/faq.md has an incomplete"],
])("%s changes nothing", (_what, owner, addition, message) => {
  const root = copy();
  onTestFinished(() => rmSync(root, { recursive: true }));
  appendFileSync(join(root, "docs/faq.md"), addition);
  expect(prepare(root, owner)).toEqual({ status: 2, stderr: expect.stringContaining(message) });
  expect(read(root, "README.md")).toBe(read(ROOT, "README.md"));
});

describe("after the command", () => {
  let root: string;
  beforeAll(() => {
    root = copy();
    expect(prepare(root, "Example-Org")).toEqual({ status: 0, stderr: "" });
  });
  afterAll(() => rmSync(root, { recursive: true }));

  test("no placeholder remains, except for the reader's own registry and repository", () => {
    const own = /REGISTRY=\S+|github\.com\/your-name/g;
    const obsolete = /OWNER|REGISTRY|your-name|(until|once) published|prepare-publication/;
    const lines = PAGES.flatMap((page) => read(root, page).split("\n"));
    expect(lines.filter((line) => obsolete.test(line.replaceAll(own, "")))).toEqual([]);
    expect(globSync("scripts/*", { cwd: root })).toEqual([]);
  });

  test.each(["README.md", INSTALL])("%s leads with helm install", (page) => {
    const { version } = JSON.parse(read(root, "package.json")) as { version: string };
    const command = installation(root, page);
    expect(command).toContain(
      `helm install herald oci://ghcr.io/example-org/herald --version ${version} `,
    );
    expect(command).toContain("layer2Addresses");
  });

  test("the plugin's guide leads with a download", () => {
    const blocks = pageBlocks(read(root, "docs/guides/use-the-kubectl-plugin.md"));
    expect(blocks.find(({ text }) => /kubectl-herald|install-plugin/.test(text))?.text).toContain(
      "https://github.com/Example-Org/herald/releases/latest/download/kubectl-herald_linux_amd64",
    );
  });

  test("the README still has the command of the installation guide", () => {
    expect(installation(root, "README.md")).toBe(installation(root, INSTALL));
  });

  test("no guide needs a file of the repository without a link to it", () => {
    const path = /[ `](examples\/|crds\/|charts\/herald\/)/;
    const guides = PAGES.filter((page) => page.startsWith("docs/guides/"));
    expect(guides.filter((page) => path.test(read(root, page)))).toEqual([]);
  });

  test("the programs, the chart, and the image name the repository", () => {
    const home = "https://github.com/Example-Org/herald";
    const print = `console.log((await import("./lib/documentation.ts")).pageUrl("faq.md"))`;
    const { stdout } = spawnSync(process.execPath, ["-e", print], { cwd: root, encoding: "utf8" });
    expect(stdout).toBe(`${home}/blob/v${heraldVersion}/docs/faq.md\n`);
    expect(read(root, "charts/herald/Chart.yaml")).toContain(`\nhome: ${home}\n`);
    expect(read(root, "charts/herald/dashboards/herald.json")).not.toMatch(/[^/]docs\//);
    expect(read(root, "Dockerfile")).toContain(`org.opencontainers.image.source=${home} `);
  });

  test("neither README nor the page for kind needs a clone to install the chart", () => {
    expect(read(root, "docs/guides/try-on-kind.md")).not.toMatch(/docker build|charts\/herald/);
    expect(read(root, "README.md")).not.toMatch(/docker build|charts\/herald/);
    expect(read(root, "charts/herald/README.md")).not.toMatch(/[^/]docs\//);
  });

  test.each([
    ["Change a setting", "docs/guides/upgrade-and-uninstall.md"],
    ["Without the operator", "docs/guides/monitor.md"],
  ])("the command below %j needs no clone", (heading, page) => {
    const blocks = pageBlocks(read(root, page)).filter(({ language }) => language === "sh");
    const command = blocks.find(({ headings }) => headings.includes(heading));
    expect(command?.text).toContain(" herald oci://ghcr.io/example-org/herald ");
  });

  test("the steps of the first release that follow the command stay", () => {
    expect(read(root, "docs/contributing/releasing.md")).toContain("## Publish for the first time");
  });

  test("no other page asks users to build or push an image", () => {
    const building = PAGES.filter((page) => /docker login|make publish/.test(read(root, page)));
    expect(building.filter((page) => !page.includes("contributing/"))).toEqual([INSTALL]);
  });

  test("each link to a heading still leads to one", () => {
    const links = PAGES.flatMap((page) =>
      [...read(root, page).matchAll(/\]\(([\w./-]*)#([\w-]+)\)/g)].map(([, path, anchor = ""]) => ({
        target: path ? join(dirname(page), path) : page,
        anchor,
      })),
    );
    const anchorsOf = (page: string): string[] =>
      [...read(root, page).matchAll(/^#+ (.*)/gm)].map(([, title = ""]) =>
        title
          .toLowerCase()
          .replaceAll(/[^\w -]/g, "")
          .replaceAll(" ", "-"),
      );
    expect(links).not.toEqual([]);
    expect(links.filter(({ target, anchor }) => !anchorsOf(target).includes(anchor))).toEqual([]);
  });

  test("the tests of the guides look for the same chart as the guides", () => {
    const chart = "oci://ghcr.io/example-org/compat/metallb";
    expect(read(root, "docs/guides/migrate-from-metallb.md")).toContain(chart);
    expect(read(root, "test/kind/switch.ts")).toContain(chart);
  });
});
