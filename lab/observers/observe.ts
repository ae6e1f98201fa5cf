/** Checks for tests in a lab: Services, events, statuses, and the nodes that answer. */
import assert from "node:assert/strict";
import { eventually } from "../eventually.ts";
import { CLIENT, type Lab } from "../lab.ts";
import type { Capture } from "./capture.ts";

/**
 * The usual timeout of a test's waits, to spread into the options of `eventually` or `poll`. It's
 * generous, because the machine can be three times slower than usual, and can pause. Herald itself
 * can also wait for up to a minute (docs/contributing/leadership.md).
 */
export const WITHIN = { timeoutMs: 90_000 } as const;

/** An entry of `status.conditions` of a Kubernetes object. */
export interface ConditionView {
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  readonly message: string;
}

/** The parts of a Service that tests look at. */
export interface ServiceView {
  readonly metadata: {
    readonly name: string;
    readonly resourceVersion: string;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly status: {
    readonly loadBalancer: { readonly ingress?: readonly { readonly ip?: string }[] };
    readonly conditions?: readonly ConditionView[];
  };
}

/** Reads a Service of the default namespace from the API server. */
export async function serviceOf(lab: Lab, name: string): Promise<ServiceView> {
  return (await lab.read(`/api/v1/namespaces/default/services/${name}`)) as ServiceView;
}

/** The address in the Service's status; undefined while it is pending. */
export async function addressOf(lab: Lab, name: string): Promise<string | undefined> {
  return (await serviceOf(lab, name)).status.loadBalancer.ingress?.[0]?.ip;
}

/** Waits until the Service has an address (`expected`, if that is given), and returns it. */
export function expectAddress(lab: Lab, name: string, expected?: string): Promise<string> {
  return eventually(
    async () => {
      const address = await addressOf(lab, name);
      assert.ok(address !== undefined, `${name} has no address`);
      if (expected !== undefined) assert.equal(address, expected, `address of ${name}`);
      return address;
    },
    { ...WITHIN, what: `${name} gets ${expected ?? "an address"}` },
  );
}

/**
 * The addresses of all Services of type LoadBalancer in the default namespace, by name. The value
 * is undefined for a Service that is pending.
 */
export async function addressesOfAll(lab: Lab): Promise<Map<string, string | undefined>> {
  const jsonpath =
    'jsonpath={range .items[?(@.spec.type=="LoadBalancer")]}' +
    '{.metadata.name} {.status.loadBalancer.ingress[0].ip}{"\\n"}{end}';
  const text = await lab.kubectl(["get", "services", "-n", "default", "-o", jsonpath]);
  return new Map(
    text
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => {
        const [name = "", address = ""] = line.split(" ");
        return [name, address === "" ? undefined : address];
      }),
  );
}

/** The Service's condition `metallb.io/AddressAssigned`. Undefined while there is none. */
export async function assignedConditionOf(
  lab: Lab,
  name: string,
): Promise<ConditionView | undefined> {
  return (await serviceOf(lab, name)).status.conditions?.find(
    ({ type }) => type === "metallb.io/AddressAssigned",
  );
}

/**
 * Waits until the controller reports why it refused what a Service asks for. The Service's
 * condition `metallb.io/AddressAssigned` must have this status and reason, and there must be an
 * event with the reason `event`. The messages of both must match `says`.
 */
export async function expectRefusal(
  lab: Lab,
  name: string,
  expected: {
    readonly status: "True" | "False";
    readonly reason: string;
    readonly event: string;
    readonly says: RegExp;
  },
): Promise<void> {
  await eventually(
    async () => {
      const condition = await assignedConditionOf(lab, name);
      assert.deepEqual(
        [condition?.status, condition?.reason],
        [expected.status, expected.reason],
        JSON.stringify(condition),
      );
      assert.match(condition?.message ?? "", expected.says);
    },
    { ...WITHIN, what: `${name}'s condition says ${expected.reason}` },
  );
  await eventually(
    async () => {
      const events = await eventsOf(lab, name);
      assert.ok(
        events.some(
          (event) =>
            event.startsWith(`${expected.event} metallb-controller `) && expected.says.test(event),
        ),
        events.join("\n"),
      );
    },
    { ...WITHIN, what: `an event ${expected.event} on ${name}` },
  );
}

interface EventView {
  readonly reason: string;
  readonly source: { readonly component?: string };
  readonly message: string;
}

/** The events on a Service of the default namespace, each as "reason component message". */
export async function eventsOf(lab: Lab, name: string): Promise<string[]> {
  const path = `/api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3D${name}`;
  const { items } = (await lab.read(path)) as { items: EventView[] };
  return items.map(
    ({ reason, source, message }) => `${reason} ${source.component ?? ""} ${message}`,
  );
}

