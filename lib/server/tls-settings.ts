/**
 * Translates the TLS flags of Kubernetes programs to Node's options: `--tls-min-version`,
 * `--tls-cipher-suites` with IANA's names, and `--tls-curve-preferences` with names or numbers of
 * IANA's "TLS Supported Groups". Pure.
 */
import { nonEmpty } from "../non-empty.ts";

/** Options of a TLS server, as in `node:tls`. */
export interface TlsSettings {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  /** OpenSSL's names, separated by colons. The three suites of TLS 1.3 are always included. */
  readonly ciphers: string;
  /** OpenSSL's names of groups, separated by colons, preferred ones first. */
  readonly ecdhCurve: string;
  /** The kind of key that a certificate for these suites needs. */
  readonly key: "ecdsa" | "rsa";
}

/** The values of the flags. An absent or empty one selects the default. */
export interface TlsFlagTexts {
  readonly minVersion: string;
  readonly cipherSuites: string | undefined;
  readonly curvePreferences: string | undefined;
}

/** The settings from the TLS flags, or the error in one of them. */
export type ParsedTlsSettings =
  | { readonly kind: "settings"; readonly settings: TlsSettings }
  | { readonly kind: "error"; readonly message: string };

/** Node's names of the versions, by the value of `--tls-min-version`. */
const MIN_VERSIONS: ReadonlyMap<string, TlsSettings["minVersion"]> = new Map([
  ["", "TLSv1.3"],
  ["VersionTLS13", "TLSv1.3"],
  ["VersionTLS12", "TLSv1.2"],
]);

const TLS13_SUITES = [
  "TLS_AES_128_GCM_SHA256",
  "TLS_AES_256_GCM_SHA384",
  "TLS_CHACHA20_POLY1305_SHA256",
];

/**
 * OpenSSL's names of the suites for TLS 1.2, by IANA's name. RFC 5289, 7905. The last ones are for
 * old clients only.
 */
const TLS12_SUITES: ReadonlyMap<string, string> = new Map([
  ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"],
  ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"],
  ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"],
  ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"],
  ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256", "ECDHE-ECDSA-AES128-SHA256"],
  ["TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", "ECDHE-RSA-AES128-SHA256"],
  ["TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "ECDHE-ECDSA-AES128-SHA"],
  ["TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "ECDHE-RSA-AES128-SHA"],
  ["TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "ECDHE-ECDSA-AES256-SHA"],
  ["TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", "ECDHE-RSA-AES256-SHA"],
  ["TLS_RSA_WITH_AES_128_GCM_SHA256", "AES128-GCM-SHA256"],
  ["TLS_RSA_WITH_AES_256_GCM_SHA384", "AES256-GCM-SHA384"],
  ["TLS_RSA_WITH_AES_128_CBC_SHA", "AES128-SHA"],
  ["TLS_RSA_WITH_AES_256_CBC_SHA", "AES256-SHA"],
]);

/** The default for TLS 1.2: suites with forward secrecy and authenticated encryption. */
const DEFAULT_TLS12_SUITES = [
  ...new Set(
    [...TLS12_SUITES]
      .filter(([name]) => /_ECDHE_.*(GCM|POLY1305)/.test(name))
      .map(([, openssl]) => openssl),
  ),
];

/** A key exchange group, with its IANA number and all its names. RFC 8446 §4.2.7, RFC 7748. */
interface Group {
  readonly id: number;
  readonly openssl: string;
  readonly names: readonly string[];
}

const GROUPS: readonly Group[] = [
  { id: 23, openssl: "prime256v1", names: ["secp256r1", "CurveP256", "P-256"] },
  { id: 24, openssl: "secp384r1", names: ["secp384r1", "CurveP384", "P-384"] },
  { id: 25, openssl: "secp521r1", names: ["secp521r1", "CurveP521", "P-521"] },
  { id: 29, openssl: "X25519", names: ["X25519", "x25519"] },
  { id: 4587, openssl: "SecP256r1MLKEM768", names: ["SecP256r1MLKEM768"] },
  { id: 4588, openssl: "X25519MLKEM768", names: ["X25519MLKEM768"] },
  { id: 4589, openssl: "SecP384r1MLKEM1024", names: ["SecP384r1MLKEM1024"] },
];
const DEFAULT_GROUPS = "X25519MLKEM768:X25519:prime256v1:secp384r1:secp521r1";

/** Reads the three flags. The message of an error names the flag. */
export function parseTlsSettings(texts: TlsFlagTexts): ParsedTlsSettings {
  const minVersion = MIN_VERSIONS.get(texts.minVersion);
  if (minVersion === undefined) {
    return error(
      `--tls-min-version: ${quoted(texts.minVersion)} must be one of VersionTLS12, VersionTLS13`,
    );
  }
  const suites = listOf(texts.cipherSuites);
  if (suites.length > 0 && minVersion === "TLSv1.3") {
    return error(
      "--tls-cipher-suites: applies to TLS 1.2 only. " +
        "Remove it, or set --tls-min-version=VersionTLS12",
    );
  }
  const chosen: string[] = [];
  for (const suite of suites) {
    const openssl = TLS12_SUITES.get(suite);
    if (openssl !== undefined) {
      chosen.push(openssl);
    } else if (!TLS13_SUITES.includes(suite)) {
      const known = [...TLS12_SUITES.keys()].join(", ");
      return error(`--tls-cipher-suites: ${quoted(suite)} must be one of ${known}`);
    }
  }
  const groups = readGroups(listOf(texts.curvePreferences));
  if (groups.kind === "error") return groups;
  const tls12 = chosen.length > 0 ? chosen : DEFAULT_TLS12_SUITES;
  const ciphers = [...TLS13_SUITES, ...(minVersion === "TLSv1.3" ? [] : tls12)].join(":");
  // TLS 1.3 takes both kinds of key. The RSA suites of TLS 1.2 need an RSA key.
  const key = tls12.some((suite) => suite.includes("ECDSA")) ? "ecdsa" : "rsa";
  return { kind: "settings", settings: { minVersion, ciphers, ecdhCurve: groups.text, key } };
}

function readGroups(
  wanted: readonly string[],
): { kind: "groups"; text: string } | { kind: "error"; message: string } {
  if (wanted.length === 0) return { kind: "groups", text: DEFAULT_GROUPS };
  const chosen: string[] = [];
  for (const name of wanted) {
    const group = GROUPS.find(({ id, names }) => String(id) === name || names.includes(name));
    if (group === undefined) {
      const known = GROUPS.map(({ id, openssl }) => `${id} (${openssl})`).join(", ");
      return error(`--tls-curve-preferences: ${quoted(name)} must be one of ${known}`);
    }
    if (chosen.includes(group.openssl)) {
      return error(`--tls-curve-preferences: ${quoted(name)} is listed twice`);
    }
    chosen.push(group.openssl);
  }
  return { kind: "groups", text: chosen.join(":") };
}

function listOf(text: string | undefined): string[] {
  const parts = nonEmpty(text)?.split(",") ?? [];
  return parts.map((part) => part.trim());
}

function quoted(text: string): string {
  return JSON.stringify(text);
}

function error(message: string): { kind: "error"; message: string } {
  return { kind: "error", message };
}
