/**
 * The program of `helm test`: prints whether clients can use each Service, as its conditions say.
 * Speakers test the connections. Exits with 1 if a Service is unreachable, or if Herald isn't
 * running, because the conditions can then be stale.
 */

import { conditionOf } from "../../lib/assignment/conditions.ts";
import { ADDRESS_ASSIGNED, ANNOUNCED } from "../../lib/config/service-conditions.ts";
import { messageOf } from "../../lib/error-message.ts";
import { pods, type Service, services } from "../../lib/kube/objects.ts";
import { ownNamespace } from "../../lib/kube/own-namespace.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { sleep, systemClock as clock } from "../../lib/runtime/clock.ts";
import { exit, ignoreDebugSignal, printOut } from "../../lib/runtime/process.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { isReady, heraldPodsOf } from "../../lib/status/herald-pods.ts";

/** How long to wait for Services that no node has announced yet (milliseconds). */
const TIMEOUT_MS = 60_000;
const POLL_MS = 1_000;
/** The reason of the condition Announced until a node has announced a new address. */
const NOT_ANNOUNCED_YET = "NotAnnouncedYet";

ignoreDebugSignal();
const client = createKubeClient({
  kubeConfig: loadKubeConfig(),
  userAgent: `herald-test/${heraldVersion}`,
  clock,
});
try {
  const failures = await countFailures();
  exit(failures === 0 ? 0 : 1);
} catch (error) {
  const reason = messageOf(error);
  printOut(`Couldn't read the Services: ${reason}\n`);
  exit(1);
}

/**
 * Prints the report, and returns the number of failures.
 *
 * @throws KubeError
 */
async function countFailures(): Promise<number> {
  const { items } = await client.list(pods, { namespace: ownNamespace(undefined) });
  const missing = (["controller", "speaker"] as const).filter(
    (component) => !heraldPodsOf(items, component).some(isReady),
  );
  for (const component of missing) {
    printOut(
      `No ${component} is ready. Find out why with 'kubectl describe pods --selector ` +
        `app.kubernetes.io/component=${component}' in Herald's namespace.\n`,
    );
  }
  if (missing.length > 0) return missing.length;

  const end = clock.now() + TIMEOUT_MS;
  let found = await read();
  while (found.some(isPending) && clock.now() < end) {
    await sleep(clock, POLL_MS);
    found = await read();
  }
  let failures = 0;
  for (const service of found) {
    const { namespace, name } = service.metadata;
    const addresses = (service.status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip);
    const {
      reason = "NotTested",
      message = "Herald hasn't reported on this Service.",
      status = "False",
    } = stateOf(service) ?? {};
    // A Service without pods is usually scaled to zero.
    if (status !== "True" && reason !== "NoPods") failures += 1;
    printOut(`${namespace}/${name} ${addresses.join(",")} ${reason}: ${message}\n`);
  }
  printOut(`${failures} of ${found.length} Services didn't pass.\n`);
  return failures;
}

/** The Services that Herald manages. */
async function read(): Promise<readonly Service[]> {
  const { items } = await client.list(services);
  return items.filter(
    ({ spec, status }) =>
      spec.type === "LoadBalancer" &&
      conditionOf(status?.conditions, ADDRESS_ASSIGNED) !== undefined,
  );
}

function isPending(service: Service): boolean {
  const state = stateOf(service);
  return state === undefined || state.reason === NOT_ANNOUNCED_YET;
}

function stateOf({ status }: Service): ReturnType<typeof conditionOf> {
  const assigned = conditionOf(status?.conditions, ADDRESS_ASSIGNED);
  return assigned?.status === "False" ? assigned : conditionOf(status?.conditions, ANNOUNCED);
}
