/** Starts Herald with `preload.ts` in a lab, with dual-stack Services, BGP, and BFD. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { build } from "esbuild";
import { IMAGE_ENVIRONMENT } from "../../bench/process-memory.ts";
import { heraldNamespace } from "../../lab/cluster/herald-workloads.ts";
import { labFolder } from "../../lab/cluster/state.ts";
import type { ProgramOverride } from "../../lab/kubelet/pods.ts";
import { CLIENT, type Lab } from "../../lab/lab.ts";
import { CHECKOUT, NODE } from "../../lab/programs.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { Bird } from "../lab/bgp/routers.ts";
import { deployment, service } from "../lab/walkthrough/manifests.ts";
import { PATIENCE_MS } from "../patience.ts";
import type { Command } from "./preload.ts";

const SERVICES = [1, 2, 3, 4, 5, 6];
/** The VIPs of all Services. */
export const VIPS = SERVICES.flatMap((last) => [`172.20.5.${last}`, `fd00:20::5:${last}`]);

const V8_FLAGS = [
  "--expose-gc",
  // Otherwise, other threads still free memory when a garbage collection has returned.
  "--single-threaded-gc",
  // V8 compiles each function only once. Otherwise, it adds and drops code for hours.
  "--no-turbofan",
  "--no-maglev",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--no-lazy-feedback-allocation",
];

/** The router skips no time, so the sessions have long timeouts, and the router sends often. */
const ROUTER = `router id 172.20.0.100;
protocol device {}
protocol bfd { interface "*" { interval 30 ms; multiplier 255; }; }
template bgp node {
  local as 64513; passive; bfd on; hold time 3600; keepalive time 1; error wait time 1, 1;
  ipv4 { import all; export none; };
}
protocol bgp node1 from node { neighbor 172.20.0.11 as 64512; }
protocol bgp node2 from node { neighbor 172.20.0.12 as 64512; }
`;

const RESOURCES = `apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata: {name: router, namespace: metallb-system}
spec: {receiveInterval: 30, transmitInterval: 100, detectMultiplier: 255}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: router, namespace: metallb-system}
spec:
  myASN: 64512
  peerASN: 64513
  peerAddress: 172.20.0.100
  bfdProfile: router
  holdTime: 1h
  keepaliveTime: 3s
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: lan, namespace: metallb-system}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: changing, labels: {kubernetes.io/service-name: web1}}
addressType: IPv4
endpoints: []
`;

/** A speaker or a controller that takes the commands of `preload.ts`. */
export class ObservedProcess {
  /** Such as `speaker-node1`. */
  readonly name: string;
  readonly #socket: Socket;
  #lastAnswer: Promise<unknown> = Promise.resolve();

  constructor(lab: Lab, name: string) {
    this.name = name;
    this.#socket = connect(socketOf(lab, name)).on("error", () => this.#socket.destroy());
  }

  /**
   * Sends a command after all earlier ones, and returns the answer.
   *
   * @throws Error if the process has ended, or hangs
   */
  ask(command: Command): Promise<unknown> {
    this.#lastAnswer = this.#lastAnswer.then(async () => {
      this.#socket.write(JSON.stringify(command));
      const signal = AbortSignal.timeout(PATIENCE_MS);
      const [text] = await once(this.#socket, "data", { signal }).catch((cause: unknown) => {
        throw new Error(`${this.name} has ended or hangs. Read its log.`, { cause });
      });
      return JSON.parse(String(text));
    });
    return this.#lastAnswer;
  }
}

/** Installs everything in a lab with two nodes, and waits until the Services are announced. */
export async function install(lab: Lab): Promise<ObservedProcess[]> {
  await startHerald(lab);
  await new Bird(lab, CLIENT).start(ROUTER);
  const names = SERVICES.map((number) => `web${number}`);
  const serviceSpec = ["ipFamilyPolicy: RequireDualStack"];
  const manifests = [
    RESOURCES,
    pool(
      "lan",
      VIPS.map((vip) => `${vip}-${vip}`),
    ),
    advertisement("lan"),
    deployment({ name: "web" }),
    ...names.map((name) => service({ name, backend: "web", serviceSpec })),
  ];
  await lab.apply(manifests.join("---\n"));
  const announced = ["--for=condition=metallb.io/Announced", "--timeout=2m"];
  await lab.kubectl(["wait", ...announced, "service", ...names]);
  return lab.nodes
    .flatMap((node) => [`speaker-${node}`, `controller-${node}`])
    .map((name) => new ObservedProcess(lab, name));
}

async function startHerald(lab: Lab): Promise<void> {
  // The module is bundled, so that the processes don't have to load a TypeScript parser.
  const preload = join(labFolder(lab.name).path, "preload.cjs");
  const entryPoints = [join(import.meta.dirname, "preload.ts")];
  await build({
    entryPoints,
    outfile: preload,
    bundle: true,
    platform: "node",
    packages: "external",
  });

  const chart = readFileSync(join(CHECKOUT, "test/chart/snapshots/defaults.yaml"), "utf8");
  const forWebhooks = chart
    .split(/^---\n/m)
    .filter((text) => /^kind: (Secret|ValidatingWebhookConfiguration)$/m.test(text));
  await lab.apply(JSON.stringify(heraldNamespace()));
  await lab.apply(forWebhooks.join("---\n"));

  const dist = process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist");
  const node = [NODE, ...V8_FLAGS, "--require", preload];
  const overridesOf = (program: string): Record<string, ProgramOverride> =>
    Object.fromEntries(
      lab.nodes.map((host) => {
        const env = { ENDURANCE_SOCKET: socketOf(lab, `${program}-${host}`) };
        return [host, { command: [...node, join(dist, `${program}.mjs`)], env }];
      }),
    );
  await lab.startHerald({
    speakerOverrides: overridesOf("speaker"),
    controllerOverrides: overridesOf("controller"),
    controllerArgs: ["--webhook-mode=enabled"],
    env: {
      ...IMAGE_ENVIRONMENT,
      // The free blocks in malloc's thread caches would count as in use.
      GLIBC_TUNABLES: `${IMAGE_ENVIRONMENT.GLIBC_TUNABLES}:glibc.malloc.tcache_count=0`,
      NODE_PATH: join(CHECKOUT, "node_modules"),
    },
  });
}

function socketOf(lab: Lab, name: string): string {
  return join(labFolder(lab.name).path, `${name}.sock`);
}
