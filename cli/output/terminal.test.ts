import { stripVTControlCharacters } from "node:util";
import { loadAll } from "js-yaml";
import { describe, expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  service,
  unreadyEndpoints,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { endpointSlices, serviceL2Statuses } from "../../lib/kube/objects.ts";
import { runCommand } from "../application.ts";
import { herald } from "../command-fake.ts";
import { table } from "./blocks.ts";
import { render } from "./render.ts";

const UNREADY = {
  services: [
    service("web", "10.0.0.1", { selector: { "app.kubernetes.io/name": "a".repeat(60) } }),
  ],
  endpointSlices: [unreadyEndpoints("web", "node1")],
  l2Statuses: [],
};

function repair(client: FakeKubeClient): void {
  client.put(endpointSlices, endpoints("web", "node1"));
  client.put(serviceL2Statuses, l2Status("web", "node1"));
}

function wordsOf(text: string): string[] {
  return stripVTControlCharacters(text).split(/\s+/);
}

describe("in a terminal", () => {
  test.each(["status", "doctor", "explain web", "explain nothing", "help", "help test"])(
    "%s wraps between words, except in commands and URLs",
    async (words) => {
      const { out, err } = await herald(words, UNREADY, { columns: 60 });
      const lines = stripVTControlCharacters(out + err).split("\n");
      expect(lines.filter((line) => line.length > 60 && !/^ +kubectl |https:/.test(line))).toEqual(
        [],
      );
      const piped = await herald(words, UNREADY);
      expect(wordsOf(out + err)).toEqual(wordsOf(piped.out + piped.err));
    },
  );

  test("errors are red, and a command stays on one line", async () => {
    const { out } = await herald("doctor", UNREADY, { columns: 60 });
    expect(out).toContain("\u001B[31m\u001B[1mERROR");
    expect(out).toContain(
      `get pods --namespace default --selector app.kubernetes.io/name=${"a".repeat(60)}`,
    );
  });

  test.each([
    [45, "NAME   RESULT\n日本   one two three four five six seven\n       eight nine\n"],
    [30, "NAME\n日本\n  one two three four five six\n  seven eight nine\n"],
  ])("a table fits %i columns", (columns, expected) => {
    const rows = [["日本", "one two three four five six seven eight nine"]];
    const text = render([table(["NAME", "RESULT"], rows)], { columns, hasColors: false });
    expect(text).toBe(expected);
  });

  test.each([
    ["status --wait", UNREADY, /^Waiting for web \(NoReadyEndpoint\), \d+ s so far$/],
    ["test", {}, /^Testing: 0 of 1 Service done$/],
  ])("%s shows its progress, and removes it", async (words, changes, expected) => {
    const progress: (string | undefined)[] = [];
    let steps = 0;
    const meanwhile = (client: FakeKubeClient): void => {
      steps += 1;
      if (steps === 50) repair(client);
    };
    expect((await herald(words, changes, { progress, meanwhile })).code).toBe(0);
    expect(progress.slice(-2)).toEqual([expect.stringMatching(expected), undefined]);
  });
});

test("status --watch prints the status again only when it changes", async () => {
  const outputs: string[] = [];
  const write = (text: string): void => {
    outputs.push(text);
    if (text.includes("No problems")) throw new Error("the reader has gone");
  };
  let steps = 0;
  await herald("status --watch", UNREADY, {
    act: (words, context) =>
      runCommand(words, { ...context, process: { ...context.process, stdout: { write } } }),
    meanwhile(client) {
      steps += 1;
      if (steps === 300) repair(client);
    },
  });
  expect(outputs).toEqual([
    expect.stringMatching(/^--- \S+\n1 error found/),
    expect.stringMatching(/^--- \S+\nNo problems found/),
  ]);
});

test.each(["status", "doctor", "explain web", "services"])(
  "%s --watch prints each result in YAML as a document of its own",
  async (words) => {
    const outputs: string[] = [];
    const write = (text: string): void => {
      if (outputs.push(text) === 2) throw new Error("the reader has gone");
    };
    await herald(`${words} --watch -o yaml`, UNREADY, {
      act: (typed, context) =>
        runCommand(typed, { ...context, process: { ...context.process, stdout: { write } } }),
      meanwhile: (client) => void (outputs.length === 1 && repair(client)),
    });
    expect(loadAll(outputs.join(""))).toHaveLength(2);
  },
);
