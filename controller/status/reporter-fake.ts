/** An `AnnouncedReporter` on a fake cluster, for unit tests. */
import { ANNOUNCED } from "../../lib/config/service-conditions.ts";
import {
  endpoints,
  node,
  pod,
  resource,
  service,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { Informer } from "../../lib/kube/informer.ts";
import {
  configurationStates,
  endpointSlices,
  ipAddressPools,
  l2Advertisements,
  nodes,
  pods,
  type Service,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger as log } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { AnnouncedReporter } from "./announced-reporter.ts";
import { RefusalReporter } from "./refusal-reporter.ts";

/** Herald's namespace. */
export const namespace = "metallb-system";
/** The name of the Service. */
export const WEB = { namespace: "default", name: "web" };

/** The Service default/web in a cluster of three nodes, and a reporter that is running. */
export class ReporterFixture {
  readonly client = new FakeKubeClient();
  readonly clock = new FakeClock();
  isBusy = false;
  /** How many keys of its queue the reporter has handled. It asks `isBusy` for each. */
  handled = 0;
  refused: string[] = [];
  /** Type, reason and message of each event. */
  readonly events: string[] = [];
  /** The informers of the controller. */
  readonly #shared: readonly Pick<Informer<Service>, "start" | "stop">[];
  readonly #reporter: AnnouncedReporter;

  constructor(lbClass?: string) {
    const { client, clock } = this;
    const common = { client, clock, log, random: seededRandom(1) };
    const shared = {
      services: new Informer({ ...common, type: services }),
      nodes: new Informer({ ...common, type: nodes }),
      pools: new Informer({ ...common, namespace, type: ipAddressPools }),
      speakerStatuses: new Informer({ ...common, namespace, type: speakerStatuses }),
      configurationStates: new Informer({ ...common, namespace, type: configurationStates }),
    };
    this.#shared = Object.values(shared);
    this.#reporter = new AnnouncedReporter({
      ...common,
      ...shared,
      namespace,
      lbClass,
      recorder: {
        event: (_service, { type, reason, message }) => {
          this.events.push(`${type} ${reason}: ${message}`);
        },
      },
      refusals: new RefusalReporter({
        clock,
        services: shared.services,
        recorder: { event: () => {} },
        onChange: (refused) => (this.refused = refused.map((each) => each.service)),
      }),
      isBusy: () => {
        this.handled += 1;
        return this.isBusy;
      },
    });
    for (const name of ["node1", "node2", "node3"]) {
      client.put(nodes, node(name));
      client.put(pods, pod("speaker", name));
    }
    client.put(ipAddressPools, resource("pool", { addresses: ["10.0.0.0/24"] }));
    client.put(l2Advertisements, resource("layer2", { ipAddressPools: ["pool"] }));
    client.put(services, service("web", "10.0.0.1"));
    client.put(endpointSlices, endpoints("web", "node1"));
  }

  async start(): Promise<void> {
    for (const informer of this.#shared) informer.start();
    void this.#reporter.start();
    await this.pass(100);
  }

  async stop(): Promise<void> {
    this.isBusy = false;
    const stopped = Promise.all([...this.#shared, this.#reporter].map((each) => each.stop()));
    await this.pass(2_000);
    await stopped;
  }

  async pass(ms: number): Promise<void> {
    for (let step = 0; step < 10; step += 1) await this.clock.advance(ms / 10);
  }

  /** "status reason: message" of the condition. */
  get condition(): string | undefined {
    const found = this.client
      .peek(services, WEB)
      ?.status?.conditions?.find(({ type }) => type === ANNOUNCED);
    return found === undefined ? undefined : `${found.status} ${found.reason}: ${found.message}`;
  }

  get patches(): number {
    return this.client.calls.filter(({ verb }) => verb === "patch").length;
  }
}
