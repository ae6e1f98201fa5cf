import { expect, test } from "vitest";
import { ownNamespace } from "./own-namespace.ts";

test("the flag wins over the service account, and that over the default", () => {
  expect(ownNamespace("flag", () => "mounted\n")).toBe("flag");
  expect(ownNamespace("", () => "mounted\n")).toBe("mounted");
  expect(ownNamespace("", () => undefined)).toBe("metallb-system");
  expect(ownNamespace("", () => " \n")).toBe("metallb-system");
});
