/** Makes the agent for HTTP and HTTPS proxies, which client-node creates, work as kubectl does. */

import type { RequestOptions } from "node:https";
import { isIP } from "node:net";
import tls from "node:tls";
import { addressOf, namesOf } from "../../lib/kube/transport/target.ts";

/**
 * Adjusts the agent in the options of a request. kubectl uses the cluster's TLS settings for the
 * proxy too: its CAs, the client certificate, `tls-server-name`, and `insecure-skip-tls-verify`.
 * The usual CAs and the proxy's own name also count.
 */
export function adjustProxyAgent(
  options: RequestOptions,
  { proxy, server }: { readonly proxy: URL; readonly server: URL },
): void {
  const { ca, cert, key, servername, rejectUnauthorized = true } = options;
  const { host } = addressOf(proxy);
  // Node.js 23.0 to 23.9 have only the built-in list.
  const usual = tls.getCACertificates?.() ?? tls.rootCertificates;
  const checkServerIdentity: typeof tls.checkServerIdentity = (_, certificate) => {
    const errorFor = (name: string): Error | undefined =>
      (namesOf(name).checkServerIdentity ?? tls.checkServerIdentity)(name, certificate);
    return servername && errorFor(servername) === undefined ? undefined : errorFor(host);
  };
  const { protocol, port, username, password } = proxy;
  const agent: { options: RequestOptions } = Object(options.agent);
  // The agent doesn't add the brackets that CONNECT needs for an IPv6 address.
  agent.options.host = server.hostname;
  Object.assign(agent, {
    // The agent would send this name with SNI, which can't carry an IP address.
    proxy: { protocol, port, username, password, hostname: isIP(host) === 0 ? host : "" },
    proxyRequestOptions: {
      hostname: host,
      ...(ca && { ca: [...usual, ...[ca].flat()], allowPartialTrustChain: true }),
      cert,
      key,
      rejectUnauthorized,
      checkServerIdentity,
    },
  });
}
