import { afterEach, expect, test } from "vitest";
import { startHealthServer, type HttpServer } from "./http-server.ts";

const host = "127.0.0.1";
const open: HttpServer[] = [];
afterEach(async () => {
  for (const server of open.splice(0)) await server.close();
});

test("health probes return the results of the checks", async () => {
  let problem: string | undefined = "no configuration yet";
  const server = await startHealthServer({
    host,
    port: 0,
    liveness: {},
    readiness: { config: () => problem },
  });
  open.push(server);
  const request = async (path: string, method = "GET"): Promise<[number, string]> => {
    const response = await fetch(`http://${host}:${server.port}${path}`, { method });
    return [response.status, await response.text()];
  };
  expect(await request("/healthz")).toEqual([200, "ok\n"]);
  expect(await request("/readyz")).toEqual([503, "config: no configuration yet\n"]);
  problem = undefined;
  expect(await request("/readyz?verbose")).toEqual([200, "ok\n"]);
  expect(await request("/metrics")).toEqual([404, "not found\n"]);
  expect(await request("/healthz", "POST")).toEqual([405, "only GET\n"]);
});

test("a port in use gives a clear error", async () => {
  const first = await startHealthServer({ host, port: 0, liveness: {}, readiness: {} });
  open.push(first);
  await expect(
    startHealthServer({ host, port: first.port, liveness: {}, readiness: {} }),
  ).rejects.toThrow(
    `Cannot serve health probes on 127.0.0.1:${first.port}: another process uses the port.`,
  );
});

test("serves both families by default, because a kubelet may probe over IPv6", async () => {
  const server = await startHealthServer({ port: 0, liveness: {}, readiness: {} });
  open.push(server);
  for (const address of ["127.0.0.1", "[::1]"]) {
    expect((await fetch(`http://${address}:${server.port}/healthz`)).status).toBe(200);
  }
});
