import { once } from "node:events";
import { type AddressInfo, createServer, Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Node } from "../../lib/kube/objects.ts";
import { FakeClock, settle } from "../../lib/runtime/clock-fake.ts";
import { type TcpProbe, probeByTcp, silentNodes } from "./kubelet-probe.ts";

function nodeAt(...addresses: string[]): Node {
  return {
    metadata: { name: "node" },
    status: { addresses: addresses.map((address) => ({ type: "InternalIP", address })) },
  };
}

/** Probes fake nodes. `delays` says when each host answers (milliseconds). The others never do. */
async function probe(delays: Record<string, number>, suspect: Node): Promise<string> {
  const clock = new FakeClock();
  const tcpProbe: TcpProbe = ({ host }, _, onAnswer) => {
    const delay = delays[host];
    if (delay !== undefined) clock.after(delay, onAnswer);
  };
  const result = silentNodes(
    { suspects: [suspect], comparisonNodes: [nodeAt("comparison")] },
    { clock, tcpProbe },
  );
  await clock.advance(2_000);
  const silent = await result;
  if (silent === undefined) return "unknown";
  return silent.has("node") ? "silent" : "answered";
}

describe("the probe of a kubelet", () => {
  test.each([
    ["silent", { comparison: 1 }],
    ["silent", { comparison: 1, "192.0.2.1": 302 }],
    ["answered", { "192.0.2.1": 1 }],
    ["answered", { comparison: 1, "2001:db8::1": 299 }],
    ["answered", { comparison: 999, "192.0.2.1": 1_100 }],
    ["unknown", {}],
    ["unknown", { comparison: 1_050 }],
  ])("is %s with the answers %o", async (expected, delays) => {
    expect(await probe(delays, nodeAt("192.0.2.1", "2001:db8::1"))).toBe(expected);
  });

  test.each([
    ["another suspect answers at once", { a: 2, b: 0 }, []],
    ["they go to the node for comparison", { comparison: 2 }, ["a", "b"]],
  ])("outlasts two lost packets if %s", async (_, losses, expected) => {
    const clock = new FakeClock();
    const toLose = new Map(Object.entries(losses));
    const tcpProbe: TcpProbe = ({ host }, _signal, onAnswer) => {
      const left = toLose.get(host) ?? Infinity;
      if (left === 0) onAnswer();
      else toLose.set(host, left - 1);
    };

    const suspects = ["a", "b"].map((name) => ({ ...nodeAt(name), metadata: { name } }));
    const silent = silentNodes(
      { suspects, comparisonNodes: [nodeAt("comparison")] },
      { clock, tcpProbe },
    );
    await clock.advance(2_000);
    expect(await silent).toEqual(new Set(expected));
  });

  test("gives no result for a Node without an address", async () => {
    expect(await probe({ comparison: 1 }, nodeAt())).toBe("unknown");
    expect(await probe({ comparison: 1 }, { metadata: { name: "node" } })).toBe("unknown");
  });

  test.each([
    [10_255, 10_255],
    [0, 10_250],
  ])(
    "of a Node with the port %i goes to %i, at one internal IP of each family",
    async (Port, port) => {
      const node = nodeAt("192.0.2.1", "192.0.2.2", "2001:db8::1");
      node.status?.addresses?.unshift({ type: "ExternalIP", address: "198.51.100.1" });
      Object.assign(node.status ?? {}, { daemonEndpoints: { kubeletEndpoint: { Port } } });
      const clock = new FakeClock();
      const tcpProbe = vi.fn<TcpProbe>((_target, _signal, onAnswer) => onAnswer());
      void silentNodes({ suspects: [node], comparisonNodes: [] }, { clock, tcpProbe });
      await clock.advance(100);
      expect(tcpProbe.mock.calls.map(([target, { aborted }]) => ({ ...target, aborted }))).toEqual([
        { host: "192.0.2.1", port, aborted: true },
        { host: "2001:db8::1", port, aborted: true },
      ]);
    },
  );

  test.each([
    ["a reset", true, ["ECONNRESET"]],
    ["a firewall's rejection over IPv6", true, ["EACCES"]],
    ["a firewall's rejection over IPv4", true, ["EHOSTUNREACH", "EHOSTUNREACH"]],
    ["one failed ARP request", false, ["EHOSTUNREACH"]],
    ["a missing route", false, ["ENETUNREACH", "ENETUNREACH"]],
  ])("takes %s for an answer: %s", async (_, expected, codes) => {
    const errors = codes.map((code) => Object.assign(new Error(code), { code }));
    const connect = vi.spyOn(Socket.prototype, "connect").mockImplementation(function (
      this: Socket,
    ) {
      return this.destroy(errors.shift());
    });
    onTestFinished(() => connect.mockRestore());
    const onAnswer = vi.fn();
    probeByTcp({ host: "127.0.0.1", port: 1 }, new AbortController().signal, onAnswer);
    await settle();
    expect(onAnswer).toHaveBeenCalledTimes(Number(expected));
  });

  test("leaves no connection open", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;

    const abort = new AbortController();
    probeByTcp({ host: "127.0.0.1", port }, abort.signal, () => abort.abort());
    const [socket] = await once(server, "connection");
    await expect(once(socket, "close")).resolves.toBeDefined();
  });

  test("takes an open port and a closed one for an answer", async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const answers = (): Promise<boolean> =>
      new Promise((resolve) => {
        probeByTcp({ host: "127.0.0.1", port }, new AbortController().signal, () => resolve(true));
      });
    expect(await answers()).toBe(true);
    server.close();
    expect(await answers()).toBe(true);
  });
});

test("probes the ExternalIP only of a node that has no InternalIP", async () => {
  const external = { type: "ExternalIP", address: "192.0.2.1" };
  const internal = { type: "InternalIP", address: "10.0.0.1" };
  const nodeWith = (...addresses: (typeof external)[]): Node => ({
    ...nodeAt(),
    status: { addresses },
  });
  expect(await probe({ comparison: 1 }, nodeWith(external))).toBe("silent");
  expect(await probe({ comparison: 1, "192.0.2.1": 1 }, nodeWith(external))).toBe("answered");
  const both = nodeWith(external, internal);
  expect(await probe({ comparison: 1, "192.0.2.1": 1 }, both)).toBe("silent");
});
