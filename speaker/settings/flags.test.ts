import { describe, expect, test } from "vitest";
import { parseSpeakerFlags } from "./flags.ts";

const REQUIRED = {
  METALLB_NODE_NAME: "node1",
  METALLB_ML_BIND_ADDR: "172.20.0.11",
  METALLB_ML_LABELS: "component=speaker",
};

describe("parseSpeakerFlags", () => {
  test("needs only the node's name, an address to bind, and the speakers' labels", () => {
    expect(parseSpeakerFlags([], REQUIRED)).toMatchObject({
      kind: "run",
      values: { "node-name": "node1" },
    });
  });

  test.each([
    ["--node-name", "METALLB_NODE_NAME"],
    ["--ml-bindaddr", "METALLB_ML_BIND_ADDR"],
    ["--ml-labels", "METALLB_ML_LABELS"],
  ])("refuses a missing or empty %s, and names it and %s", (flag, variable) => {
    const message = `${flag} is required (or the environment variable ${variable})`;
    const refusal = { kind: "error", message };
    for (const value of [undefined, "", " "]) {
      expect(parseSpeakerFlags([], { ...REQUIRED, [variable]: value })).toEqual(refusal);
    }
    expect(parseSpeakerFlags([`${flag}=`], REQUIRED)).toEqual(refusal);
  });

  test("accepts MetalLB's arguments and environment, and names those without effect", () => {
    const parsed = parseSpeakerFlags(
      ["--port=7472", "--log-level=info", "--gratuitous-arp-interval=30"],
      {
        METALLB_NODE_NAME: "node1",
        METALLB_HOST: "172.20.0.11",
        METALLB_POD_NAME: "speaker-abcde",
        METALLB_ML_BIND_ADDR: "172.20.0.11",
        METALLB_ML_LABELS: "app=metallb,component=speaker",
        METALLB_ML_SECRET_KEY_PATH: "/etc/ml_secret_key",
        METALLB_BGP_TYPE: "frr-k8s",
      },
    );
    expect(parsed).toMatchObject({
      kind: "run",
      values: {
        port: 7472,
        "pod-name": "speaker-abcde",
        "health-probe-port": 17472,
        "ignore-exclude-lb": false,
        "ml-bindaddr": "172.20.0.11",
        "ml-bindport": 7947,
        "ml-secret-key-path": "/etc/ml_secret_key",
        failback: "sticky",
        profile: "default",
      },
      ignored: ["bgp-type", "gratuitous-arp-interval"],
    });
  });

  test("rejects unknown flags and invalid values, and names the flag", () => {
    expect(parseSpeakerFlags(["--prot=1"], REQUIRED)).toMatchObject({
      kind: "error",
      message: expect.stringContaining("--prot"),
    });
    expect(parseSpeakerFlags(["--port=70000"], REQUIRED)).toMatchObject({
      kind: "error",
      message: expect.stringContaining("--port"),
    });
    expect(parseSpeakerFlags(["--ml-bindport=0"], REQUIRED)).toMatchObject({
      kind: "error",
      message: expect.stringContaining("--ml-bindport"),
    });
    expect(parseSpeakerFlags([], { ...REQUIRED, METALLB_ML_BIND_PORT: "wild" })).toMatchObject({
      kind: "error",
      message: expect.stringContaining("METALLB_ML_BIND_PORT"),
    });
    expect(parseSpeakerFlags(["--log-level", "loud"], REQUIRED)).toMatchObject({
      kind: "error",
      message: expect.stringContaining("--log-level"),
    });
  });

  test("answers --help and --version without the required flags", () => {
    expect(parseSpeakerFlags(["--help"], {}).kind).toBe("help");
    expect(parseSpeakerFlags(["--version"], {}).kind).toBe("version");
  });
});
