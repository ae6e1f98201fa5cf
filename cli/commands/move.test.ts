import { describe, expect, test } from "vitest";
import { endpoints, l2Status, service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { serviceL2Statuses, services } from "../../lib/kube/objects.ts";
import { herald, NAMES_CLUSTER } from "../command-fake.ts";

const PREFERRED = "metallb.io/preferred-node";

/** Does what the speakers do: moves the address when the annotation changes. */
function speakers(): (client: FakeKubeClient) => void {
  let before: string | undefined;
  return (client) => {
    const wanted = preferredOf(client);
    if (wanted !== undefined && wanted !== before) {
      client.put(serviceL2Statuses, l2Status("web", wanted, "HandedOver"));
    }
    before = wanted;
  };
}

function preferredOf(client: FakeKubeClient, name = "web"): string | undefined {
  return client.peek(services, { namespace: "default", name })?.metadata.annotations?.[PREFERRED];
}

describe("kubectl herald move", () => {
  test("asks, moves the address, and says who answers", async () => {
    const { code, out, err } = await herald(
      "move web node2",
      {},
      { answer: "y", meanwhile: speakers() },
    );
    expect(err).toBe(
      NAMES_CLUSTER +
        "This moves 10.0.0.1 of default/web from node1 to node2.\n" +
        "New connections continue to work. Established connections may break.\nMove? [y/N] ",
    );
    expect(out).toMatch(/^Moved 10.0.0.1 from node1 to node2 in 0\.\d s\.\n$/);
    expect(code).toBe(0);
  });

  test("changes nothing without a yes", async () => {
    const isUntouched = (client: FakeKubeClient): void =>
      expect(preferredOf(client)).toBeUndefined();
    expect(
      await herald("move web node2", {}, { answer: "", meanwhile: isUntouched }),
    ).toMatchObject({ code: 1, out: "Nothing was changed.\n" });
    expect(await herald("move web node2", {}, { meanwhile: isUntouched })).toMatchObject({
      code: 2,
      err: expect.stringContaining("add --yes"),
    });
  });

  test.each([
    ["", undefined],
    [" --pin", "node2"],
  ])("with 'move%s', leaves the preferred node %s", async (flag, preferred) => {
    const client = new FakeKubeClient();
    const { code } = await herald(
      `move web node2 -y${flag}`,
      {},
      { client, meanwhile: speakers() },
    );
    expect([code, preferredOf(client)]).toEqual([0, preferred]);
  });

  test.each(["", " --pin"])(
    "removes the preferred node if 'move%s' is interrupted",
    async (flag) => {
      const client = new FakeKubeClient();
      const interrupt = new AbortController();
      const meanwhile = (): void => {
        if (preferredOf(client) !== undefined) interrupt.abort();
      };
      const options = { client, meanwhile, interrupt: interrupt.signal };
      expect(await herald(`move web node2 -y${flag}`, {}, options)).toMatchObject({
        code: 2,
        err: expect.stringContaining("The move to node2 was interrupted."),
      });
      expect(preferredOf(client)).toBeUndefined();
    },
  );

  test.each(["move", "rebalance"])(
    "has the exit code of an interrupt in 'help %s'",
    async (name) => {
      expect((await herald(`help ${name}`)).out.replaceAll(/\s+/g, " ")).toMatch(
        /2 if .* you interrupt/,
      );
    },
  );

  test("refuses a move that a preference would undo, unless it replaces that one", async () => {
    const web = service("web", "10.0.0.1", { annotations: { [PREFERRED]: "node1" } });
    const cluster = { services: [web] };
    expect(await herald("move web node2 -y", cluster)).toMatchObject({
      code: 1,
      out: expect.stringMatching(/^node1 would take 10.0.0.1 from node2 at once, .*add --pin/s),
    });
    const client = new FakeKubeClient();
    expect((await herald("move web node2 -y --pin", cluster, { client })).code).toBe(1);
    expect(preferredOf(client), "after a move that has failed").toBe("node1");
    const pinned = await herald("move web node2 -y --pin", cluster, { meanwhile: speakers() });
    expect(pinned.code).toBe(0);
    expect(pinned.out).toContain(
      "To unpin it from node2, run:\n" +
        `  kubectl annotate service web --namespace default ${PREFERRED}-\n`,
    );
  });

  test("moves the Services that share the address together", async () => {
    const shared = { annotations: { "metallb.io/allow-shared-ip": "yes" } };
    const cluster = {
      services: [service("web", "10.0.0.1", shared), service("mail", "10.0.0.1", shared)],
      endpointSlices: [endpoints("web", "node1"), endpoints("mail", "node1")],
    };
    const move = speakers();
    let mail: string | undefined;
    expect(
      (
        await herald("move web node2 -y", cluster, {
          meanwhile: (client) => {
            mail ??= preferredOf(client, "mail");
            move(client);
          },
        })
      ).code,
    ).toBe(0);
    expect(mail).toBe("node2");
  });

  test("ends with 1 if the node can't or doesn't take the address", async () => {
    expect(await herald("move web node9 --yes")).toMatchObject({
      code: 1,
      out: "There is no node node9. To list nodes, run 'kubectl get nodes'.\n",
    });
    expect(await herald("move web node2 --yes")).toMatchObject({
      code: 1,
      out: expect.stringMatching(
        /^node2 didn't take over 10.0.0.1 within 30\.\d s, so node1 is still the leader/,
      ),
    });
  });

  test("says so if the Service stays pinned", async () => {
    const client = new FakeKubeClient();
    const interrupt = new AbortController();
    const meanwhile = (): void => {
      if (preferredOf(client) === undefined || interrupt.signal.aborted) return;
      const error = new KubeError({ code: 401, reason: "Unauthorized", message: "Unauthorized" });
      client.failNext({ verb: "patch", error });
      interrupt.abort();
    };
    const options = { client, meanwhile, interrupt: interrupt.signal };
    expect(await herald("move web node2 -y --context a", {}, options)).toMatchObject({
      code: 2,
      err: expect.stringMatching(
        /C again.*\n.*may still be pinned to node2.*\n  kubectl --context a annotate/,
      ),
    });
  });

  test.each([
    [0, true],
    [403, false],
  ])("if each patch fails with %i, warns of a pin: %s", async (code, warns) => {
    const client = new FakeKubeClient();
    const error = new KubeError({ code, reason: "Failed", message: "failed" });
    client.failNext({ verb: "patch", error });
    client.failNext({ verb: "patch", error });
    const { err } = await herald("move web node2 -y", {}, { client });
    expect(err.includes("may still be pinned")).toBe(warns);
  });

  test("says which permission is missing", async () => {
    const client = new FakeKubeClient();
    client.failNext({
      verb: "patch",
      error: new KubeError({ code: 403, reason: "Forbidden", message: "services is forbidden" }),
    });
    expect(await herald("move web node2 --yes", {}, { client })).toMatchObject({
      code: 2,
      err: expect.stringContaining(
        "You lack an RBAC permission for this command: services is forbidden",
      ),
    });
  });
});
