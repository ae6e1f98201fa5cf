import { describe, expect, test } from "vitest";
import { parseCommand } from "./command.ts";

describe("the lab's command line", () => {
  test("has defaults", () => {
    expect(parseCommand(["up"])).toEqual({ verb: "up", args: [], name: "lab", nodes: 3, ms: 300 });
    expect(parseCommand([]).verb).toBe("help");
  });

  test("takes its options anywhere", () => {
    expect(
      parseCommand(["partition", "node1", "--from=node2,control", "node3", "--name", "x"]),
    ).toEqual({
      verb: "partition",
      args: ["node1", "node3"],
      name: "x",
      nodes: 3,
      ms: 300,
      from: ["node2", "control"],
    });
  });

  test("reads the length of a pause and the share of a loss", () => {
    expect(parseCommand(["pause", "node1", "--ms", "50"])).toMatchObject({
      verb: "pause",
      args: ["node1"],
      ms: 50,
    });
    expect(parseCommand(["loss", "2.5"])).toMatchObject({ verb: "loss", args: ["2.5"] });
  });

  test("leaves to kubectl and exec what follows their first argument", () => {
    expect(parseCommand(["kubectl", "--name", "x", "get", "pods", "--name", "y"])).toMatchObject({
      name: "x",
      args: ["get", "pods", "--name", "y"],
    });
    expect(parseCommand(["exec", "client", "curl", "--name", "y"])).toMatchObject({
      name: "lab",
      args: ["client", "curl", "--name", "y"],
    });
    expect(parseCommand(["kubectl", "-n", "a", "get", "--help"])).toMatchObject({
      args: ["-n", "a", "get", "--help"],
    });
  });

  test.each([
    [["frob"], /Unknown command 'frob'/],
    [["constructor"], /Unknown command 'constructor'/],
    [["up", "x"], /doesn't accept 'x'/],
    [["poweroff"], /needs the name of a node/],
    [["loss"], /needs a number/],
    [["loss", "node1"], /takes one number/],
    [["loss", "2", "3"], /takes one number/],
    [["exec"], /needs the name of a host/],
    [["herald", "restart"], /start or stop/],
    [["up", "--nodes"], /--nodes needs a value/],
  ])("refuses %j with a sentence", (argv, message) => {
    expect(() => parseCommand(argv)).toThrow(message);
  });
});
