import { describe, expect, it } from "vitest";
import { herald } from "../command-fake.ts";

describe("kubectl herald who-has", () => {
  it("probes from another speaker than the leader's, and names the host", async () => {
    let command: readonly string[] = [];
    const kubectl = (args: readonly string[]): string => {
      command = args;
      return '[{"address":"10.0.0.1","mac":"02:00:00:00:00:01"}]\n';
    };
    const { code, out } = await herald("who-has 10.0.0.1", {}, { kubectl });
    expect(command.join(" ")).toBe(
      "exec --namespace metallb-system speaker-node2 --container speaker -- node " +
        "/opt/herald/who-has.mjs 10.0.0.1",
    );
    expect(out).toBe(
      "node1 answers for 10.0.0.1, as it should.\n\n" +
        "MAC ADDRESS         HOST\n02:00:00:00:00:01   node1\n\nProbed from node2 for 1 second.\n",
    );
    expect(code).toBe(0);
  });

  it("ends with 1 if another host answers", async () => {
    const kubectl = (): string =>
      JSON.stringify([
        { address: "10.0.0.1", mac: "02:00:00:00:00:01" },
        { address: "10.0.0.1", mac: "02:00:00:00:00:99" },
      ]);
    expect(await herald("who-has 10.0.0.1", {}, { kubectl })).toMatchObject({
      code: 1,
      out: expect.stringMatching(/^1 host outside the cluster answers .*\nLook up the MAC address/),
    });
  });

  it("ends with 2 if it can't send the probe", async () => {
    expect(await herald("who-has 10.0.0")).toMatchObject({
      code: 2,
      err: expect.stringContaining('"10.0.0" isn\'t an IP address'),
    });
    expect(await herald("who-has 10.0.0.1")).toMatchObject({
      code: 2,
      err: expect.stringContaining(
        "The speaker on node2 couldn't send the probe: kubectl isn't installed",
      ),
    });
    expect(await herald("who-has 10.0.0.1", { pods: [] })).toMatchObject({
      code: 2,
      err: expect.stringContaining("No speaker is ready"),
    });
  });
});
