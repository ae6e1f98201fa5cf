import { expect, test } from "vitest";
import { claimOf, infoOf, macOf } from "../context-fake.ts";
import { decodeMessage, encodeMessage, MAX_CLAIMS, type Message } from "./message.ts";

const claims = [claimOf("releasing", { successor: "b" })];
const update = { publisher: "a", base: 0, version: 1, info: infoOf("a"), claims, removed: [] };
const message: Message = { sender: "a", records: [], body: { kind: "update", update } };

function decodeWith(part: string, replacement: string): Message | undefined {
  return decodeMessage(encodeMessage(message).replace(part, replacement));
}

test.each([
  ["a field", '"sender"', '"new":1,"sender"'],
  ["a claim on no address", '"claims":[', '"claims":[{"address":"x","state":"leader","term":1},'],
])("a speaker skips %s that it doesn't know", (_, part, replacement) => {
  expect(decodeWith(part, replacement)).toEqual(message);
});

test.each([
  ["an unknown kind", '"kind":"update"', '"kind":"new"'],
  ["an empty name", '"sender":"a"', '"sender":""'],
  ["a long name", '"sender":"a"', `"sender":"${"a".repeat(254)}"`],
  ["a negative version", '"version":1', '"version":-1'],
  ["an address that isn't canonical", "10.0.0.1/24", "FD00::1/64"],
  ["a long IPv4 prefix", "/24", "/33"],
  ["a long IPv6 prefix", "10.0.0.1/24", "fd00::1/129"],
  ["no prefix", "/24", ""],
  ["two prefixes", "/24", "/24/x"],
  ["a flood of values", '"sender"', `"new":[${"0,".repeat(200_000)}0],"sender"`],
  ["a MAC address that isn't one", macOf("a"), "x"],
])("a speaker refuses a message with %s", (_, part, replacement) => {
  expect(decodeWith(part, replacement)).toBeUndefined();
});

test("a speaker reads the longest list of claims", () => {
  const claim = claimOf("releasing", { successor: "b", mac: macOf("b") });
  const all = { ...update, claims: Array.from({ length: MAX_CLAIMS }, () => claim) };
  const text = encodeMessage({ ...message, body: { kind: "update", update: all } });
  expect(decodeMessage(text)?.body).toHaveProperty("update.claims.length", MAX_CLAIMS);
});
