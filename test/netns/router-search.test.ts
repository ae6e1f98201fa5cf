import { expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import {
  bindToDevice,
  openIpDescriptor,
  sendToIp,
  setOption,
} from "../../speaker/linux/libc-inet.ts";
import { close } from "../../speaker/linux/libc.ts";
import { findNeighborRouter } from "../../speaker/linux/sockets/neighbor-router.ts";
import { connectToRouter } from "../../speaker/linux/sockets/router-connection.ts";
import { withSkipReason } from "../skip-reason.ts";
import { makeVethPair, whyNoNamespaces } from "./veth-pair.ts";

const reason = whyNoNamespaces();

test.skipIf(reason !== undefined)(
  withSkipReason("two nodes that search for a router don't mistake each other for it", reason),
  async () => {
    const pair = makeVethPair("router");
    onTestFinished(() => pair.remove());
    const ends = [pair.speaker, pair.client].map((node, index) => {
      // Without "nodad", the interface can't send until duplicate address detection has ended.
      pair.ip(node, "address", "add", `fe80::${index + 1}/64`, "dev", "eth0", "nodad");
      return search(node);
    });
    expect(await Promise.all(ends)).toEqual(
      ends.map(() => "no router on eth0 sends router advertisements"),
    );
  },
);

test.skipIf(reason !== undefined)(
  withSkipReason("a node finds a router whose advertisement has nothing but zeros", reason),
  async () => {
    const pair = makeVethPair("zeros");
    onTestFinished(() => pair.remove());
    pair.ip(pair.speaker, "address", "add", "fe80::1/64", "dev", "eth0", "nodad");
    pair.ip(pair.client, "address", "add", "fe80::2/64", "dev", "eth0", "nodad");
    const fd = inNetworkNamespace(pair.client, () => openIpDescriptor("::", "icmp"));
    bindToDevice(fd, "eth0");
    // IPV6_MULTICAST_HOPS
    setOption(fd, { level: 41, name: 18, value: Int32Array.of(255) });
    const advertisement = new Uint8Array(16).with(0, 134);
    const timer = setInterval(
      () => sendToIp(fd, advertisement, { address: "ff02::1", port: 0 }),
      100,
    );
    onTestFinished(() => {
      clearInterval(timer);
      close(fd);
    });
    const result = await new Promise((end) =>
      inNetworkNamespace(pair.speaker, () =>
        findNeighborRouter("eth0", { onFound: end, onFailed: end }),
      ),
    );
    expect(result).toMatch(/^fe80::.*%eth0$/);
  },
);

/** Searches for an unnumbered BGP peer on the node's eth0, and returns why the search ended. */
function search(node: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const connection = inNetworkNamespace(node, () =>
      connectToRouter(
        {
          address: undefined,
          port: 179,
          sourceAddress: undefined,
          device: "eth0",
          password: undefined,
        },
        {
          onConnected: () => {},
          onReceived: () => {},
          // Closes the connection when it has ended, as a BGP session does.
          onEnd: (text) =>
            void Promise.resolve()
              .then(() => connection.close())
              .then(() => resolve(text), reject),
        },
      ),
    );
  });
}
