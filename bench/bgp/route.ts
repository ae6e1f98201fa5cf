/**
 * How fast routers get new addresses. FRR and BIRD run on two hosts of a lab, and `route-inside.ts`
 * measures from the control host. `--runs=N` changes the number of runs.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { checkHeraldBuilt } from "../../lab/cluster/herald-workloads.ts";
import { BACKEND_HOST, CONTROL_HOST } from "../../lab/cluster/hosts.ts";
import { CLIENT, Lab } from "../../lab/lab.ts";
import { Bird, fileOfGuide, Frr, withoutHoldTime } from "../../test/lab/bgp/routers.ts";
import { app } from "../../test/lab/walkthrough/manifests.ts";

/** The routers accept a larger range than in the guide, because 10,000 addresses are announced. */
const forMany = (configuration: string): string =>
  configuration.replaceAll("192.168.10.0/24", "10.128.0.0/16");
const bird = {
  apiVersion: "metallb.io/v1beta2",
  kind: "BGPPeer",
  metadata: { name: "bird", namespace: "metallb-system" },
  spec: { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.200" },
};

checkHeraldBuilt();
const lab = await Lab.up({ name: "bench-route", nodes: 3, kubeProxy: false });
const routers = [new Frr(lab, CLIENT), new Bird(lab, BACKEND_HOST)] as const;
try {
  await lab.startHerald({ controllers: 1 });
  await routers[0].start(forMany(fileOfGuide("frr.conf")));
  await routers[1].start(forMany(fileOfGuide("bird.conf")));
  await lab.apply(
    `${forMany(withoutHoldTime(fileOfGuide("bgp.yaml")))}---\n${JSON.stringify(bird)}\n---\n` +
      app({ name: "bench", annotations: { "metallb.io/loadBalancerIPs": "10.128.255.1" } }),
  );
  await lab.kubectl(["rollout", "status", "deployment/bench", "--timeout=60s"]);
  const argv = [
    `--net=/run/netns/${lab.namespace(CONTROL_HOST)}`,
    process.execPath,
    join(import.meta.dirname, "route-inside.ts"),
    lab.namespace(CLIENT),
    lab.namespace(BACKEND_HOST),
    ...process.argv.slice(2),
  ];
  const child = spawn("nsenter", argv, {
    env: { ...process.env, KUBECONFIG: join(lab.logFolder, "../kubeconfig") },
    stdio: ["ignore", "inherit", "inherit"],
  });
  process.exitCode = await new Promise<number>((done) =>
    child.on("close", (code) => done(code ?? 1)),
  );
} finally {
  for (const router of routers) await router.stop();
  await lab.down({ failed: process.exitCode !== 0 });
}
