import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import { bgpPeers, configurationStates, secrets } from "../../../lib/kube/objects.ts";
import {
  PEER_SPEC as spec,
  sessionStates,
  startBgpCluster,
  stopCluster,
} from "./bgp-cluster-fake.ts";
import { Cluster, namespace } from "./cluster-fake.ts";

let cluster = new Cluster();
const states = (): unknown[] => sessionStates(cluster);
const configurationState = (): unknown =>
  cluster.api.peek(configurationStates, { namespace, name: "speaker-node1" })?.status;

beforeEach(async () => {
  cluster = await startBgpCluster();
});

afterEach(() => stopCluster(cluster));

describe("a speaker whose BGP peer has a password", () => {
  test.each(["a=b", "a,type!=x", "Router"])("says that no Secret can be named %s", async (name) => {
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, passwordSecret: { name } },
    });
    await cluster.clock.advance(10_000);
    expect(configurationState()).toMatchObject({
      errorSummary: expect.stringContaining(`Correct "${name}" in passwordSecret. The name of`),
    });
    expect(cluster.api.calls.filter(({ plural }) => plural === "secrets")).toEqual([]);
  });

  test("keeps the session while its Secret is replaced, then reconnects", async () => {
    const put = (name: string, password: string): void => {
      cluster.api.put(secrets, {
        metadata: { name, namespace },
        type: "kubernetes.io/basic-auth",
        data: { password: btoa(password) },
      });
    };
    const use = (name: string): void => {
      cluster.api.put(bgpPeers, {
        metadata: { name: "router", namespace },
        spec: { ...spec, passwordSecret: { name, namespace } },
      });
    };
    const passwords = (): unknown[] =>
      cluster.router.connections.map(({ target }) => target.password).sort();
    put("first", "one");
    use("first");
    await cluster.clock.advance(60_000);
    expect(passwords()).toEqual(["one", "one"]);
    cluster.api.remove(secrets, { name: "first", namespace });
    await cluster.clock.advance(3_000);
    expect(passwords()).toEqual(["one", "one"]);
    put("second", "two");
    use("second");
    await cluster.clock.advance(4_000);
    expect(passwords()).toEqual(["two", "two"]);
    put("second", "");
    await cluster.clock.advance(1_000);
    expect(passwords()).toEqual([undefined, undefined]);
    const longest = "x".repeat(80);
    put("first", longest);
    use("first");
    await cluster.clock.advance(1_000);
    expect(passwords()).toEqual([longest, longest]);
  });

  test.each([
    [{ name: "router", namespace: "default" }, /must be in namespace/],
    [{ name: "router," }, /"router," \(it ends with a comma\)/],
    [{ name: "router", namespace: `${namespace} ` }, /it ends with a space/],
  ])("says why the Secret %j can't be used", async (passwordSecret, problem) => {
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, passwordSecret },
    });
    await cluster.clock.advance(3_000);
    expect(states()[0]).toMatchObject({ lastError: expect.stringMatching(problem) });
  });

  test.each([
    ["has the wrong type", { type: "Opaque", data: { password: btoa("s3cret") } }],
    ["is empty", { type: "kubernetes.io/basic-auth" }],
  ])("reports an invalid configuration while the Secret %s", async (_, content) => {
    const secret = { metadata: { name: "router", namespace }, data: { password: btoa("s3cret") } };
    cluster.api.put(secrets, { metadata: secret.metadata, ...content });
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, passwordSecret: { name: "router" } },
    });
    await cluster.clock.advance(3_000);
    expect(configurationState()).toMatchObject({
      result: "Invalid",
      errorSummary: expect.stringContaining(
        'BGPPeer "router": spec.passwordSecret: There is no Secret router of type',
      ),
    });
    cluster.api.put(secrets, { ...secret, type: "kubernetes.io/basic-auth" });
    await cluster.clock.advance(3_000);
    expect(configurationState()).toMatchObject({ result: "Valid" });
  });

  test("reports an invalid configuration if it can't read the Secret for 5 seconds", async () => {
    const error = new KubeError({ code: 403, reason: "Forbidden", message: "forbidden" });
    cluster.api.failNext({ verb: "list", plural: "secrets", times: 1_000, error });
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, passwordSecret: { name: "router" } },
    });
    await cluster.clock.advance(3_000);
    expect(configurationState()).toMatchObject({ result: "Valid" });
    expect(sessionStates(cluster)[0]).toMatchObject({ reason: "LoadingSecret", lastError: "" });
    await cluster.clock.advance(4_000);
    expect(configurationState()).toMatchObject({
      result: "Invalid",
      errorSummary: expect.stringContaining("speaker.passwordSecrets"),
    });
    expect(states()[0]).not.toHaveProperty("reason");
    // Once the BGPPeer no longer names the Secret, the speakers stop asking for it.
    cluster.api.put(bgpPeers, { metadata: { name: "router", namespace }, spec });
    await cluster.clock.advance(1_000);
    const before = cluster.api.calls.length;
    await cluster.clock.advance(60_000);
    expect(cluster.api.calls.slice(before).map(({ plural }) => plural)).not.toContain("secrets");
  });

  test("waits for the Secret with the password", async () => {
    const name = { name: "password", namespace };
    cluster.api.remove(bgpPeers, { name: "router", namespace });
    await cluster.clock.advance(3_000);
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, passwordSecret: { name: "password" } },
    });
    await cluster.clock.advance(3_000);
    expect(cluster.router.connections).toEqual([]);
    expect(states()[0]).toMatchObject({
      bgpStatus: "Idle",
      lastError: "There is no Secret password of type kubernetes.io/basic-auth with a password.",
    });
    // A Secret that was created from a file often ends with a line break.
    cluster.api.put(secrets, {
      metadata: name,
      type: "kubernetes.io/basic-auth",
      data: { password: btoa("s3cret\n") },
    });
    await cluster.clock.advance(3_000);
    expect(cluster.router.connections.map(({ target }) => target.password)).toEqual([
      "s3cret",
      "s3cret",
    ]);
    expect(JSON.stringify(cluster.logged)).not.toContain("s3cret");
    cluster.api.put(secrets, {
      metadata: name,
      type: "kubernetes.io/basic-auth",
      data: { password: "" },
    });
    await cluster.clock.advance(12_000);
    expect(cluster.router.connections.map(({ target }) => target.password)).toEqual([
      undefined,
      undefined,
    ]);
    cluster.api.put(secrets, {
      metadata: name,
      type: "kubernetes.io/basic-auth",
      data: { password: btoa("x".repeat(81)) },
    });
    await cluster.clock.advance(3_000);
    expect(states()[0]).toMatchObject({
      bgpStatus: "Established",
      lastError: "The password in Secret password is longer than 80 bytes.",
    });
  });
});
