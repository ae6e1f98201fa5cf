import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import type { FileObjects } from "../diagnosis/proposal/files.ts";
import { readManifestFiles } from "./manifest-files.ts";
import { parseManifests } from "./manifests.ts";

const POOL = `apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: lan
spec:
  addresses:
    - 10.0.0.0/24
  autoAssign: false
`;
const METADATA = { name: "lan" };
const SPEC = { addresses: ["10.0.0.0/24"], autoAssign: false };
const ITEM = { metadata: METADATA, spec: SPEC };
const OBJECT = { apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", ...ITEM };

const parse = (text: string): FileObjects => parseManifests([{ name: "lb.yaml", text }], "lb");

test.each([
  ["clean YAML", POOL],
  ["a byte order mark", `\uFEFF${POOL}`],
  ["CRLF", `---\n${POOL}---\n`.replaceAll("\n", "\r\n")],
  ["comments", `# Pools\n${POOL.replaceAll("\n", " # why\n")}`],
  ["empty documents", `---\n---\n# Source: a.yaml\n---\n${POOL}---\n\n...\n`],
  ["a boolean of YAML 1.1", POOL.replace("false", "no")],
  [
    "a closing bracket below its key",
    POOL.replace("\n    - 10.0.0.0/24", " [\n    10.0.0.0/24\n  ]"),
  ],
  ["a binary value", `${POOL}data: !!binary /w==\n`],
  ["a merge key", POOL.replace("autoAssign: false", "<<: { autoAssign: false }")],
  ["JSON with a byte order mark and tabs", `\uFEFF${JSON.stringify(OBJECT, undefined, "\t")}`],
  ["a List", JSON.stringify({ apiVersion: "v1", kind: "List", items: [OBJECT] })],
  [
    "a list of one kind",
    JSON.stringify({ apiVersion: OBJECT.apiVersion, kind: "IPAddressPoolList", items: [ITEM] }),
  ],
])("reads %s", (_, text) => {
  const object = { metadata: { ...METADATA, namespace: "lb" }, spec: SPEC };
  expect(parse(text)).toEqual({
    manifests: [{ list: "pools", object, lacksNamespace: true }],
    others: [],
  });
});

test("skips other kinds, also a Service of another group", () => {
  const text =
    "{ apiVersion: serving.knative.dev/v1, kind: Service }\n---\n{ apiVersion: v1, kind: Pod }";
  expect(parse(text)).toMatchObject({
    manifests: [],
    others: [{ kind: "Service" }, { kind: "Pod" }],
  });
});

const SERVICE = "apiVersion: v1\nkind: Service\nmetadata:\n  name: web\n";

test.each([
  [POOL.replace("  autoAssign", "\tautoAssign"), /lb.yaml, line 8: /],
  [`${POOL}${POOL}`, /lb.yaml, line 9: duplicated mapping key/],
  [`---\n---\n${POOL}---\nreplicas: 3\n`, /line 12: .* apiVersion is missing/],
  [`${POOL}---\n${POOL.replace("false", "{{ .Values.auto }}")}`, /line 10: .* render it first/],
  ["just text", /line 1: .* the object must be a map/],
  [POOL.replace("IPAddressPool", "IPAdressPool"), /"IPAdressPool" isn't one of Herald's/],
  [POOL.replace("name: lan", "nme: lan"), /metadata.name is missing/],
  [`${SERVICE}  labels: { public: yes }\nspec: {}`, /metadata.labels.public must be a string/],
  [`${SERVICE}spec: { type: Loadbalancer }`, /spec.type must be one of .*LoadBalancer/],
  [`${SERVICE}spec: { externalTrafficPolicy: local }`, /one of Cluster, Local\. Correct/],
  [`${SERVICE}spec: { ports: 80 }`, /spec.ports must be a list/],
])("names the file and the line of a mistake: %#", (text, message) => {
  expect(() => parse(text)).toThrow(message);
});

test("an unquoted community is a string, and no number in base 60", () => {
  const text = `${POOL}  communities: [65000:10, 1_000]`;
  expect(parse(text).manifests[0]?.object.spec).toMatchObject({ communities: ["65000:10", 1000] });
});

test("outside Herald's resources, the last of two equal keys counts", () => {
  const map = SERVICE.replace("Service", "ConfigMap");
  const labels = "  labels: { team: a, team: b }\n";
  const text = `${map}${labels}---\n${SERVICE}${labels}spec: {}`;
  expect(parse(text)).toMatchObject({
    manifests: [{ object: { metadata: { labels: { team: "b" } } } }],
    others: [{ kind: "ConfigMap" }],
  });
});

function aliases(levels: number, leaf = "1"): string {
  const lines = Array.from(
    { length: levels },
    (_, at) => `  l${at + 1}: &l${at + 1} [${`*l${at}, `.repeat(10)}]\n`,
  );
  return `${POOL}  l0: &l0 ${leaf}\n${lines.join("")}`;
}

test.each([
  ["nested ones", aliases(9)],
  ["those of many documents", `${aliases(4)}---\n`.repeat(20)],
  ["those of a long text", aliases(4, "x".repeat(10_000))],
  ["a cycle", `${POOL}  loop: &loop [*loop]`],
])("refuses too many aliases: %s", (_, text) => {
  expect(parse(aliases(4)).manifests).toHaveLength(1);
  expect(() => parse(text)).toThrow(/line \d+: aliases repeat more than 100,000 values/);
});

test.each(["*s3cret", "!s3cret", "!!s3cret", "!s3!cret", "!s3^cret"])(
  "doesn't repeat the password %s, which lacks its quotes",
  (password) => {
    const read = (): FileObjects => parse(`spec:\n  password: ${password}\n`);
    expect(read).toThrow(/line 2: .* in quotes/);
    expect(read).not.toThrow(/s3/);
  },
);

test("reads a file, the manifests of a directory, and standard input", async () => {
  const folder = mkdtempSync(join(tmpdir(), "herald-manifests-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "sub.yaml"));
  for (const name of ["b.yml", "a.json", "README.md", "sub.yaml/c.yaml"]) {
    writeFileSync(join(folder, name), name);
  }
  const stdin = (): Readable => Readable.from(["piped"]);
  const read = async (path: string, recursive = false): Promise<string[]> =>
    (await readManifestFiles(path, { recursive, stdin })).map(({ text }) => text);

  expect(await read(folder)).toEqual(["a.json", "b.yml"]);
  expect(await read(folder, true)).toEqual(["a.json", "b.yml", "sub.yaml/c.yaml"]);
  expect(await read(join(folder, "README.md"))).toEqual(["README.md"]);
  expect(await read("-")).toEqual(["piped"]);
  await expect(read(join(folder, "none"))).rejects.toThrow(/Can't read .*none/);
});

test.each([
  ["UTF-8", Buffer.from(`\uFEFF${POOL}`)],
  ["UTF-16LE", Buffer.from(`\uFEFF${POOL}`, "utf16le")],
  ["UTF-16BE", Buffer.from(`\uFEFF${POOL}`, "utf16le").swap16()],
])("reads %s with a byte order mark, as kubectl does", async (_, bytes) => {
  const stdin = (): Readable => Readable.from([bytes]);
  expect(await readManifestFiles("-", { recursive: false, stdin })).toMatchObject([{ text: POOL }]);
});
