import { expect, test, vi } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { LEASE_NAME, leases } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { herald, type Result } from "../command-fake.ts";
import { LeaseObserver } from "./lease-observer.ts";

const namespace = "metallb-system";
const HOUR_MS = 3_600_000;

function renew(client: FakeKubeClient, wallMs: number): void {
  client.put(leases, {
    metadata: { namespace, name: LEASE_NAME },
    spec: { leaseDurationSeconds: 40, renewTime: new Date(wallMs).toISOString() },
  });
}

/** Runs `doctor` against a controller whose clock is off by `offsetMs`. */
function doctor(
  offsetMs: number,
  isRenewed: boolean,
  client = new FakeKubeClient(),
): Promise<Result> {
  const clock = new FakeClock();
  renew(client, clock.wallMs() + offsetMs);
  let steps = 0;
  const meanwhile = (): void => {
    if (isRenewed && ++steps % 110 === 0) renew(client, clock.wallMs() + offsetMs);
  };
  return herald("doctor", {}, { client, clock, meanwhile });
}

test.each([-60_000, HOUR_MS])(
  "doctor notices Ready controllers that renew no Lease: %i",
  async (offsetMs) => {
    const { code, out } = await doctor(offsetMs, false);
    expect([code, out]).toEqual([1, expect.stringMatching(/NoController\n.*is Ready, but/)]);
  },
);

test.each([0, -HOUR_MS, HOUR_MS])(
  "a clock that is off by %i ms is no finding",
  async (offsetMs) => {
    expect(await doctor(offsetMs, true)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^No problems found.*the controllers' Lease/s),
    });
  },
);

test("without the permission for Leases, doctor skips the check", async () => {
  const client = new FakeKubeClient();
  const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
  client.failNext({ verb: "list", plural: "leases", error });
  expect(await doctor(-HOUR_MS, false, client)).toMatchObject({
    code: 0,
    out: expect.stringContaining("you lack the RBAC permission: the controllers' Lease."),
  });
});

test("without waiting, only reads that no outage separates add up", async () => {
  const [client, clock] = [new FakeKubeClient(), new FakeClock()];
  renew(client, clock.wallMs() - HOUR_MS);
  const observer = new LeaseObserver(client, clock);
  const states = [];
  for (let read = 0; read < 6; read++) {
    if (read === 2) vi.spyOn(client, "list").mockRejectedValueOnce(new Error("outage"));
    states.push(await observer.read(namespace, { waits: false }).catch(() => "failed"));
    await clock.advance(10_000);
  }
  expect(states.join()).toBe("unknown,unknown,failed,unknown,unknown,abandoned");
});
