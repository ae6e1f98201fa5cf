import assert from "node:assert/strict";
import { labFolder } from "../cluster/state.ts";
import type { Lab } from "../lab.ts";
import { poll } from "../poll.ts";

/** Ports of /metrics in a lab, where a controller and a speaker share a node. */
export const METRICS_PORT = { speaker: 9120, controller: 9121 } as const;

/** The exit code of curl while a program that has just started has no certificate. */
const HANDSHAKE_FAILED = 35;

type Program = { readonly node: string; readonly program: keyof typeof METRICS_PORT };

/**
 * The complete /metrics of a program, read in its node's network namespace with the lab's own
 * token, which is a cluster admin.
 *
 * @throws Error when there is no answer, or an error.
 */
export async function metricsOf(lab: Lab, from: Program): Promise<string> {
  const url = `https://127.0.0.1:${METRICS_PORT[from.program]}/metrics`;
  // The programs create their own certificates, so the client can't check them.
  const curl = [
    "curl",
    "-sS",
    "--fail-with-body",
    "--insecure",
    "--max-time",
    "10",
    "-H",
    `@${labFolder(lab.name).authorizationHeader}`,
    url,
  ];
  const { code, stdout, stderr } = await poll(
    async () => {
      const result = await lab.exec(from.node, curl);
      return result.code === HANDSHAKE_FAILED ? undefined : result;
    },
    { timeoutMs: 30_000, what: `the certificate of ${url} on ${from.node}` },
  );
  assert.equal(code, 0, `${url} on ${from.node}: ${stderr} ${stdout}`);
  return stdout;
}

/**
 * One value from a program's /metrics: that of the series with this name and these labels.
 * Undefined if there is none.
 *
 * @throws Error when there is no answer, or an error.
 */
export async function metricOf(
  lab: Lab,
  from: Program,
  name: string,
  labels: Readonly<Record<string, string>> = {},
): Promise<number | undefined> {
  const text = await metricsOf(lab, from);
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
  const line = text
    .split("\n")
    .find(
      (candidate) =>
        /^[^\s{]+/.exec(candidate)?.[0] === name && pairs.every((pair) => candidate.includes(pair)),
    );
  return line === undefined ? undefined : Number(line.slice(line.lastIndexOf(" ") + 1));
}
