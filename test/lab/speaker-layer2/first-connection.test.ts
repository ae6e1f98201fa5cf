/** Clients that try to connect before a Service exists. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { expectSpeakersReady, signalProgram } from "../../../lab/cluster/herald-processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import { metricsOf } from "../../../lab/observers/metrics.ts";
import { WITHIN, answeringLeader, expectAddress } from "../../../lab/observers/observe.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { type AppOptions, deployment, service } from "../walkthrough/manifests.ts";
import type { ConnectionTried } from "./waiting-client-program.ts";

/**
 * The client retries ARP and NDP for this many seconds. Then "no route to host" can only come from
 * a node.
 */
const MAX_SOLICITATIONS = 100;
const KINDS: readonly Partial<AppOptions>[] = [
  {},
  { externalTrafficPolicy: "Local" },
  { serviceSpec: ["loadBalancerSourceRanges: [172.20.0.0/24, 'fd00:20::/64']"] },
];

describeOnLab(
  "the first connection",
  { name: "firstconn", nodes: 3, herald: { controllers: 1 } },
  (lab) => {
    /** A second try needs new Services, with other addresses. */
    let first = 10;

    test("clients connect at once, because no node answers before it forwards", async () => {
      await lab().apply(
        pool("main", ["172.20.250.10-172.20.250.60", "fd00:20::2010-fd00:20::2060"]) +
          `${advertisement("all")}---\n${deployment({ name: "web", replicas: 3 })}`,
      );
      await lab().kubectl([
        "rollout",
        "status",
        "deployment/web",
        "-n",
        "default",
        "--timeout=120s",
      ]);
      const services = Array.from({ length: 12 }, (_, index) => ({
        ...KINDS[index % KINDS.length],
        name: `web${first + index}`,
        addresses: [`172.20.250.${first + index}`, `fd00:20::20${first + index}`],
      }));
      first += 20;
      const addresses = services.flatMap((each) => each.addresses);
      for (const family of ["ipv4", "ipv6"]) {
        await lab().exec(CLIENT, [
          "sysctl",
          "-q",
          "-w",
          `net.${family}.neigh.eth0.mcast_solicit=${MAX_SOLICITATIONS}`,
        ]);
      }

      const clients = await ClientProgram.start<ConnectionTried>(
        lab(),
        join(import.meta.dirname, "waiting-client-program.ts"),
        ["80", ...addresses],
      );
      await clients.until((lines) => lines.length >= addresses.length, 60_000);
      await lab().apply(
        services
          .map((each) =>
            service({
              ...each,
              backend: "web",
              serviceSpec: ["ipFamilyPolicy: RequireDualStack", ...(each.serviceSpec ?? [])],
              annotations: { "metallb.io/loadBalancerIPs": each.addresses.join() },
            }),
          )
          .join("---\n"),
      );
      const createdAt = performance.now();
      await clients.until(
        (lines) => lines.filter(({ result }) => result === "connected").length === addresses.length,
        90_000,
      );
      const lastMs = performance.now() - createdAt;
      const results = (await clients.stop()).filter(({ result }) => result !== "begun");
      console.log(
        `${results.length - addresses.length} attempts failed; the last of ${addresses.length} ` +
          `clients was connected ${lastMs.toFixed(0)} ms after the Services were created`,
      );
      // On a very busy machine, kube-proxy can need longer than speakers wait. They log that.
      const late = lab()
        .nodes.flatMap((node) =>
          readFileSync(join(lab().logFolder, `speaker-${node}.log`), "utf8")
            .split("\n")
            .filter((line) => line.includes('"notForwarded"')),
        )
        .join("\n");
      const wasLate = (address: string): boolean =>
        late.includes(`"${address}"`) || late.includes("no longer waits");
      assert.deepEqual(
        results.filter(({ address, result }) => result !== "connected" && !wasLate(address)),
        [],
      );

      await lab().apply(
        service({ name: "udp", backend: "web" }).replace("protocol: TCP", "protocol: UDP"),
      );
      const udp = await expectAddress(lab(), "udp");
      await answeringLeader(lab(), "udp", udp);
      // The nodes forward everything now, so speakers that start must notice it.
      for (const node of lab().nodes) signalProgram(lab(), "speaker", node, "SIGKILL");
      await expectSpeakersReady(lab());
      await eventually(
        async () => {
          const metrics = (
            await Promise.all(
              lab().nodes.map((node) => metricsOf(lab(), { node, program: "speaker" })),
            )
          ).join("\n");
          for (const address of [...addresses, udp]) {
            assert.match(
              metrics,
              new RegExp(`^metallb_layer2_gratuitous_sent\\{ip="${address}"\\} [1-9]`, "m"),
            );
          }
          assert.doesNotMatch(metrics, /"notForwarded"/);
        },
        { ...WITHIN, what: "all addresses are announced, and none of them without forwarding" },
      );
    });
  },
);
