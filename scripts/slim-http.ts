/**
 * Keeps undici out of the processes. If you import `node:http` as a module, Node.js reads all of
 * its exports. Three of them (WebSocket and its events) then load undici, which costs 5 to 6 MB of
 * memory and about 20 ms per start. This plugin imports `node:http` as an object instead, so they
 * are never read.
 */
import http from "node:http";
import type { Plugin } from "esbuild";

/** Exports of node:http that load undici when they are read. */
const LOADERS: readonly string[] = ["WebSocket", "CloseEvent", "MessageEvent"];

/**
 * The esbuild plugin. `require("http")` in CommonJS packages doesn't read the exports, so it can
 * stay.
 */
export const slimHttp: Plugin = {
  name: "slim-http",
  setup(build) {
    build.onResolve({ filter: /^(node:)?http$/ }, ({ kind }) =>
      kind === "import-statement"
        ? { path: "http", namespace: "slim-http", sideEffects: false }
        : undefined,
    );
    build.onLoad({ filter: /.*/, namespace: "slim-http" }, () => {
      const names = Object.keys(http).filter((name) => !LOADERS.includes(name));
      const lines = [
        'const http = process.getBuiltinModule("node:http");',
        "export default http;",
        ...names.map((name) => `export const ${name} = http.${name};`),
      ];
      return {
        contents: `${lines.join("\n")}\n`,
        loader: "js",
      };
    });
  },
};
