import { expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import { decodeMessage, encodeMessage } from "../../speaker/election/messages/message.ts";
import {
  createProbeToken,
  decodeLeaderToken,
  encodeLeaderToken,
  readToken,
} from "../../speaker/layer2/probe-token.ts";
import { digestOf, LEADERS, MESSAGES } from "./messages.ts";
import { readSamples, readSamplesOfAllVersions } from "./samples.ts";

type Recordings = Readonly<Record<string, readonly string[]>>;

const { encrypted, plain, digest, tokens } = readSamples<{
  encrypted: Recordings;
  plain: Recordings;
  digest: number;
  tokens: { probe: string; replies: string[] };
}>("0.1.0/datagrams.yaml");
const KEY = new Uint8Array(32).fill(1);
const ALL = Object.entries(MESSAGES);

function datagramsOf(recordings: Recordings, name: string): Buffer[] {
  return (recordings[name] ?? []).map((text) => Buffer.from(text, "base64"));
}

/**
 * Returns what must be equal in two datagrams. That leaves out the message's number, which is
 * random, and the order of its fields.
 */
function contentOf(datagram: Uint8Array): object {
  const bytes = Buffer.from(datagram);
  const message: unknown = JSON.parse(bytes.toString("utf8", 10));
  return { start: bytes.toString("hex", 0, 2), part: bytes.toString("hex", 6, 10), message };
}

test.each(ALL)("a speaker reads the %s of 0.1.0", (name, message) => {
  const envelopes = new Envelopes([KEY], seededRandom(1));
  const opened = datagramsOf(encrypted, name).map((datagram) => envelopes.open("", datagram));
  expect(opened.at(-1)).toEqual(message);
});

test.each(ALL.filter(([name]) => name in plain))(
  "a speaker writes its %s for 0.1.0",
  (name, message) => {
    const written = new Envelopes([], seededRandom(1)).pack(message);
    // More fields are fine, because 0.1.0 skips them.
    expect(written.map(contentOf)).toMatchObject(datagramsOf(plain, name).map(contentOf));
  },
);

/** 0.2.0 publishes this field, and treats a member without it as one of 0.1.0. */
const withoutKubeProxy = (key: string, value: unknown): unknown =>
  key === "kubeProxy" ? undefined : value;

test.each(
  readSamplesOfAllVersions<object>("messages.yaml").flatMap((each) => Object.entries(each)),
)("a speaker drops no field of the JSON text of %s", (_, sample: object) => {
  const message = decodeMessage(JSON.stringify(sample)) ?? expect.unreachable();
  const expected = JSON.parse(JSON.stringify(sample, withoutKubeProxy)) as object;
  expect(JSON.parse(encodeMessage(message))).toMatchObject(expected);
});

test("a speaker has the digest of 0.1.0 for the same records", () => {
  // With another one, the two versions would exchange all their records again and again.
  expect(digestOf(MESSAGES.gossip.records)).toBe(digest);
});

test("a speaker reads and writes the tokens of 0.1.0 in ARP and NDP", () => {
  const read = (hex: string): Uint8Array =>
    readToken(Buffer.from(hex, "hex")) ?? expect.unreachable();
  const hexOf = (token: Uint8Array): string => Buffer.from(token).toString("hex");
  const probe = read(tokens.probe);
  expect(hexOf(createProbeToken({ next: () => 0.5 }))).toBe(tokens.probe);
  expect(tokens.replies.map((reply) => decodeLeaderToken(read(reply), probe))).toEqual(LEADERS);
  expect(LEADERS.map((leader) => hexOf(encodeLeaderToken(probe, leader)))).toEqual(tokens.replies);
});
