import { expect, it } from "vitest";
import { resource, service, snapshotWith } from "../cluster/snapshot-fake.ts";
import { explainCluster } from "../reports/cluster-report.ts";

it("doesn't advise to request a pool with an error", () => {
  const late = service("late");
  late.status = {
    conditions: [
      {
        type: "metallb.io/AddressAssigned",
        status: "False",
        reason: "NoPools",
        lastTransitionTime: "",
        message:
          "No other pool serves this Service automatically. " +
          'Correct pool "pool", which has an error.',
      },
    ],
  };
  const pools = [resource("pool", { addresses: ["x"] })];
  expect(
    explainCluster(snapshotWith({ services: [late], pools, l2Statuses: [] })).services[0]?.problem
      ?.command,
  ).toBe("kubectl edit ipaddresspool pool --namespace metallb-system");
});

it.each<[string, Parameters<typeof service>[2], string]>([
  [
    "AddressInUse",
    { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" } },
    "annotate service late --namespace default metallb.io/loadBalancerIPs-",
  ],
  [
    "AddressNotInPool",
    { annotations: { "metallb.universe.tf/loadBalancerIPs": "10.9.0.1" } },
    "annotate service late --namespace default metallb.universe.tf/loadBalancerIPs-",
  ],
  [
    "AddressNotInPool",
    { loadBalancerIP: "10.9.0.1" },
    "patch service late --namespace default --type merge --patch " +
      `'{"spec":{"loadBalancerIP":null}}'`,
  ],
  [
    "UnknownPool",
    { annotations: { "metallb.io/address-pool": "gone" } },
    "annotate service late --namespace default metallb.io/address-pool-",
  ],
  ["NoPools", {}, "annotate service late --namespace default metallb.io/address-pool=pool"],
  ["NoFreeAddress", {}, "edit ipaddresspools --namespace metallb-system"],
  ["NoClusterIp", {}, "describe service late --namespace default"],
])("%s has a command that helps", (reason, spec, expected) => {
  const late = service("late", undefined, spec);
  late.status = {
    conditions: [
      {
        type: "metallb.io/AddressAssigned",
        status: "False",
        reason,
        lastTransitionTime: "",
        message: "It doesn't work. Change it.",
      },
    ],
  };
  const pools = [resource("pool", { addresses: ["10.0.0.0/24"], autoAssign: false })];
  const [explained] = explainCluster(
    snapshotWith({ services: [late], pools, l2Statuses: [] }),
  ).services;
  expect(explained?.problem).toMatchObject({
    reason,
    message: "It doesn't work. Change it.",
    nextStep: expect.stringMatching(/^This command /),
    command: `kubectl ${expected}`,
  });
});
