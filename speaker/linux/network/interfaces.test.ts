import { execFileSync } from "node:child_process";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { inNetworkNamespace } from "../../../lab/network-namespace.ts";
import { makeVethPair, type VethPair, whyNoNamespaces } from "../../../test/netns/veth-pair.ts";
import { PATIENCE_MS } from "../../../test/patience.ts";
import { PollSet, setReceiveBuffer } from "../libc.ts";
import { createPoller } from "../poll.ts";
import { FakeInterfaceMonitor } from "./interfaces-fake.ts";
import { type InterfaceMonitor, type Link, watchInterfaces } from "./interfaces.ts";

/** A host with one interface, eth0, and a way to change it. */
interface Subject {
  readonly monitor: InterfaceMonitor;
  setUp(isUp: boolean): void;
  setAddress(mac: string): void;
  setAddressThere(text: string, isThere: boolean): void;
  remove(): void;
  close(): void;
}

function suite(open: () => Subject): void {
  let subject: Subject;
  beforeEach(() => {
    subject = open();
  });
  afterEach(() => subject.close());

  const eth0 = (): Link | undefined => subject.monitor.links().find(({ name }) => name === "eth0");
  const until = async (check: () => void): Promise<void> => {
    let changed = false;
    await vi.waitFor(
      () => {
        changed = subject.monitor.update() || changed;
        check();
      },
      { timeout: PATIENCE_MS, interval: 5 },
    );
    expect(changed).toBe(true);
  };

  test("knows the interfaces as soon as it is there", () => {
    expect(eth0()).toMatchObject({ up: true, carrier: true, broadcast: true, noArp: false });
    expect(eth0()?.mac).toMatch(/^([0-9a-f]{2}:){5}[0-9a-f]{2}$/);
  });

  test("sees an interface go down and come up", async () => {
    subject.setUp(false);
    await until(() => expect(eth0()).toMatchObject({ up: false, carrier: false }));
    subject.setUp(true);
    await until(() => expect(eth0()).toMatchObject({ up: true, carrier: true }));
  });

  test("sees a change of the MAC", async () => {
    subject.setAddress("02:00:00:00:00:77");
    await until(() => expect(eth0()?.mac).toBe("02:00:00:00:00:77"));
  });

  test("sees addresses of both families come and go, in the order in which they came", async () => {
    const addresses = (): string[] =>
      (eth0()?.addresses ?? []).map(({ address, prefixLength }) => `${address}/${prefixLength}`);
    expect(addresses()).toEqual([]);
    subject.setAddressThere("fe80::1:1/64", true);
    await until(() => expect(addresses()).toEqual(["fe80::1:1/64"]));
    subject.setAddressThere("10.9.0.1/24", true);
    subject.setAddressThere("fe80::1:2/64", true);
    await until(() => expect(addresses()).toEqual(["fe80::1:1/64", "10.9.0.1/24", "fe80::1:2/64"]));
    subject.setAddressThere("fe80::1:1/64", false);
    await until(() => expect(addresses()).toEqual(["10.9.0.1/24", "fe80::1:2/64"]));
  });

  test("sees an interface go for good", async () => {
    subject.remove();
    await until(() => expect(eth0()).toBeUndefined());
  });

  test("an update without changes returns false", () => {
    expect(subject.monitor.update()).toBe(false);
  });

  test("a refresh reads everything again at once", () => {
    subject.setAddressThere("10.9.0.1/24", true);
    subject.monitor.refresh();
    expect(eth0()?.addresses).toEqual([{ address: "10.9.0.1", prefixLength: 24 }]);
    expect(subject.monitor.update()).toBe(false);
  });
}

describe("interfaces, fake", () => {
  suite(() => {
    let link = {
      index: 2,
      name: "eth0",
      up: true,
      carrier: true,
      broadcast: true,
      noArp: false,
      mac: "02:00:00:00:00:0a",
    } as Link;
    const monitor = new FakeInterfaceMonitor([link]);
    const texts = new Set<string>();
    const change = (fields: Partial<Link>): void => {
      link = { ...link, ...fields };
      monitor.set([
        {
          ...link,
          addresses: [...texts].map((text) => ({
            address: text.split("/")[0] ?? "",
            prefixLength: Number(text.split("/")[1]),
          })),
        },
      ]);
    };
    return {
      monitor,
      setUp: (isUp) => change({ up: isUp, carrier: isUp }),
      setAddress: (mac) => change({ mac: mac as NonNullable<Link["mac"]> }),
      setAddressThere(text, isThere) {
        if (isThere) texts.add(text);
        else texts.delete(text);
        change({});
      },
      remove: () => monitor.set([]),
      close: () => monitor.close(),
    };
  });
});

