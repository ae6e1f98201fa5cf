import { expect, test } from "vitest";
import { ownNamespace } from "./own-namespace.ts";

test("the flag wins over the service account, and that over the default", () => {
  expect(ownNamespace("flag", () => "mounted\n")).toBe("flag");
  expect(ownNamespace(undefined, () => "mounted\n")).toBe("mounted");
  expect(ownNamespace(undefined, () => undefined)).toBe("metallb-system");
  expect(ownNamespace(undefined, () => " \n")).toBe("metallb-system");
});
