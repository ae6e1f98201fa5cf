import { expect, it } from "vitest";
import { loadVectors } from "../../test/vectors/load.ts";
import { MessageStream, MessageType } from "./message-stream.ts";
import { decodeOpen, encodeOpen } from "./open-message.ts";

function read(chunks: readonly Uint8Array[]): unknown[] {
  const stream = new MessageStream();
  return chunks.flatMap((chunk) =>
    [...stream.push(chunk)].map(({ type, body }) =>
      type === MessageType.open ? decodeOpen(body) : { type },
    ),
  );
}

it.each(loadVectors("bgp").map((vector) => [vector.name, vector] as const))(
  "reads what %s sends, wherever the stream is cut",
  (_name, { bytes, decoded }) => {
    expect(read([bytes])).toEqual(decoded);
    for (let cut = 1; cut < bytes.length; cut++) {
      expect(read([bytes.subarray(0, cut), bytes.subarray(cut)])).toEqual(decoded);
    }
  },
);

it("writes an OPEN that it reads again", () => {
  const open = {
    asn: 4_200_000_000,
    holdTimeSeconds: 90,
    identifier: 1,
    families: ["IPv4", "IPv6"],
    fourOctetAsn: true,
    extendedNextHop: true,
    gracefulRestart: { isRestarting: true, seconds: 120 },
  } as const;
  expect(decodeOpen(encodeOpen(open))).toEqual(open);
});
