import { expect, test } from "vitest";
import type { Labels } from "../config/config.ts";
import {
  CONTROL_PLANE_LABEL,
  EXCLUDE_LABEL,
  isControlPlaneOnly,
  isExcluded,
} from "./exclusion-label.ts";

const worker = (value?: string): Labels => (value === undefined ? {} : { [EXCLUDE_LABEL]: value });
const control = (value?: string): Labels => ({ [CONTROL_PLANE_LABEL]: "", ...worker(value) });

test.each<[string, Labels[], boolean[]]>([
  ["false includes a node", [worker("false"), worker("False"), worker("0")], [false, false, false]],
  ["other values exclude it", [worker("true"), worker(""), worker("no")], [true, true, true]],
  ["only control plane nodes", [control(""), control("")], [false, false]],
  ["the role has a value, as in k3s", [{ ...control(""), [CONTROL_PLANE_LABEL]: "true" }], [false]],
  ["true excludes the only node", [control("true")], [true]],
  ["one of them is in maintenance", [control("true"), control("")], [true, false]],
  ["it is back from maintenance", [control("false"), control("")], [false, false]],
  ["the first worker joins", [control(""), worker()], [true, false]],
  ["the only worker is in maintenance", [control(""), worker("true")], [true, true]],
  ["the label was removed from one", [control(), control("")], [false, true]],
])("%s", (_, nodes, excluded) => {
  const options = {
    ignoreExcludeLb: false,
    isControlPlaneOnly: isControlPlaneOnly(nodes.map((labels) => ({ labels }))),
  };
  expect(nodes.map((labels) => isExcluded(labels, options))).toEqual(excluded);
});
