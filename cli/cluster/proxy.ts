/**
 * Chooses the proxy that kubectl would use. The rules for the environment are those of Go's package
 * golang.org/x/net/http/httpproxy. Node.js has others: it knows no CIDRs, and proxies loopback.
 */
import { domainToASCII } from "node:url";
import { addressOf } from "../../lib/kube/transport/target.ts";
import {
  AddressError,
  parseCidr,
  rangeContains,
  tryParseIpAddress,
} from "../../lib/net/ip-address.ts";
import type { ClusterEntry } from "./kubeconfig.ts";

type Environment = Readonly<Record<string, string | undefined>>;
type Address = ReturnType<typeof addressOf>;

const LOOPBACK = ["127.0.0.0/8", "::1"];

/**
 * Returns the URL of the proxy for a cluster's server, or undefined for a direct connection.
 *
 * @throws Error if the proxy's URL is invalid. It doesn't quote the URL, which can have a password.
 */
export function proxyOf(
  { name, "proxy-url": configured }: Pick<ClusterEntry, "name" | "proxy-url">,
  server: URL,
  environment: Environment,
): string | undefined {
  if (configured !== "") {
    return parseProxy(configured, `the field proxy-url of the cluster "${name}"`);
  }
  const read = (key: string): string => environment[key] || environment[key.toLowerCase()] || "";
  const variable = server.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = read(variable);
  const address = addressOf(server);
  const exceptions = [...LOOPBACK, ...read("NO_PROXY").toLowerCase().split(",")];
  const isExcepted = exceptions.some((entry) => matches(entry.trim(), address));
  if (proxy === "" || address.host === "localhost" || isExcepted) return undefined;
  return parseProxy(proxy.includes("://") ? proxy : `http://${proxy}`, `the variable ${variable}`);
}

function parseProxy(text: string, source: string): string {
  const url = URL.parse(text);
  if (url === null || !/^(https?|socks\w*):$/.test(url.protocol)) {
    throw new Error(`Set ${source} to a URL like http://HOST:PORT.`);
  }
  // kubectl lets a SOCKS5 proxy resolve the server's name. client-node does so only for socks5h.
  return url.href.replace(/^socks5:/, "socks5h:");
}

/** Whether an entry of NO_PROXY covers the server. No name is resolved for that. */
function matches(entry: string, server: Address): boolean {
  if (entry === "*") return true;
  if (entry.includes("/")) return isInCidr(server.host, entry);
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+)):(\d*)$/.exec(entry) ?? [];
  if (port && Number(port) !== server.port) return false;
  const host = bracketed ?? plain ?? entry;
  const serverIp = tryParseIpAddress(server.host);
  if (serverIp === undefined) return isInDomain(server.host, host);
  const ip = tryParseIpAddress(host);
  return ip?.family === serverIp.family && ip.value === serverIp.value;
}

function isInCidr(host: string, cidr: string): boolean {
  const ip = tryParseIpAddress(host);
  try {
    return ip !== undefined && rangeContains(parseCidr(cidr), ip);
  } catch (error) {
    if (error instanceof AddressError) return false;
    throw error;
  }
}

/** "example.com" covers that name and its subdomains. With "." or "*." in front, only those. */
function isInDomain(host: string, pattern: string): boolean {
  const name = pattern.replace(/^\*?\./, "");
  const domain = domainToASCII(name);
  return domain !== "" && (host.endsWith(`.${domain}`) || (name === pattern && host === domain));
}
