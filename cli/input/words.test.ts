import { describe, expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  pod,
  resource,
  service,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { namespaces } from "../../lib/kube/objects.ts";
import { complete } from "../application.ts";
import { herald, NAMES_CLUSTER } from "../command-fake.ts";

/** A second Service, shop/cart, which has no pods. The default Service default/web works. */
const cart = service("cart", "10.0.0.2", { labels: { team: "shop" } });
const CLUSTER = {
  services: [
    service("web", "10.0.0.1"),
    { ...cart, metadata: { ...cart.metadata, namespace: "shop" } },
  ],
  endpointSlices: [endpoints("web", "node1")],
  l2Statuses: [l2Status("web", "node1")],
};

describe("what users of kubectl type", () => {
  test.each([
    ["help", "--help"],
    ["help simulate drain", "simulate drain --help"],
    ["-n shop explain -h", "explain --help"],
    ["explain svc/web", "explain web"],
    ["explain service web", "explain web"],
    ["describe svc web", "explain web"],
    ["explain cart -A", "explain shop/cart"],
    ["-n shop services", "services --namespace shop"],
    ["-nshop get svc -ojson", "services --namespace shop --output json"],
    ["svc -n=shop -o=wide", "services --namespace shop --output wide"],
    ["--namespace=shop services cart", "services --namespace shop"],
    ["-A status", "status"],
    ["status -n metallb-system", "status"],
    ["status -o wide", "status"],
    ["doctor -l team=shop", "doctor -n shop"],
    ["test -A", "test"],
    ["-n shop simulate drain node/node1", "simulate drain node1"],
  ])("%s means %s", async (typed, meant) => {
    const result = await herald(typed, CLUSTER);
    expect([result.err.replace(NAMES_CLUSTER, ""), result.out === ""]).toEqual(["", false]);
    expect(result).toEqual(await herald(meant, CLUSTER));
  });

  test.each([
    ["services -A -l team=shop", true, false],
    ["services -A -l team!=shop", false, true],
    ["status -n shop -o json", true, false],
    ["doctor -n default", false, false],
  ])("%s selects Services", async (words, hasCart, hasWeb) => {
    const { out } = await herald(words, CLUSTER);
    expect([out.includes("cart"), /^default +web/m.test(out)]).toEqual([hasCart, hasWeb]);
  });

  test.each([
    ["stauts", /^There is no command "stauts"\. Did you mean "status"\?/],
    ["services --as bob", /^There is no flag --as\. To see the usage/],
    ["--as bob services", /^There is no flag --as\./],
    ["explain web --request-timeout 5s", /^There is no flag --request-timeout\./],
    ["explain --v=6", /^There is no flag --v\./],
    ["status -As https://example.com", /^There is no flag -s\./],
    ["services --namspace shop", /^There is no flag --namspace\. Did you mean --namespace\?/],
    ["status --port 80", /^This command has no flag --port\./],
    ["version -l a=b", /^This command has no flag -l\./],
    ["simulate reboot node1", /^There is no command "reboot"\./],
    ["completion bash", /^"completion" takes no shell, .* run 'kubectl herald help completion'/s],
    ["explain cart", /other namespaces have this name\. Try -n shop\./],
    ["rebalance -n shop --yes", /^Nothing was changed\. .* leave out -n/],
  ])("%s says what to type instead", async (words, advice) => {
    expect(await herald(words, CLUSTER)).toMatchObject({
      code: 2,
      err: expect.stringMatching(advice),
    });
  });

  test("version shows the images, and works without Herald", async () => {
    const speaker = pod("speaker", "node1");
    const pods = [{ ...speaker, spec: { containers: [{ name: "speaker", image: "herald:7" }] } }];
    expect((await herald("version", { pods })).out).toMatch(
      /^Plugin: +\d.*\nSpeaker: +herald:7\n$/,
    );
    expect(await herald("version", { configurationStates: [] })).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^Plugin: +\d.*\n$/),
      err: expect.stringContaining("isn't installed"),
    });
  });

  test.each([
    ["without", []],
    ["with", [resource("controller", {})]],
  ])(
    "points to the migration on MetalLB %s a ConfigurationState",
    async (_, configurationStates) => {
      const labels = {
        "app.kubernetes.io/name": "metallb",
        "app.kubernetes.io/component": "controller",
      };
      const controller = pod("controller", "node1");
      const pods = [{ ...controller, metadata: { ...controller.metadata, labels } }];
      expect(await herald("status", { pods, configurationStates })).toMatchObject({
        code: 2,
        err: expect.stringMatching(
          /runs MetalLB in the namespace metallb-system.*migrate-from-metallb/,
        ),
      });
    },
  );
});

describe("completion", () => {
  test.each([
    ["st", "status :4"],
    ["-n shop st", "status :4"],
    ["help doc", "doctor :4"],
    ["explain ", "web :4"],
    ["explain svc/", "svc/web :4"],
    ["-n shop explain ", "cart :4"],
    ["simulate d", "delete drain :4"],
    ["simulate drain node2", "node2 :4"],
    ["bundle -f ", ":0"],
    ["status --output j", "json :4"],
    ["status --wat", "--watch :4"],
    ["-n ", "shop metallb-system :4"],
    ["services --namespace=sh", "shop :4"],
    ["services --node node3", "node3 :4"],
    ["services --pool ", "pool :4"],
    ["rebalance --drain node1", "node1 :4"],
    ["doctor --context p", "production :4"],
    ["status --nonsense ", ":4"],
  ])("continues %j", async (words, expected) => {
    const client = new FakeKubeClient();
    client.put(namespaces, { metadata: { name: "shop" } });
    const options = { act: complete, client, kubectl: () => "lab\nproduction\n" };
    const { out, err } = await herald(words, CLUSTER, options);
    expect([out.replaceAll(/\t.*\n/g, " ").trim(), err]).toEqual([expected, ""]);
  });
});
