/**
 * Situations that test what Herald reports, rather than how it recovers. The benchmark doesn't run
 * them.
 */
import { CONTROL_HOST } from "../../../lab/cluster/hosts.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { nftSet } from "./fixture/faults.ts";
import type { SituationFixture } from "./fixture/fixture.ts";
import { addAddresses } from "./fixture/networks.ts";
import { deployLocalApp, LOCAL_SERVICE } from "./network-situations.ts";
import { EXCLUDE_LABEL } from "./node-situations.ts";
import type { Situation } from "./situation.ts";

const ONE_SERVICE = { count: 1, ipv4Only: true };
const HTTP = { name: "http", port: 80, targetPort: 8080 };
const DNS = { name: "dns", port: 53, targetPort: 8081, protocol: "UDP" };

/**
 * Mistakes and faults that no load balancer can repair, and setups that only look like a fault.
 * `findings` lists what `kubectl herald doctor` must report about each.
 */
export const MISTAKES: readonly Situation[] = [
  {
    name: "local-behind-firewall",
    title: "A firewall on the node drops all traffic of a `Local` Service",
    mayCut: "all",
    services: { ...ONE_SERVICE, spec: LOCAL_SERVICE },
    network: (fixture) => deployLocalApp(fixture, "node1"),
    async fault(fixture) {
      fixture.onUndo(() => fixture.shell("node1", "nft delete table inet mistake"));
      await fixture.shell(
        "node1",
        "nft add table inet mistake",
        "nft add chain inet mistake rules '{ type filter hook forward priority -10; }'",
        `nft add rule inet mistake rules ct original ip daddr ${fixture.vips.join()} drop`,
      );
    },
    clientFails: true,
    findings: ["warning ConnectionTimeout"],
  },
  {
    name: "old-machine",
    title: "An application moves into the cluster, and its old machine still has the IP",
    services: ONE_SERVICE,
    earlyFault: (fixture) =>
      addAddresses(fixture, { node: CONTROL_HOST, device: "eth0" }, fixture.vips),
    clientFails: true,
    findings: ["error AddressConflict"],
  },
  {
    name: "broadcast-address",
    title: "A Service gets the broadcast address of the subnet",
    services: { addresses: ["172.20.255.254", "172.20.255.255"] },
    clientFails: true,
    findings: ["error BroadcastAddress", "warning BroadcastAddressInPool"],
  },
  {
    name: "unknown-port-name",
    title: "The pods lack the named targetPort of one of two ports",
    services: ONE_SERVICE,
    fault: (fixture) =>
      setPorts(fixture, [HTTP, { name: "https", port: 443, targetPort: "https" }]),
    clientFails: true,
    findings: ["error NoTargetPort"],
  },
  {
    name: "only-udp",
    title: "A Service lists a port for both protocols, and the application uses only UDP",
    services: ONE_SERVICE,
    fault: (fixture) => setPorts(fixture, [{ ...DNS, name: "tcp", protocol: "TCP" }, DNS]),
    clientFails: true,
    findings: ["error ConnectionRefused"],
  },
  {
    name: "metallb-crd",
    title: "The targetPort is wrong, and MetalLB's CRD has no field for the test's result",
    services: ONE_SERVICE,
    earlyFault: useCrdOfMetalLb,
    fault: (fixture) => setPorts(fixture, [{ ...HTTP, targetPort: 9 }]),
    clientFails: true,
  },
  {
    name: "own-address",
    title: "The only IP of the pool is a node's own",
    services: { addresses: ["172.20.0.11"] },
    findings: ["warning NodeAddressInPool"],
  },
  {
    name: "new-node-address",
    title: "A node gets another IP address from DHCP",
    mayBeNamedDead: ["node2"],
    mayCut: { through: ["node2"] },
    services: { ipv4Only: true },
    fault: (fixture) => replaceAddress(fixture, "node2", "172.20.0.52"),
    findings: ["warning NodeUnreachable node2"],
    tolerated: ["warning SpeakersUnreachable", "warning NoSpeaker"],
  },
  {
    name: "remote-node",
    title: "A control plane node is in another network, and reaches only the API server",
    mayBeNamedDead: ["node1"],
    services: { count: 10, ipv4Only: true },
    async earlyFault(fixture) {
      fixture.onUndo(() => fixture.lab.kubectl(["label", "node", "node1", `${EXCLUDE_LABEL}-`]));
      await fixture.lab.kubectl(["label", "node", "node1", `${EXCLUDE_LABEL}=`]);
      const others = nftSet([...fixture.nodesExcept("node1"), CLIENT]);
      await fixture.filter([
        `iifname node1 oifname ${others} drop`,
        `iifname ${others} oifname node1 drop`,
      ]);
    },
    findings: ["warning NodeUnreachable node1"],
    tolerated: ["warning SpeakersUnreachable"],
  },
];

async function setPorts(fixture: SituationFixture, ports: readonly object[]): Promise<void> {
  const patch = (value: readonly object[]): Promise<string> => {
    const change = JSON.stringify({ spec: { ports: value } });
    return fixture.lab.kubectl([
      "patch",
      "service",
      ...fixture.services,
      "--type=merge",
      "-p",
      change,
    ]);
  };
  fixture.onUndo(() => patch([HTTP]));
  await patch(ports);
}

/**
 * Removes Herald's additional status fields from the CRD of ServiceL2Status, so that it's like
 * MetalLB's.
 */
async function useCrdOfMetalLb(fixture: SituationFixture): Promise<void> {
  const patch = (operations: readonly object[]): Promise<string> =>
    fixture.lab.kubectl([
      "patch",
      "crd/servicel2statuses.metallb.io",
      "--type=json",
      `--patch=${JSON.stringify(operations)}`,
    ]);
  const { spec } = (await fixture.lab.get("crd", "default", "servicel2statuses.metallb.io")) as {
    spec: unknown;
  };
  fixture.onUndo(() => patch([{ op: "replace", path: "/spec", value: spec }]));
  const fields = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties";
  await patch(
    ["since", "reason", "mac", "test"].map((name) => ({ op: "remove", path: `${fields}/${name}` })),
  );
}

/**
 * Replaces a node's IPv4 address. The new address is added first, because the kernel would delete
 * the node's routes if it had no address in the subnet.
 */
async function replaceAddress(
  fixture: SituationFixture,
  node: string,
  next: string,
): Promise<void> {
  const replace = (from: string, to: string): Promise<void> =>
    fixture.shell(node, `ip addr add ${to}/16 dev eth0`, `ip addr del ${from}/16 dev eth0`);
  const own = fixture.testbed.addressOf(node);
  await fixture.sysctl(node, "net.ipv4.conf.eth0.promote_secondaries", 1);
  fixture.onUndo(() => replace(next, own));
  await replace(own, next);
}
