/** The forwarding probe, with netfilter rules like those of kube-proxy and of a NetworkPolicy. */
import { execFileSync } from "node:child_process";
import { describe, expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { isForwarded } from "../../speaker/linux/probes/forwarding-probe.ts";
import { withoutNewFiles } from "../refusals.ts";
import { makeVethPair, whyNoNamespaces } from "./veth-pair.ts";

const FAMILIES = [
  {
    iptables: "iptables",
    own: "10.0.0.1/24",
    from: "192.0.2.1",
    address: "10.0.0.80",
    pod: "10.0.0.2",
  },
  {
    iptables: "ip6tables",
    own: "fd00::1/64",
    from: "2001:db8::1",
    address: "fd00::80",
    pod: "fd00::2",
  },
];

describe.skipIf(whyNoNamespaces() !== undefined).each(FAMILIES)(
  "the forwarding probe with $iptables",
  ({ iptables, own, from, address, pod }) => {
    /** Creates a network namespace that stands for a node, without netfilter rules. */
    function makeNode(): {
      ip(args: string): void;
      addRule(rule: string): void;
      probe(): boolean | undefined;
    } {
      const pair = makeVethPair("probe");
      onTestFinished(() => pair.remove());
      const ip = (args: string): void => pair.ip(pair.speaker, ...args.split(" "));
      ip("link set lo up");
      ip(`address add ${own} dev eth0`);
      return {
        ip,
        addRule: (rule) =>
          void execFileSync("ip", ["netns", "exec", pair.speaker, iptables, ...rule.split(" ")]),
        probe: () =>
          inNetworkNamespace(pair.speaker, () =>
            isForwarded({ protocol: "TCP", from, address, port: 80 }),
          ),
      };
    }

    const match = `-d ${address} -p tcp --dport 80`;
    const serviceRule = `-t nat -A OUTPUT ${match} -j DNAT --to-destination ${pod}`;

    test("succeeds only after the Service has its rule", () => {
      const node = makeNode();
      expect(node.probe()).toBe(false);
      node.addRule(serviceRule);
      expect(node.probe()).toBe(true);
    });

    test("can't tell if the kernel refuses its socket", () => {
      const connection = { protocol: "TCP", from, address, port: 80 } as const;
      expect(withoutNewFiles(() => isForwarded(connection))).toBeUndefined();
    });

    test("succeeds when the packet can be routed to the pod, as with IPVS", () => {
      const node = makeNode();
      node.ip(`address add ${pod} dev lo`);
      node.addRule(serviceRule);
      expect(node.probe()).toBe(true);
    });

    test("succeeds when a NetworkPolicy rejects the probe on its way to the pod", () => {
      const node = makeNode();
      node.ip(`address add ${pod} dev lo`);
      node.addRule(serviceRule);
      node.addRule(`-A OUTPUT -d ${pod} -j REJECT`);
      expect(node.probe()).toBe(true);
    });
  },
);
