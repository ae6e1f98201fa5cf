/**
 * Removes unused parts of `@kubernetes/client-node` from the bundles. Herald uses only KubeConfig,
 * but its file also imports the models of all Kubernetes resources, undici, and interactive logins.
 * Measurements: docs/contributing/decisions/0005-own-thin-api-client.md.
 */
import type { Plugin } from "esbuild";

/** A file of client-node, by the end of its import in config.js, and the code that replaces it. */
interface Replacement {
  readonly filter: RegExp;
  readonly contents: string;
}

const API_CLIENTS: readonly Replacement[] = [
  // Models for KubeConfig.makeApiClient, which Herald doesn't use.
  {
    filter: /^\.\/gen\/index\.js$/,
    contents: unavailable(
      ["createConfiguration", "ServerConfiguration"],
      "client-node's own API clients are",
    ),
  },
  {
    filter: /^\.\/middleware\.js$/,
    contents: unavailable(["setHeaderMiddleware"], "client-node's own API clients are"),
  },
  // The HTTP dispatchers of client-node's generated API clients.
  {
    filter: /^undici$/,
    contents: unavailable(["Agent", "ProxyAgent"], "client-node's own API clients are"),
  },
];

const LOGINS_AND_SOCKS: readonly Replacement[] = [
  // Refreshing an OpenID token needs a browser. A valid token would work, but couldn't be renewed.
  {
    filter: /^openid-client$/,
    contents: unavailable(
      ["Configuration", "discovery", "refreshTokenGrant"],
      "OpenID Connect logins are",
    ),
  },
  // The azure and gcp authenticators. kubectl 1.26 removed them in favor of exec plugins, which
  // work.
  {
    filter: /^jsonpath-plus$/,
    contents: unavailable(["JSONPath"], "the azure and gcp logins are"),
  },
  // SOCKS proxies, with a parser for addresses and a logger. HTTP proxies work.
  {
    filter: /^socks(-proxy-agent)?$/,
    contents: unavailable(["SocksProxyAgent", "SocksClient"], "SOCKS proxies are"),
  },
];

function unavailable(names: readonly string[], what: string): string {
  const body = `throw new Error(${JSON.stringify(`${what} left out of Herald's bundle`)});`;
  return names.map((name) => `export function ${name}() { ${body} }`).join("\n");
}

/** The esbuild plugin for the programs that run in the cluster. */
export const clientNodeSlim: Plugin = replacing([...API_CLIENTS, ...LOGINS_AND_SOCKS]);

/**
 * The esbuild plugin for the kubectl plugin, which needs the proxies and logins. With undici, it
 * wouldn't start in a Node.js that lacks zstd, such as 23.0.
 */
export const withoutApiClients: Plugin = replacing(API_CLIENTS);

/** Returns an esbuild plugin that changes only imports in client-node's own files. */
function replacing(replaced: readonly Replacement[]): Plugin {
  return {
    name: "client-node-slim",
    setup(build) {
      for (const [index, { filter, contents }] of replaced.entries()) {
        const namespace = `client-node-slim-${index}`;
        build.onResolve({ filter }, ({ importer }) =>
          importer.includes("/@kubernetes/client-node/dist/")
            ? { path: namespace, namespace, sideEffects: false }
            : undefined,
        );
        build.onLoad({ filter: /.*/, namespace }, () => ({ contents, loader: "js" }));
      }
    },
  };
}
