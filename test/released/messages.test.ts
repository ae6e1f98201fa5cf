import { expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import { MESSAGES } from "./messages.ts";
import { readSamples } from "./samples.ts";

type Recordings = Readonly<Record<string, readonly string[]>>;

const { encrypted, plain } =
  readSamples<Record<"encrypted" | "plain", Recordings>>("0.1.0/datagrams.yaml");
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