/** The parts of a ServiceL2Status that tests look at. */
export interface L2StatusView {
  readonly metadata: { readonly name: string };
  readonly status?: {
    readonly node: string;
    readonly serviceName: string;
    readonly interfaces?: readonly { readonly name: string }[];
    readonly since?: string;
    readonly reason?: string;
    readonly mac?: string;
  };
}

/** Every ServiceL2Status, or those about one Service. */
export async function l2StatusesOf(lab: Lab, name?: string): Promise<L2StatusView[]> {
  const query = name === undefined ? "" : `?labelSelector=metallb.io/service-name%3D${name}`;
  const list = await lab.read(`/apis/metallb.io/v1beta1/servicel2statuses${query}`);
  return (list as { items: L2StatusView[] }).items;
}

/** The node in the ServiceL2Status of a Service. Undefined unless there is exactly one. */
export async function leaderOf(lab: Lab, name: string): Promise<string | undefined> {
  const statuses = await l2StatusesOf(lab, name);
  return statuses.length === 1 ? statuses[0]?.status?.node : undefined;
}

/**
 * Waits until the capture contains this number of matching frames, and returns them. Frames can be
 * repeated, and tcpdump can be late.
 */
export async function untilCaptured(
  capture: Capture,
  isWanted: (line: string) => boolean,
  count: number,
  what: string,
): Promise<string[]> {
  return eventually(
    async () => {
      const lines = await capture.frames();
      const wanted = lines.filter(isWanted);
      assert.ok(
        wanted.length >= count,
        `${wanted.length} of ${count}, among ${lines.length} frames:\n` +
          lines.slice(-20).join("\n"),
      );
      return wanted;
    },
    { ...WITHIN, what },
  );
}

/** Waits until exactly one ServiceL2Status names a node for the Service. */
export async function settledLeader(lab: Lab, name: string): Promise<string> {
  return eventually(
    async () => {
      const leader = await leaderOf(lab, name);
      assert.ok(
        leader !== undefined,
        `${name} has no single ServiceL2Status: ${JSON.stringify(await l2StatusesOf(lab, name))}`,
      );
      return leader;
    },
    { ...WITHIN, what: `one ServiceL2Status for ${name}` },
  );
}

/** Asserts that this node, and no other, answers the client's ARP requests for the address now. */
export async function expectAnswerFrom(lab: Lab, address: string, node: string): Promise<void> {
  const macs = [...new Set(await lab.arping(CLIENT, address, { count: 3 }))];
  const mac = await lab.nodeMac(node);
  assert.deepEqual(
    macs,
    [mac],
    `for ${address} answers ${macs.join(" and ") || "nobody"} instead of ${mac} of ${node}`,
  );
}

/**
 * Waits until exactly this node answers for the address. A single missing answer means little,
 * because a program can be paused.
 */
export async function untilAnswerFrom(lab: Lab, address: string, node: string): Promise<void> {
  await eventually(() => expectAnswerFrom(lab, address, node), {
    ...WITHIN,
    what: `${node} answers for ${address}`,
  });
}

/**
 * Waits until one node leads the Service, and only this node answers for its address. Each attempt
 * reads the leader again, because it can still change.
 *
 * @param isWanted the wait continues while this returns false for the leader
 * @returns the leader
 */
export async function answeringLeader(
  lab: Lab,
  name: string,
  address: string,
  isWanted: (node: string) => boolean = () => true,
): Promise<string> {
  return eventually(
    async () => {
      const leader = await leaderOf(lab, name);
      assert.ok(leader !== undefined && isWanted(leader), `${leader ?? "nobody"} leads ${name}`);
      await expectAnswerFrom(lab, address, leader);
      return leader;
    },
    { ...WITHIN, what: `one leader of ${name} that answers for ${address}` },
  );
}

/** Waits until this node is the Service's leader, and only this node answers for the address. */
export async function expectLeader(
  lab: Lab,
  name: string,
  address: string,
  node: string,
): Promise<void> {
  await eventually(async () => assert.equal(await leaderOf(lab, name), node), {
    ...WITHIN,
    what: `${node} leads ${name}`,
  });
  await untilAnswerFrom(lab, address, node);
}

/** Waits until three ARP requests in a row for the address get no answer. */
export async function expectSilence(lab: Lab, address: string): Promise<void> {
  await eventually(
    async () => assert.deepEqual(await lab.arping(CLIENT, address, { count: 3 }), []),
    { ...WITHIN, what: `silence for ${address}` },
  );
}

/** Sets or clears the node condition NetworkUnavailable. */
export async function setNetworkUnavailable(
  lab: Lab,
  node: string,
  status: "True" | "False",
): Promise<void> {
  const condition = {
    type: "NetworkUnavailable",
    status,
    reason: "Test",
    message: "set by a test",
  };
  await lab.kubectl([
    "patch",
    "node",
    node,
    "--subresource=status",
    "--type=strategic",
    "-p",
    JSON.stringify({ status: { conditions: [condition] } }),
  ]);
}
