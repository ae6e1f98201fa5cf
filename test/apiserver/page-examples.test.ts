/**
 * Checks all YAML examples in the documentation, with a real API server, Herald's own parser, or
 * the chart.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { loadAll } from "js-yaml";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CHECKOUT } from "../../lab/programs.ts";
import { parseConfig } from "../../lib/config/parse-config.ts";
import type { CustomResource } from "../../lib/kube/objects.ts";
import { renderChart } from "../../scripts/chart-render.ts";
import { pageBlocks } from "../lab/page-commands.ts";
import { type ApiServer, startApiServer } from "./api-server.ts";
import { whyNoApiServerOrHelm } from "./binaries.ts";

const pages = globSync(["README.md", "docs/**/*.md"], {
  cwd: CHECKOUT,
  exclude: ["docs/contributing"],
}).toSorted();
const examples = pages.flatMap((page) =>
  pageBlocks(readFileSync(join(CHECKOUT, page), "utf8"))
    .filter(({ language }) => language === "yaml")
    .map(({ text, file, line }) => ({ where: `${page}:${line}`, text, file })),
);

const missing = whyNoApiServerOrHelm();

describe.skipIf(missing !== undefined)(
  `YAML of the documentation${missing === undefined ? "" : ` (${missing})`}`,
  () => {
    let server: ApiServer;

    beforeAll(async () => {
      server = await startApiServer();
      for (const args of [
        ["create", "namespace", "metallb-system"],
        ["create", "-f", join(CHECKOUT, "charts/herald/definitions/")],
        ["wait", "--for=condition=Established", "--timeout=4m", "crd", "--all"],
      ]) {
        const { code, stderr } = await server.kubectl(args);
        assert.equal(code, 0, stderr);
      }
    });
    afterAll(() => server?.stop());

    test("exists", () => expect(examples.length).toBeGreaterThan(10));

    // The API server here doesn't have the CRDs of the Gateway API, Flux, Argo CD, and Cilium.
    test.each(
      examples.filter(
        ({ text }) =>
          text.includes("apiVersion:") &&
          !/gateway\.networking|fluxcd|argoproj|helm\.cattle|cilium\.io|^apiVersion: v2/.test(text),
      ),
    )("$where is accepted by the API server and by Herald", async ({ text }) => {
      const { code, stderr } = await server.kubectl(
        ["apply", "--server-side", "--dry-run=server", "--validate=strict", "-f", "-"],
        { input: text },
      );
      expect(code, stderr).toBe(0);
      const objects = loadAll(text) as (CustomResource & { readonly kind: string })[];
      const ofKind = (kind: string): CustomResource[] =>
        objects.filter((object) => object.kind === kind);
      expect(
        parseConfig({
          pools: ofKind("IPAddressPool"),
          l2Advertisements: ofKind("L2Advertisement"),
        }),
      ).toMatchObject({ errors: [] });
    });

    test.each(examples.filter(({ file }) => file === "values.yaml"))(
      "$where is accepted by the chart",
      ({ text }) => {
        expect(renderChart({ values: text })).toMatchObject({ kind: "rendered" });
      },
    );
  },
);
