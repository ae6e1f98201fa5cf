import { describe, expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  node,
  pod,
  service,
  statusWithSettings,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { type Service, serviceL2Statuses } from "../../lib/kube/objects.ts";
import { herald } from "../command-fake.ts";

const STATUS = { namespace: "metallb-system", name: "l2-web" };

/**
 * Simulates the speaker that tests the Service: it writes `result` once the earlier result is
 * deleted.
 */
function speakerFinds(result: string): { readonly meanwhile: (client: FakeKubeClient) => void } {
  return {
    meanwhile(client) {
      const { test } = (client.peek(serviceL2Statuses, STATUS)?.status ?? {}) as { test?: unknown };
      if (test === undefined) {
        client.put(serviceL2Statuses, l2Status("web", "node1", "FirstInRank", result));
      }
    },
  };
}

function annotated(value: string): { services: Service[] } {
  const web = service("web", "10.0.0.1");
  const annotations = { ...web.metadata.annotations, "metallb.io/connection-test": value };
  return { services: [{ ...web, metadata: { ...web.metadata, annotations } }] };
}

describe("kubectl herald test", () => {
  test("tests again, and ends with 0 if the connection works", async () => {
    const { code, out, err } = await herald(
      "test web",
      { l2Statuses: [l2Status("web", "node1", "FirstInRank", "Refused")] },
      speakerFinds("Connected"),
    );
    expect([code, err]).toEqual([0, ""]);
    expect(out).toMatch(
      new RegExp(
        "^1 of 1 Service is reachable\\.\nHerald tests only TCP .*\n\n" +
          "SERVICE .*\n" +
          "default/web +10\\.0\\.0\\.1 +reachable +node1 announces .* node2 " +
          "connected to TCP port 80 in 32 of 32 attempts\\.\n$",
        "s",
      ),
    );
  });

  test("goes on if a status is deleted in the meantime", async () => {
    const client = new FakeKubeClient();
    const error = new KubeError({ code: 404, reason: "NotFound", message: "not found" });
    client.failNext({ verb: "patch", error });
    const { out, err } = await herald("test web", {}, { client });
    expect(err).toBe("");
    expect(out).toContain("default/web");
  });

  test("says why clients fail, and ends with 1", async () => {
    const { code, out } = await herald("test", {}, speakerFinds("Refused"));
    expect(code).toBe(1);
    expect(out).toMatch(
      /^1 of 1 Service is unreachable\.\n\nERROR {2}Service default\/web: ConnectionRefused\n/,
    );
  });

  test.each([
    ["that can't be tested", "test dns", 2],
    ["without pods", "test idle", 1],
    ["of both kinds next to one that works", "test", 0],
  ])("counts Services %s only if you name them", async (_kind, words, expected) => {
    const services = [
      service("web", "10.0.0.1"),
      service("dns", "10.0.0.2", { ports: [{ port: 53, protocol: "UDP" }] }),
      service("idle", "10.0.0.3"),
    ];
    const changes = {
      services,
      endpointSlices: [endpoints("web", "node2"), endpoints("dns", "node2")],
      l2Statuses: [l2Status("web", "node1"), l2Status("dns", "node1")],
    };
    expect((await herald(words, changes, speakerFinds("Connected"))).code).toBe(expected);
  });

  test.each([
    ["no speaker reports a result", {}, {}],
    ["nothing answers", {}, speakerFinds("Silence")],
    ["there are no Services", { services: [], l2Statuses: [] }, {}],
    [
      "no other node has a speaker",
      { nodes: [node("node1")], pods: [pod("controller", "node1"), pod("speaker", "node1")] },
      {},
    ],
  ])("ends with 2 if %s, because that proves nothing", async (_why, changes, options) => {
    expect((await herald("test", changes, options)).code).toBe(2);
  });

  test.each([
    ["annotation metallb.io/connection-test", annotated("false")],
    [
      "Helm value speaker.connectionTest",
      { speakerStatuses: [statusWithSettings("node1", { connectionTest: false })] },
    ],
  ])("says at once that the %s turns it off, and nothing warns", async (what, off) => {
    const changes = { ...off, l2Statuses: [l2Status("web", "node1", "FirstInRank", "Refused")] };
    const client = new FakeKubeClient();
    const out = expect.stringContaining(`because the ${what} turns the test off.`);
    expect(await herald("test web", changes, { client })).toMatchObject({ code: 2, out });
    expect(client.calls.filter(({ verb }) => verb === "patch")).toEqual([]);
    const doctor = await herald("doctor", changes);
    expect(doctor).toMatchObject({ code: 0, out });
    expect(doctor.out).not.toContain("WARNING");
  });

  test("still tests if the annotation has an invalid value, which doctor reports", async () => {
    expect((await herald("test web", annotated("off"), speakerFinds("Connected"))).code).toBe(0);
    expect((await herald("doctor", annotated("off"))).out).toContain(`isn't "true" or "false"`);
  });

  test("waits as long as results arrive", async () => {
    const names = Array.from({ length: 10 }, (_, index) => `s${index}`);
    const changes = {
      services: names.map((name) => service(name, "10.0.0.1")),
      endpointSlices: names.map((name) => endpoints(name, "node2")),
      l2Statuses: names.map((name) => l2Status(name, "node1")),
    };
    let looks = 0;
    const meanwhile = (client: FakeKubeClient): void => {
      looks += 1;
      if (looks % 100 === 0) {
        client.put(serviceL2Statuses, l2Status(names[looks / 100 - 1] ?? "", "node1"));
      }
    };
    expect((await herald("test", changes, { meanwhile })).code).toBe(0);
  });
});
