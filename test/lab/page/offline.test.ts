/**
 * Tests that the live map never looks live when it isn't, with a real browser, the built plugin,
 * and a real API server.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { LivePage, whyNoBrowser } from "../../../lab/observers/live-page.ts";
import { CHECKOUT } from "../../../lab/programs.ts";
import { SNAPSHOT_SOURCES } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { buildPlugin } from "../../../scripts/build-plugin.ts";
import { type ApiServer, startApiServer } from "../../apiserver/api-server.ts";
import { findApiServerBinaries } from "../../apiserver/binaries.ts";
import { withSkipReason } from "../../skip-reason.ts";

const NAMESPACE = "metallb-system";
const SOON = { timeout: 60_000 };
/** What the page shows while it isn't live, after the user has scrolled to its end. */
const LOOK = `{
  scrollTo(0, document.body.scrollHeight);
  const banner = document.querySelector(".headline");
  const { top, left, height } = banner.getBoundingClientRect();
  const cards = [...document.querySelectorAll(".card")];
  ({
    isScrolled: scrollY > height,
    isBannerInView: banner.contains(document.elementFromPoint(left + 20, top + height / 2)),
    isGray: cards.every((card) => getComputedStyle(card).filter === "grayscale(1)"),
    title: document.title,
  });
}`;

