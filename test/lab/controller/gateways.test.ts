import assert from "node:assert/strict";
import { test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";

describeOnLab(
  "a node's default gateway in a pool",
  { name: "gateways", nodes: 2, herald: { controllers: 1 } },
  (lab) => {
    test("a pool gets a warning for the gateway and for each node IP in it", async () => {
      // In the lab, the client is the default gateway of every node.
      await lab().apply(pool("main", ["172.20.0.0/24"]) + advertisement("all"));
      await eventually(
        async () => {
          const stdout = await lab().kubectl([
            "get",
            "events",
            "-n",
            "metallb-system",
            "--field-selector=involvedObject.kind=IPAddressPool,involvedObject.name=main",
            "-o",
            'jsonpath={range .items[*]}{.source.host} {.reason} {.message}{"\\n"}{end}',
          ]);
          for (const node of lab().nodes) {
            assert.match(
              stdout,
              new RegExp(
                `^${node} GatewayInPool The pool contains 172\\.20\\.0\\.100, ` +
                  "the default gateway of this node",
                "m",
              ),
            );
            assert.match(
              stdout,
              new RegExp(
                `^${node} NodeAddressInPool The pool contains 172\\.20\\.0\\.\\d+, ` +
                  "an address of this node",
                "m",
              ),
            );
          }
        },
        { ...WITHIN, what: "the warnings" },
      );
    });
  },
);
