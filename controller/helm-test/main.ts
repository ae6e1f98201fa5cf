/**
 * The program of `helm test`: prints whether clients can use each Service, as its conditions say.
 * Speakers test the connections. Ends with 1 if clients fail, or if Herald doesn't run and the
 * conditions can be out of date.
 */
import { isReady, podsOf } from "../../lib/diagnosis/cluster/speaker-settings.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/http-client.ts";
import { pods, type Service, services } from "../../lib/kube/objects.ts";
import { ownNamespace } from "../../lib/kube/own-namespace.ts";
import { sleep, systemClock as clock } from "../../lib/runtime/clock.ts";
import { exit, printOut } from "../../lib/runtime/process.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { ADDRESS_ASSIGNED, ANNOUNCED, conditionOf } from "../reconcile/conditions.ts";

/** New Services get this time for their first test (milliseconds). */
const TIMEOUT_MS = 60_000;
const POLL_MS = 1_000;
/** The reason while an address is new. */
const NOT_ANNOUNCED_YET = "NotAnnouncedYet";

const client = createKubeClient({
  kubeConfig: loadKubeConfig(),
  userAgent: `herald-test/${heraldVersion}`,
  clock,
});
try {
  exit((await findFailures()) === 0 ? 0 : 1);
} catch (error) {
  printOut(
    `Couldn't read the Services: ${error instanceof Error ? error.message : String(error)}\n`,
  );
  exit(1);
}

/**
 * Returns their number.
 *
 * @throws KubeError
 */
async function findFailures(): Promise<number> {
  const { items } = await client.list(pods, { namespace: ownNamespace("") });
  const missing = (["controller", "speaker"] as const).filter(
    (component) => !podsOf(items, component).some(isReady),
  );
  for (const component of missing) {
    printOut(
      `No ${component} is ready. Find out why with 'kubectl describe pods --selector app.kubernetes.io/component=${component}' in the namespace of Herald.\n`,
    );
  }
  if (missing.length > 0) return missing.length;

  const end = clock.now() + TIMEOUT_MS;
  let found = await read();
  while (
    found.some(
      (service) => (stateOf(service)?.reason ?? NOT_ANNOUNCED_YET) === NOT_ANNOUNCED_YET,
    ) &&
    clock.now() < end
  ) {
    await sleep(clock, POLL_MS);
    found = await read();
  }
  let failures = 0;
  for (const service of found) {
    const {
      metadata: { namespace, name },
      status,
    } = service;
    const {
      reason = "NotTested",
      message = "Herald hasn't reported on this Service.",
      status: isTrue = "False",
    } = stateOf(service) ?? {};
    // A Service without pods is usually scaled to zero.
    if (isTrue !== "True" && reason !== "NoPods") failures += 1;
    printOut(
      `${namespace}/${name} ${(status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip).join(",")} ${reason}: ${message}\n`,
    );
  }
  printOut(`Clients fail to use ${failures} of ${found.length} Services.\n`);
  return failures;
}

/** The Services of Herald. */
async function read(): Promise<readonly Service[]> {
  const { items } = await client.list(services);
  return items.filter(
    ({ spec, status }) =>
      spec.type === "LoadBalancer" &&
      conditionOf(status?.conditions, ADDRESS_ASSIGNED) !== undefined,
  );
}

function stateOf({ status }: Service): ReturnType<typeof conditionOf> {
  const assigned = conditionOf(status?.conditions, ADDRESS_ASSIGNED);
  return assigned?.status === "False" ? assigned : conditionOf(status?.conditions, ANNOUNCED);
}
