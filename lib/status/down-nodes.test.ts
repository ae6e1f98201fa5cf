import { describe, expect, test } from "vitest";
import { downNodesOf, type Report, reportsOf, unreachableNodesOf } from "./down-nodes.ts";

const since = "2026-01-01T00:00:00Z";

/**
 * Builds SpeakerStatuses from a short notation in which nodes are letters. "a:bC" means that a
 * reports b and c as down, and has never heard from c.
 */
function statusesOf(reports: readonly string[]): Parameters<typeof reportsOf>[0] {
  return reports.map((report) => {
    const [reporter = "", down = ""] = report.split(":");
    const downNodes = Array.from(down, (letter) => {
      const node = letter.toLowerCase();
      return { node, since, neverHeard: node !== letter };
    });
    return { metadata: { name: reporter }, status: { downNodes } };
  });
}

/** The nodes that are down, and then in capitals those that are unreachable. */
function resultOf(ready: string, reports: readonly Report[]): string {
  const down = [...downNodesOf(reports, new Set(ready)).keys()].toSorted();
  const unreachable = [...unreachableNodesOf(reports, new Set(ready))].toSorted();
  return down.join("") + unreachable.join("").toUpperCase();
}

describe("the vote on which nodes are down", () => {
  test.each([
    ["both remaining nodes of three agree", "abc", ["a:c", "b:c"], "c"],
    ["the last node of two reports", "ab", ["a:b"], "b"],
    ["the last node of three reports", "abc", ["a:bc", "b:c"], "bc"],
    ["three observers of many agree", "abcdefghijkl", ["a:l", "b:l", "c:l"], "l"],
    ["Kubernetes has noticed too", "ab", ["a:c", "b:c"], "c"],
    [
      "the last report of a node that is down names a node that is back",
      "abc",
      ["a:b", "c:a"],
      "a",
    ],
    ["a firewall blocks one node", "abc", ["a:bc", "b:a", "c:a"], "a"],
    ["another node fails after that", "abc", ["a:bc", "b:ac", "c:a"], "ac"],
    ["one speaker of three lies", "abc", ["a:c"], ""],
    ["one speaker repeats its lie", "abc", ["a:ccc"], ""],
    ["one speaker also reports a live node", "abcd", ["a:cd"], ""],
    ["two speakers of many lie", "abcdefghijkl", ["a:l", "b:l"], ""],
    ["two halves can't reach each other", "abcd", ["a:cd", "b:cd", "c:ab", "d:ab"], ""],
    ["the reporters have no ready speaker", "ab", ["x:b", "y:b", "z:b"], ""],
    ["nobody has heard a node at another site", "abc", ["a:C", "b:C", "c:AB"], "C"],
    ["two nodes have never heard each other", "ab", ["a:B", "b:A"], "AB"],
    ["a node fails beside one at another site", "abc", ["a:C", "b:aC", "c:AB"], "aC"],
    ["one reporter has restarted", "abc", ["a:c", "b:C"], "c"],
  ])("%s", (_, ready, reports, expected) => {
    expect(resultOf(ready, reportsOf(statusesOf(reports), []))).toBe(expected);
  });

  test("calls a node unreachable if its kubelet was alive during all present reports", () => {
    const statuses = statusesOf(["a:c", "b:c"]);
    const [first, second] = ["a", "b"].map((reporter) => ({ node: "c", reporter, since }));
    expect.assert(first && second);
    expect(resultOf("abc", reportsOf(statuses, [first, second]))).toBe("C");
    const earlier = { ...second, since: "2025-01-01T00:00:00Z" };
    expect(resultOf("abc", reportsOf(statuses, [first, earlier]))).toBe("c");
  });
});
