import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import tls from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { issueCertificate } from "../../lib/server/certificates.ts";
import type { Target } from "./kubelet-probe.ts";
import { type Acceptor, ProxyDetector } from "./proxy-detector.ts";

test.each<[string, Acceptor, Acceptor, boolean]>([
  ["no proxy", "remote", "nobody", false],
  ["a sidecar", "local", "local", true],
  ["a sidecar that skips the kubelets' port", "remote", "local", false],
  ["a proxy on another host", "remote", "remote", true],
])("%s", async (_, atKubelet, atClosedPort, expected) => {
  const detector = new ProxyDetector(async ({ port }) =>
    port === 10_250 ? atKubelet : atClosedPort,
  );
  expect(await detector.isProxied({ host: "node", port: 10_250 })).toBe(expected);
});

// A connection to 127.0.0.2 has another address at each end, and both are here, as with a sidecar.
describe.runIf(process.platform === "linux")("behind a sidecar", () => {
  async function listen(server: Server): Promise<Target> {
    onTestFinished(() => void server.close());
    await once(server.listen(0, "127.0.0.2"), "listening");
    return { host: "127.0.0.2", port: (server.address() as AddressInfo).port };
  }

  test("the proxy is noticed", async () => {
    const target = await listen(createServer((socket) => socket.on("data", () => socket.end())));
    expect(await new ProxyDetector().isProxied(target)).toBe(true);
  });

  test("a connection that the proxy accepts and resets is no answer", async () => {
    const server = createServer((socket) => socket.on("data", () => socket.resetAndDestroy()));
    const target = await listen(server);
    const onAnswer = vi.fn();
    new ProxyDetector().tcpProbe(target, AbortSignal.timeout(3_000), onAnswer);
    const [socket] = await once(server, "connection");
    await once(socket, "close");
    await new Promise((resolve) => setImmediate(resolve));
    expect(onAnswer).not.toHaveBeenCalled();
  });

  test("a probe goes by the last check, and doesn't read the kernel's tables again", async () => {
    const abort = new AbortController();
    const server = createServer((socket) => socket.on("data", () => abort.abort("handshake")));
    const target = await listen(server);
    const detector = new ProxyDetector(async ({ port }) =>
      port === target.port ? "remote" : "nobody",
    );
    await detector.isProxied(target);
    detector.tcpProbe(target, abort.signal, () => abort.abort("answer"));
    await once(abort.signal, "abort");
    expect(abort.signal.reason).toBe("answer");
  });

  test("the kubelet's TLS handshake is an answer", async () => {
    const { certificatePem: cert, privateKeyPem: key } = await issueCertificate({ names: ["a"] });
    const server = tls.createServer({ cert, key }, (socket) => socket.on("error", () => {}));
    const target = await listen(server);
    const abort = new AbortController();
    new ProxyDetector().tcpProbe(target, abort.signal, () => abort.abort());
    await expect(once(abort.signal, "abort")).resolves.toBeDefined();
  });
});
