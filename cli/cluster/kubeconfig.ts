/** Loads the user's kubeconfig, so that proxies and OIDC logins work as they do with kubectl. */
import type { Authenticator } from "@kubernetes/client-node/dist/auth.js";
import type { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { OpenIDConnectAuth } from "@kubernetes/client-node/dist/oidc_auth.js";
import { loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import type { CliContext, ConnectionFlags } from "../context.ts";

type Tools = Pick<CliContext, "clock" | "kubectl">;

/**
 * The name that replaces the auth provider `oidc` in the loaded kubeconfig, but not in its file.
 * Under the original name, the library @kubernetes/client-node would use its own authenticator
 * instead of `oidcAuthenticator`.
 */
const OIDC_PROVIDER = "oidc-through-kubectl";

/**
 * Loads the kubeconfig and the context that the flags name, or else those that kubectl would use.
 *
 * @throws Error when a file is unreadable, or doesn't contain the context
 */
export function loadUserKubeConfig(flags: ConnectionFlags, tools: Tools): KubeConfig {
  const kubeConfig = load(flags);
  // kubectl lets a SOCKS5 proxy resolve the server's name. client-node does so only for socks5h.
  kubeConfig.clusters = kubeConfig.clusters.map((cluster) =>
    cluster.proxyUrl === undefined
      ? cluster
      : { ...cluster, proxyUrl: cluster.proxyUrl.replace(/^socks5:/, "socks5h:") },
  );
  kubeConfig.users = kubeConfig.users.map((user) =>
    user.authProvider?.name === "oidc" ? { ...user, authProvider: { name: OIDC_PROVIDER } } : user,
  );
  kubeConfig.addAuthenticator(oidcAuthenticator(flags, tools));
  return kubeConfig;
}

function load({ kubeconfig, context }: ConnectionFlags): KubeConfig {
  return loadKubeConfig({ file: kubeconfig, context });
}

/**
 * Lets kubectl renew an expired ID token, because client-node 2.0.2 throws when it tries to renew
 * one. client-node also wouldn't save a rotated refresh token in the kubeconfig, which would log
 * the user out of kubectl.
 */
function oidcAuthenticator(flags: ConnectionFlags, { clock, kubectl }: Tools): Authenticator {
  return {
    isAuthProvider: (user) => user.authProvider?.name === OIDC_PROVIDER,
    async applyAuthentication({ name }, request) {
      const readIdToken = (): string =>
        load(flags).getUser(name)?.authProvider?.config?.["id-token"] ?? "";
      const expiresMs = OpenIDConnectAuth.expirationFromToken(readIdToken()) * 1000;
      if (expiresMs <= clock.wallMs()) {
        // Any request will do, because kubectl renews the token before it sends one.
        await kubectl(flags, ["get", "--raw", "/version"]).catch((error: Error) => {
          const message = `kubectl can't renew your OIDC token (${error.message}). Log in again`;
          throw new Error(message, { cause: error });
        });
      }
      request.headers = { ...request.headers, Authorization: `Bearer ${readIdToken()}` };
    },
  };
}