const binaries = findApiServerBinaries();
const reason = whyNoBrowser() ?? (binaries.kind === "missing" ? binaries.reason : undefined);
describe.skipIf(reason !== undefined)(
  withSkipReason("the map of a real API server", reason),
  () => {
    let directory: string;
    let server: ApiServer;
    const path = (name: string): string => join(directory, name);

    beforeAll(async () => {
      directory = mkdtempSync(join(tmpdir(), "herald-offline-"));
      [server] = await Promise.all([startApiServer(), buildPlugin(path("kubectl-herald"))]);
      const crds = join(CHECKOUT, "charts/herald/definitions");
      await kubectl(`create namespace ${NAMESPACE}`);
      await kubectl("apply --server-side -f", crds);
      await kubectl("wait --for=condition=Established -f", crds);
      const labels = "app.kubernetes.io/name=herald,app.kubernetes.io/component=controller";
      await kubectl(`run controller --namespace ${NAMESPACE} --image herald --labels ${labels}`);
      const state = { apiVersion: "metallb.io/v1beta1", kind: "ConfigurationState" };
      await apply({ ...state, metadata: { name: "controller", namespace: NAMESPACE } });
      await kubectl("create service loadbalancer web --tcp 80");
    });
    afterAll(async () => {
      await server.stop();
      rmSync(directory, { recursive: true, force: true });
    });

    async function kubectl(command: string, ...more: string[]): Promise<void> {
      const { code, stderr } = await server.kubectl([...command.split(" "), ...more]);
      expect(code, stderr).toBe(0);
    }

    async function apply(object: object): Promise<void> {
      const { code, stderr } = await server.kubectl(["apply", "-f", "-"], {
        input: JSON.stringify(object),
      });
      expect(code, stderr).toBe(0);
    }

    /** Sets what the user's credential plugin prints from now on. */
    function logIn(token: string): void {
      const apiVersion = "client.authentication.k8s.io/v1";
      writeFileSync(
        path("login"),
        JSON.stringify({ apiVersion, kind: "ExecCredential", status: { token } }),
      );
    }

    async function open(): Promise<LivePage> {
      const exec = {
        apiVersion: "client.authentication.k8s.io/v1",
        interactiveMode: "Never",
        command: "cat",
        args: [path("login")],
      };
      const config = JSON.parse(readFileSync(server.kubeconfig, "utf8")) as object;
      const kubeconfig = path("kubeconfig");
      writeFileSync(
        kubeconfig,
        JSON.stringify({ ...config, users: [{ name: "admin", user: { exec } }] }),
      );
      const page = await LivePage.openPlugin({ program: path("kubectl-herald"), kubeconfig });
      onTestFinished(async () => {
        // The browser also logs each request that fails.
        expect((await page.close()).filter((error) => !error.includes("net::ERR_"))).toEqual([]);
      });
      await page.resize(1280, 300);
      await page.waitFor('[data-service="default/web"]');
      return page;
    }

    async function expectOffline(page: LivePage, why: string): Promise<void> {
      await expect.poll(() => page.text(".headline"), SOON).toContain(why);
      expect(await page.text(".headline")).toMatch(/isn't live.* \d\d:\d\d:\d\d\./);
      await expect
        .poll(() => page.evaluate(LOOK), SOON)
        .toEqual({
          isScrolled: true,
          isBannerInView: true,
          isGray: true,
          title: expect.stringMatching(/^Offline since \d\d:/),
        });
    }

    /** Waits until the page is live, and shows a Service that is created now. */
    async function expectLive(page: LivePage, service: string): Promise<void> {
      await kubectl(`create service loadbalancer ${service} --tcp 80`);
      await page.waitFor(`[data-service="default/${service}"]`);
      await expect.poll(() => page.text(".top-bar .state"), SOON).toBe("Live");
      expect(await page.count(".stale")).toBe(0);
    }

    test("follows an API server, an etcd, and a plugin that hang or stop", async () => {
      logIn(server.token);
      const page = await open();
      await server.stopServer();
      await expectOffline(page, "The API server doesn't answer");
      await server.startServer();
      await expectLive(page, "restarted");

      await server.pauseEtcd();
      onTestFinished(() => server.resumeEtcd());
      await expectOffline(page, "The API server doesn't answer");
      await page.reload();
      await expectOffline(page, "The API server doesn't answer");
      server.resumeEtcd();
      await expectLive(page, "stored");

      page.plugin?.kill("SIGSTOP");
      // This limit is far above the promised 10 seconds, and below the timeout of a request.
      await expect.poll(() => page.count(".stale"), { timeout: 40_000 }).toBe(1);
      await expectOffline(page, "If you have suspended it");
      await page.click('[data-service="default/web"]');
      await expect.poll(() => page.text(".details"), SOON).toContain("when the page is live again");
      page.plugin?.kill("SIGCONT");
      await expectLive(page, "resumed");
      await page.waitFor(".details .path");

      page.plugin?.kill();
      await expectOffline(page, "has stopped");
    });

    test("follows a login that expires, and the next one", async () => {
      await kubectl("create serviceaccount user");
      await kubectl(
        "create clusterrolebinding user --clusterrole cluster-admin --serviceaccount default:user",
      );
      logIn((await server.kubectl(["create", "token", "user"])).stdout.trim());
      const page = await open();
      await kubectl("delete serviceaccount user");
      // An open watch outlasts its token.
      await server.stopServer();
      await server.startServer();
      await expectOffline(page, "rejects your credentials. Log in again");
      logIn(server.token);
      await expectLive(page, "logged-in");
    });

    test("tells a user with few permissions what it can't show", async () => {
      const types = Object.values(SNAPSHOT_SOURCES).map(({ type }) => type.plural);
      const grant = async (verb: string, resources: readonly string[]): Promise<void> => {
        const rules = [{ apiGroups: ["*"], resources, verbs: [verb] }];
        const role = {
          apiVersion: "rbac.authorization.k8s.io/v1",
          kind: "ClusterRole",
          metadata: { name: verb },
          rules,
        };
        await apply(role);
        await kubectl(`create clusterrolebinding ${verb} --clusterrole ${verb} --user powerless`);
      };
      await grant("list", types);
      logIn(server.powerlessToken);
      const page = await open();
      await expectOffline(page, "cannot watch resource");

      await grant("watch", types);
      await expectLive(page, "permitted");
      expect(await page.text(".headline")).toMatch(/Not checked, because .*: admission webhooks/);
    });
  },
);
