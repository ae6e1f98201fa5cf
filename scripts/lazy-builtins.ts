/**
 * Keeps unused parts of Node.js out of the processes. If you import a built-in module, Node.js
 * reads all of its exports, and many of them load further modules: `node:http` loads undici, and
 * `node:fs` all streams. That costs about 8 MB in a speaker. This plugin imports built-in modules
 * as objects instead, so an export is read only when it's used.
 */
import { isBuiltin } from "node:module";
import type { Plugin } from "esbuild";

/** The esbuild plugin. `require` in CommonJS packages doesn't read the exports, so it can stay. */
export const lazyBuiltins: Plugin = {
  name: "lazy-builtins",
  setup(build) {
    build.onResolve({ filter: /^[a-z]/ }, ({ kind, path }) =>
      kind === "import-statement" && isBuiltin(path)
        ? { path, namespace: "builtin", sideEffects: false }
        : undefined,
    );
    build.onLoad({ filter: /.*/, namespace: "builtin" }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)});`,
      loader: "js",
    }));
  },
};