const why = whyNoNamespaces();
describe.skipIf(why !== undefined)(
  `interfaces, real${why === undefined ? "" : ` (${why})`}`,
  () => {
    let pair: VethPair;
    let monitor: InterfaceMonitor;
    const open = (): Subject => {
      pair = makeVethPair("links");
      // Otherwise, the kernel gives eth0 a link-local address at some point.
      pair.ip(pair.speaker, "link", "set", "eth0", "addrgenmode", "none");
      pair.ip(pair.speaker, "-6", "address", "flush", "dev", "eth0");
      monitor = inNetworkNamespace(pair.speaker, watchInterfaces);
      // The setup can still cause changes, such as a late link. The tests ignore them.
      const poller = createPoller();
      poller.add(monitor.fd);
      while (poller.wait(50).length > 0) monitor.update();
      return {
        monitor,
        setUp: (isUp) => pair.ip(pair.speaker, "link", "set", "eth0", isUp ? "up" : "down"),
        setAddress: (mac) => pair.ip(pair.speaker, "link", "set", "eth0", "address", mac),
        setAddressThere: (text, isThere) =>
          pair.ip(
            pair.speaker,
            "address",
            isThere ? "add" : "delete",
            text,
            "dev",
            "eth0",
            ...(isThere && text.includes(":") ? ["nodad"] : []),
          ),
        remove: () => pair.ip(pair.speaker, "link", "delete", "eth0"),
        close() {
          monitor.close();
          pair.remove();
        },
      };
    };
    describe("as any", () => suite(open));

    test("a link that was down and is up again shows both", () => {
      const { setUp, close } = open();
      try {
        setUp(false);
        setUp(true);
        const seen: (boolean | undefined)[] = [];
        while (monitor.update()) seen.push(monitor.links().find(({ name }) => name === "eth0")?.up);
        expect(seen[0]).toBe(false);
        expect(seen.at(-1)).toBe(true);
      } finally {
        close();
      }
    });

    test("a link that was removed and made again under the same index shows both", () => {
      const { close } = open();
      const make = (): void =>
        pair.ip(
          pair.speaker,
          "link",
          "add",
          "again0",
          "index",
          "77",
          "address",
          "02:00:00:00:00:77",
          "up",
          "type",
          "bridge",
        );
      try {
        make();
        while (monitor.update());
        pair.ip(pair.speaker, "link", "delete", "again0");
        make();
        const seen: boolean[] = [];
        while (monitor.update()) seen.push(monitor.links().some(({ index }) => index === 77));
        expect(seen).toContain(false);
        expect(seen.at(-1)).toBe(true);
      } finally {
        close();
      }
    });

    test("ignores addresses of NOARP interfaces, where kube-proxy adds thousands", () => {
      const { close } = open();
      try {
        pair.ip(
          pair.speaker,
          "link",
          "add",
          "ipvs0",
          "arp",
          "off",
          "type",
          "veth",
          "peer",
          "name",
          "ipvs1",
        );
        for (let last = 1; last < 50; last++) {
          pair.ip(pair.speaker, "address", "add", `10.10.0.${last}/32`, "dev", "ipvs0");
        }
        monitor.refresh();
        expect(monitor.links().find(({ name }) => name === "ipvs0")?.addresses).toBeUndefined();
      } finally {
        close();
      }
    });

    test("after an overflow, no interface or address is left whose removal was lost", () => {
      const { close } = open();
      try {
        // The usual net.core.rmem_max. The queue then has more events than one update reads.
        setReceiveBuffer(monitor.fd, 212_992);
        const addresses = Array.from({ length: 1_000 }, (_, i) => `10.9.${i >> 8}.${i & 255}/32`);
        const add = addresses.map((address) => `address add ${address} dev eth0`);
        const commands = [
          ...add.slice(0, 100),
          "link add gone0 type bridge",
          ...add.slice(100),
          "link delete gone0",
          ...addresses.map((address) => `address delete ${address} dev eth0`),
        ];
        execFileSync("ip", ["-n", pair.speaker, "-batch", "-"], { input: commands.join("\n") });
        while (monitor.update());
        const links = monitor.links();
        expect(links.map(({ name }) => name)).not.toContain("gone0");
        expect(links.flatMap((link) => link.addresses ?? [])).toEqual([]);
      } finally {
        close();
      }
    });

    test("if events are lost during every dump, it tries again without a further event", () => {
      const { close } = open();
      const { wait } = PollSet.prototype;
      const added: string[] = [];
      // A part of the dump fills the small queue, so the kernel drops the event for this address.
      const spy = vi.spyOn(PollSet.prototype, "wait");
      spy.mockImplementation(function (this: PollSet, timeoutMs) {
        const address = `10.9.0.${added.length + 1}`;
        pair.ip(pair.speaker, "address", "add", address, "dev", "eth0");
        added.push(address);
        return wait.call(this, timeoutMs);
      });
      try {
        setReceiveBuffer(monitor.fd, 1);
        monitor.refresh();
        spy.mockRestore();
        while (new PollSet([monitor.fd]).wait(0).length > 0) monitor.update();
        const known = monitor.links().flatMap((link) => link.addresses ?? []);
        expect(known.map(({ address }) => address)).toEqual(expect.arrayContaining(added));
      } finally {
        spy.mockRestore();
        close();
      }
    });

    test("a long dump comes whole, and a bridge port is enslaved until it leaves", () => {
      const { close } = open();
      try {
        for (let index = 0; index < 40; index++) {
          pair.ip(pair.speaker, "link", "add", `br${index}`, "type", "bridge");
        }
        const second = inNetworkNamespace(pair.speaker, watchInterfaces);
        expect(second.links().filter(({ name }) => name.startsWith("br"))).toHaveLength(40);
        second.close();
        pair.ip(pair.speaker, "link", "set", "eth0", "master", "br0");
        while (monitor.update());
        const links = monitor.links();
        expect(links.find(({ name }) => name === "eth0")?.master).toBe(
          links.find(({ name }) => name === "br0")?.index,
        );
        pair.ip(pair.speaker, "link", "set", "eth0", "nomaster");
        while (monitor.update());
        expect(monitor.links().find(({ name }) => name === "eth0")?.master).toBeUndefined();
      } finally {
        close();
      }
    });
  },
);
