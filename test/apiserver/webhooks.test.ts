/**
 * A real API server calls the controller's webhooks: errors in kubectl's output, and the trusted
 * certificate.
 */
import { join } from "node:path";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { validations } from "../../controller/webhook/validation.ts";
import { Webhooks } from "../../controller/webhook/webhooks.ts";
import {
  bgpPeers,
  nodes,
  secrets,
  validatingWebhookConfigurations,
} from "../../lib/kube/objects.ts";
import { createKubeClient } from "../../lib/kube/transport/http-client.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { parseTlsSettings } from "../../lib/server/tls-settings.ts";
import { PATIENCE_MS } from "../patience.ts";
import { startApiServer, type ApiServer, type KubectlResult } from "./api-server.ts";
import { findApiServerBinaries } from "./binaries.ts";

const CRDS = join(import.meta.dirname, "../../charts/herald/definitions/");
const found = findApiServerBinaries();
const namespace = "metallb-system";
const HOST = "127.0.0.1";
const WAIT = { timeout: PATIENCE_MS, interval: 200 };
describe.skipIf(found.kind === "missing")(
  `webhooks on a real API server${found.kind === "missing" ? ` (${found.reason})` : ""}`,
  () => {
    let server: ApiServer;
    let client: ReturnType<typeof createKubeClient>;
    const kubeConfig = new KubeConfig();
    const replicas: Webhooks[] = [];
    const running: Promise<void>[] = [];
    const stopping = new AbortController();

    beforeAll(async () => {
      server = await startApiServer();
      // The child processes that serve the webhooks find the API server through this variable.
      vi.stubEnv("KUBECONFIG", server.kubeconfig);
      kubeConfig.loadFromFile(server.kubeconfig);
      client = createKubeClient({ kubeConfig, userAgent: "herald-test", clock: systemClock });
      expect(await server.kubectl(["create", "namespace", namespace])).toMatchObject({ code: 0 });
      expect(await server.kubectl(["apply", "-f", CRDS])).toMatchObject({ code: 0 });
      expect(
        await server.kubectl([
          "wait",
          "--for=condition=Established",
          "--timeout=4m",
          "crd",
          "--all",
        ]),
      ).toMatchObject({ code: 0 });
      // The Secret is empty, as after an installation. The replicas write their certificate to it.
      await client.create(secrets, {
        metadata: { namespace, name: "metallb-webhook-cert" },
        type: "Opaque",
      });
      const tls = parseTlsSettings({ minVersion: "", cipherSuites: "", curvePreferences: "" });
      if (tls.kind === "error") throw new Error(tls.message);
      for (let count = 0; count < 2; count += 1) {
        const replica = new Webhooks({
          client,
          clock: systemClock,
          log: silentLogger,
          logLevel: "error",
          namespace,
          serviceName: "metallb-webhook-service",
          secretName: "metallb-webhook-cert",
          host: HOST,
          port: 0,
          extraNames: [HOST],
          tls: tls.settings,
        });
        replicas.push(replica);
        running.push(replica.run(stopping.signal));
      }
      await until(() => replicas.every(({ port }) => port !== undefined));
      await register(0);
    });
    afterAll(async () => {
      stopping.abort();
      await Promise.all(running);
      client?.close();
      await server?.stop();
      vi.unstubAllEnvs();
    });
    beforeEach(async () => {
      await server.kubectl([
        "delete",
        "nodes,ipaddresspools,l2advertisements,bgpadvertisements,communities,bgppeers,bfdprofiles",
        "--all",
        "-n",
        namespace,
      ]);
    });

    function url(replica: number, path: string): string {
      return `https://${HOST}:${replicas[replica]?.port}${path}`;
    }

    async function until(reached: () => boolean | Promise<boolean>): Promise<void> {
      await vi.waitFor(async () => expect(await reached()).toBe(true), WAIT);
    }

    /**
     * Registers one replica's webhooks, lets the other replica write their CA bundle, and waits
     * until the API server calls them.
     */
    async function register(replica: number): Promise<void> {
      const webhooks = [...validations].map(([path, { type }], index) => ({
        name: `w${index}.metallb.io`,
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
        failurePolicy: "Fail",
        // This is the longest timeout that Kubernetes allows, because the machine can be busy.
        timeoutSeconds: 30,
        clientConfig: { url: url(replica, path) },
        rules: [
          {
            apiGroups: [type.group],
            apiVersions: [type.version],
            operations: ["CREATE", "UPDATE", "DELETE"],
            resources: [type.plural],
          },
        ],
      }));
      const name = "metallb-webhook-configuration";
      await server.kubectl([
        "delete",
        "validatingwebhookconfiguration",
        name,
        "--ignore-not-found",
      ]);
      await client.create(validatingWebhookConfigurations, { metadata: { name }, webhooks });
      await replicas[1 - replica]?.reconcile();
      expect(
        (await client.get(validatingWebhookConfigurations, { name })).webhooks?.map(
          ({ clientConfig }) => clientConfig.caBundle ?? "",
        ),
      ).not.toContain("");
      // The API server receives the change through a watch.
      await until(async () =>
        (
          await apply("Community", "probe", { communities: [{ name: "probe", value: "bad" }] })
        ).stderr.includes("denied the request: Community"),
      );
    }

    function apply(
      kind: string,
      name: string,
      spec: unknown,
      {
        version = kind === "BGPPeer" ? "v1beta2" : "v1beta1",
        into = namespace,
        flags = [] as string[],
      } = {},
    ): Promise<KubectlResult> {
      return server.kubectl(["apply", ...flags, "-f", "-"], {
        input: JSON.stringify({
          apiVersion: `metallb.io/${version}`,
          kind,
          metadata: { namespace: into, name },
          spec,
        }),
      });
    }

    const taken = { code: 0 };
    const warned = (message: string): object => ({
      code: 0,
      stderr: expect.stringContaining(message),
    });
    const refused = (message: string): object => ({
      code: 1,
      stderr: expect.stringContaining(message),
    });
    const peer = (address: string, rest: object = {}): object => ({
      myASN: 64512,
      peerASN: 64513,
      peerAddress: address,
      ...rest,
    });

    test("warn of conflicts, reject other errors, and name the object and field", async () => {
      expect(await apply("IPAddressPool", "a", { addresses: ["10.0.0.0/24"] })).toMatchObject(
        taken,
      );
      expect(await apply("IPAddressPool", "b", { addresses: ["10.0.0.128/25"] })).toMatchObject(
        warned(
          'Warning: IPAddressPool "b": spec.addresses[0]: ' +
            'CIDR "10.0.0.128/25" overlaps with already defined CIDR "10.0.0.0/24"',
        ),
      );
      expect(await apply("IPAddressPool", "b", { addresses: ["10.0.1.0/28"] })).toMatchObject(
        taken,
      );
      expect(
        await apply("IPAddressPool", "b", { addresses: ["10.0.0.0/28"] }),
        "an update",
      ).toMatchObject(warned("overlaps"));
      expect(
        await apply("IPAddressPool", "inside", {
          addresses: [
            (
              await server.kubectl([
                "get",
                "service",
                "kubernetes",
                "-o",
                "jsonpath={.spec.clusterIP}",
              ])
            ).stdout,
          ],
        }),
      ).toMatchObject(warned("which the cluster uses for cluster IPs"));
      expect(
        await apply("IPAddressPool", "c", { addresses: ["10.2.0.0/24"] }, { into: "default" }),
      ).toMatchObject(refused("resource must be created in metallb-system namespace"));
      expect(
        await apply("BGPAdvertisement", "a", { aggregationLength: 26, ipAddressPools: ["b"] }),
      ).toMatchObject(
        warned("invalid aggregation length 26: prefix 28 in this pool is more specific"),
      );
      expect(await apply("L2Advertisement", "a", { ipAddressPools: ["a", "a"] })).toMatchObject(
        refused("duplicate definition of ipAddressPools"),
      );
      expect(
        await apply("Community", "a", { communities: [{ name: "x", value: "1:1" }] }),
      ).toMatchObject(taken);
      expect(
        await apply("Community", "b", { communities: [{ name: "x", value: "1:1" }] }),
      ).toMatchObject(warned('duplicate definition of community "x"'));
    });

    test("refuse so that kubectl apply --force doesn't delete the stored object", async () => {
      const read = ["get", "ipaddresspool", "a", "-n", namespace, "-o", "json"];
      await apply("IPAddressPool", "a", { addresses: ["10.0.0.0/24"] });
      const before = await server.kubectl(read);
      const typo = { addresses: ["10.0.0.300/24"] };
      expect(await apply("IPAddressPool", "a", typo, { flags: ["--force"] })).toMatchObject(
        refused("(Forbidden)"),
      );
      expect(await server.kubectl(read)).toEqual(before);
    });

    test("warn of a pool that doesn't exist, except in a dry run", async () => {
      const spec = { ipAddressPools: ["later"] };
      expect(
        await apply("L2Advertisement", "a", spec, { flags: ["--dry-run=server"] }),
      ).toMatchObject({ code: 0, stderr: "" });
      expect(await apply("L2Advertisement", "a", spec)).toMatchObject(
        warned(`IPAddressPool "later" doesn't exist yet`),
      );
    });

    test("check peers against the existing nodes, in both versions", async () => {
      await client.create(nodes, { metadata: { name: "n1", labels: { zone: "a" } } });
      await client.create(nodes, { metadata: { name: "n2", labels: { zone: "b" } } });
      const zone = (name: string): object => ({ nodeSelectors: [{ matchLabels: { zone: name } }] });
      expect(await apply("BGPPeer", "a", peer("10.9.0.1", zone("a")))).toMatchObject(taken);
      expect(await apply("BGPPeer", "b", peer("10.9.0.1", zone("b")))).toMatchObject(taken);
      expect(await apply("BGPPeer", "c", peer("10.9.0.1"))).toMatchObject(
        warned('BGPPeer "a" already exists for address 10.9.0.1'),
      );
      expect(await apply("BGPPeer", "c", peer("nonsense"), { version: "v1beta1" })).toMatchObject(
        refused('invalid BGPPeer address "nonsense"'),
      );
      expect(await apply("BGPPeer", "c", peer("10.9.0.3", { disableMP: true }))).toMatchObject({
        code: 0,
        stderr: expect.stringContaining("spec.disableMP is deprecated"),
      });
    });

    test("keep a BFD profile that is in use", async () => {
      expect(await apply("BFDProfile", "fast", { receiveInterval: 50 })).toMatchObject(taken);
      expect(
        await apply("BGPPeer", "watched", peer("10.9.0.9", { bfdProfile: "fast" })),
      ).toMatchObject(taken);
      expect(
        await server.kubectl(["delete", "bfdprofiles", "fast", "-n", namespace]),
      ).toMatchObject(refused('failed to delete BFDProfile "fast", used by BGPPeer "watched"'));
      expect(
        await server.kubectl(["delete", "bgppeers", "watched", "-n", namespace]),
      ).toMatchObject(taken);
      expect(
        await server.kubectl(["delete", "bfdprofiles", "fast", "-n", namespace]),
      ).toMatchObject(taken);
    });

    test("are the same from another replica", async () => {
      await register(1);
      expect(await apply("IPAddressPool", "a", { addresses: ["10.0.0.0/24"] })).toMatchObject(
        taken,
      );
      expect(await apply("IPAddressPool", "z", { addresses: ["10.0.0.0/25"] })).toMatchObject(
        warned("overlaps"),
      );
    });

    test("close no connection when Helm creates 100 objects at once", async () => {
      const PEERS = 100;
      const helm = createKubeClient({
        kubeConfig,
        userAgent: "herald-test",
        clock: systemClock,
        maxInFlight: PEERS,
        requestTimeoutMs: PATIENCE_MS,
      });
      onTestFinished(() => helm.close());
      const results = await Promise.allSettled(
        Array.from({ length: PEERS }, (_, index) => {
          const metadata = { namespace, name: `node${index}` };
          return helm.create(bgpPeers, { metadata, spec: peer(`10.9.${index}.1`) });
        }),
      );
      const errors = results.flatMap((each) => ("reason" in each ? [String(each.reason)] : []));
      // With the policy Fail, each connection that Herald closes is an error. The API server's own
      // timeouts only show that the machine is busy.
      const isTimeout = /TLS handshake timeout|context deadline exceeded|request canceled/;
      expect(errors.filter((error) => !isTimeout.test(error))).toEqual([]);
      expect(errors.length).toBeLessThan(PEERS);
    });
  },
);
