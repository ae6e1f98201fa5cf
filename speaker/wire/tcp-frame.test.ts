import { expect, test } from "vitest";
import { randomSourcePort } from "./tcp-frame.ts";

test.each([0, 1 - Number.EPSILON])(
  "the source ports for the random value %d are below the SNAT ranges of Calico and Cilium",
  (value) => {
    const port = randomSourcePort({ next: () => value });
    expect(port).toBeGreaterThan(1_023);
    // Each further SYN of a connection test uses the next port.
    expect(port + 1_000).toBeLessThan(20_000);
  },
);
