import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { parseSpeakerFlags } from "./flags.ts";
import { parseMembership, type ParsedMembership } from "./membership-settings.ts";

const REQUIRED = ["--ml-bindaddr=172.20.0.11", "--ml-labels=app=metallb,component=speaker"];

function choose(
  argv: readonly string[],
  files: Readonly<Record<string, string | Error>> = {},
): ParsedMembership {
  const parsed = parseSpeakerFlags(["--node-name=node1", ...argv], {});
  if (parsed.kind !== "run") throw new Error(JSON.stringify(parsed));
  const readFile = (path: string): string | undefined => {
    const found = files[path];
    if (found instanceof Error) throw found;
    return found;
  };
  return parseMembership(parsed.values, { readFile, bootUnixMs: 1_700_000_000_123 });
}

describe("parseMembership", () => {
  test("takes the address, the labels, and the other flags", () => {
    expect(
      choose([
        ...REQUIRED,
        "--ml-bindport=7947",
        "--ml-wan-config",
        "--failback=rank",
        "--profile=fast",
      ]),
    ).toEqual({
      kind: "valid",
      family: "IPv4",
      labels: "app=metallb,component=speaker",
      encrypted: false,
      settings: {
        bindAddress: "172.20.0.11",
        bindPort: 7947,
        keys: [],
        profile: "fast",
        failback: "rank",
        bootUnixMs: 1_700_000_000_123,
      },
    });
  });

  test("converts the address to its canonical form", () => {
    expect(choose(["--ml-bindaddr=FD00:20:0::0011", "--ml-labels=a=b"])).toMatchObject({
      kind: "valid",
      family: "IPv6",
      settings: { bindAddress: "fd00:20::11" },
    });
  });

  test.each(["0.0.0.0", "::"])("binds to the node's address instead of %s", (address) => {
    const args = [`--ml-bindaddr=${address}`, "--host=172.20.0.11", "--ml-labels=a=b"];
    expect(choose(args)).toMatchObject({
      family: "IPv4",
      settings: { bindAddress: "172.20.0.11" },
    });
  });

  test.each(["node1.example", "0.0.0.0", "::", "172.20.0.11:7946"])(
    "refuses to bind to %s",
    (address) => {
      expect(choose([`--ml-bindaddr=${address}`, "--ml-labels=a=b"])).toMatchObject({
        kind: "error",
        message: expect.stringContaining("--ml-bindaddr"),
      });
    },
  );

  test("makes a key of the secret's text, however long it is", () => {
    const text = "AAECAwQFBgcICQoLDA0ODw";
    const choice = choose([...REQUIRED, "--ml-secret-key-path=/etc/ml_secret_key"], {
      "/etc/ml_secret_key/secretkey": text,
    });
    const expected = createHash("sha256").update(text).digest();
    expect(choice).toMatchObject({ kind: "valid", encrypted: true });
    expect(
      choice.kind === "valid" &&
        choice.settings.keys.map((key) => Buffer.from(key).toString("hex")),
    ).toEqual([expected.toString("hex")]);
  });

  test("a second key comes after the first one", () => {
    const choice = choose([...REQUIRED, "--ml-secret-key-path=/keys"], {
      "/keys/secretkey": "a".repeat(32),
      "/keys/secondkey": "b".repeat(32),
    });
    expect(choice.kind === "valid" && choice.settings.keys.map((key) => Buffer.from(key))).toEqual(
      ["a", "b"].map((letter) => createHash("sha256").update(letter.repeat(32)).digest()),
    );
  });

  test("doesn't encrypt with an empty secret, and rejects a missing or unreadable file", () => {
    const argv = [...REQUIRED, "--ml-secret-key-path=/keys/"];
    expect(choose(argv, { "/keys/secretkey": "" })).toMatchObject({
      kind: "valid",
      encrypted: false,
      settings: { keys: [] },
    });
    expect(choose(argv)).toEqual({
      kind: "error",
      message: "--ml-secret-key-path: there is no file /keys/secretkey",
    });
    expect(
      choose(argv, { "/keys/secretkey": new Error("EACCES: permission denied") }),
    ).toMatchObject({
      kind: "error",
      message: expect.stringMatching(/\/keys\/secretkey can't be read: EACCES/),
    });
  });
});
