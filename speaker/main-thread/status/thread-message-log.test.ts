import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { ThreadMessageLog } from "./thread-message-log.ts";

test("the warning about a failed send explains EPERM, and no other error", () => {
  const messages: unknown[] = [];
  const warn: Logger["warn"] = (_, fields) => void messages.push(fields?.["msg"]);
  const log = new ThreadMessageLog({ ...silentLogger, warn }, new Registry(), () => true);
  for (const code of ["EPERM", "EINVAL"]) {
    log.onThreadMessage({ kind: "warning", event: "sendFailed", fields: { code } });
  }
  expect(messages).toEqual([
    expect.stringMatching(/firewall.*conntrack/),
    "Sending or receiving packets failed on this node",
  ]);
});
