import { expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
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
          sendHoldTimeMs: 0,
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
