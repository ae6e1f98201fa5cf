import { once } from "node:events";
import { createServer } from "node:http";
import https from "node:https";
import { type AddressInfo, type Server, Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { issueCertificate } from "../../lib/server/certificates.ts";
import { askByHttp } from "./speaker-probe.ts";

/** Makes the server listen on a free port of the loopback interface, and returns that port. */
async function listen(server: Server): Promise<number> {
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

test.each([
  ["the ID of a speaker", 200, "1234\n", "1234"],
  ["nothing for another program", 404, "not found\n", undefined],
  ["nothing for an oversized response", 200, "x".repeat(1_000_000), undefined],
])("returns %s", async (_, code, body, expected) => {
  const clock = new FakeClock();
  const server = createServer((_request, response) => response.writeHead(code).end(body));
  const port = await listen(server);
  expect(await askByHttp("127.0.0.1", { port, scheme: "HTTP" }, clock)).toBe(expected);
  expect(await askByHttp("127.0.0.1", { port, scheme: "HTTPS" }, clock)).toBeUndefined();
});

test("waits for a busy speaker once it has accepted the connection", async () => {
  const clock = new FakeClock();
  const server = createServer((_request, response) => {
    void clock.advance(1_000).then(() => response.end("1234"));
  });
  const port = await listen(server);
  expect(await askByHttp("127.0.0.1", { port, scheme: "HTTP" }, clock)).toBe("1234");
});

test("accepts a speaker's self-signed certificate", async () => {
  const issued = await issueCertificate({ names: ["speaker"] });
  const keys = { cert: issued.certificatePem, key: issued.privateKeyPem };
  const server = https.createServer(keys, (_request, response) => response.end("1234"));
  const port = await listen(server);
  expect(await askByHttp("127.0.0.1", { port, scheme: "HTTPS" }, new FakeClock())).toBe("1234");
});

test("gives up on a lost SYN long before the kernel would repeat it", async () => {
  const connect = vi.spyOn(Socket.prototype, "connect").mockImplementation(function (this: Socket) {
    return Object.assign(this, { connecting: true });
  });
  onTestFinished(() => connect.mockRestore());
  const clock = new FakeClock();
  const onResult = vi.fn();
  void askByHttp("127.0.0.1", { port: 1, scheme: "HTTP" }, clock).then(onResult);
  await clock.advance(200);
  expect(onResult).toHaveBeenCalledWith(undefined);
});
