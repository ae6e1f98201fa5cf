/** Reads the settings of the protocol between speakers from the flags and the key files. */
import { hash } from "node:crypto";
import { messageOf } from "../../lib/error-message.ts";
import {
  AddressError,
  formatIpAddress,
  type IpFamily,
  parseIpAddress,
} from "../../lib/net/ip-address.ts";
import { nonEmpty } from "../../lib/non-empty.ts";
import type { SpeakerFlagValues } from "./flags.ts";

/** The settings of the protocol in which speakers detect failures and elect leaders. */
export interface MembershipSettings {
  /** Address of this speaker's UDP socket, as canonical text. The other speakers send to it. */
  readonly bindAddress: string;
  readonly bindPort: number;
  /** AES keys. The first one encrypts. Without keys nothing is encrypted. Never logged. */
  readonly keys: readonly Uint8Array[];
  readonly profile: "fast" | "default" | "calm";
  readonly failback: "sticky" | "rank";
  /** When the process started. */
  readonly bootUnixMs: number;
}

/** Name of the key's file in the directory of `--ml-secret-key-path`. */
export const SECRET_KEY_FILE = "secretkey";
/**
 * Name of an optional file in the same directory, with a second key that only decrypts. The second
 * key lets users rotate the key without a split brain.
 */
const SECOND_KEY_FILE = "secondkey";

interface InvalidSetting {
  readonly kind: "error";
  readonly message: string;
}

interface BindAddress {
  readonly kind: "address";
  readonly address: string;
  readonly family: IpFamily;
}

/**
 * The result of `parseMembership`: valid settings, or an error message. `labels` selects the other
 * speakers' pods, and `family` is that of the bind address.
 */
export type ParsedMembership =
  | {
      readonly kind: "valid";
      readonly settings: MembershipSettings;
      readonly family: IpFamily;
      readonly labels: string;
      readonly encrypted: boolean;
    }
  | InvalidSetting;

/** What `parseMembership` needs besides the flags. Tests pass fakes. */
export interface MembershipSystem {
  /**
   * Text of a file, or undefined if it doesn't exist.
   *
   * @throws Error if it can't be read
   */
  readonly readFile: (path: string) => string | undefined;
  /** When the process started. */
  readonly bootUnixMs: number;
}

/** Reads the membership flags and the keys. Never throws. An error message never contains a key. */
export function parseMembership(
  flags: SpeakerFlagValues,
  system: MembershipSystem,
): ParsedMembership {
  const bind = readBindAddress(flags["ml-bindaddr"], flags.host);
  if (bind.kind === "error") return bind;
  const secret = readSecret(flags["ml-secret-key-path"], system);
  if (secret.kind === "error") return secret;
  const keys = secret.texts.map((text) => hash("sha256", text, "buffer"));
  return {
    kind: "valid",
    family: bind.family,
    labels: flags["ml-labels"].trim(),
    encrypted: keys.length > 0,
    settings: {
      bindAddress: bind.address,
      bindPort: flags["ml-bindport"],
      keys,
      // --ml-wan-config is MetalLB's flag for distant nodes. It selects the calm profile, unless
      // --profile selects the fast one.
      profile: flags["ml-wan-config"] && flags.profile === "default" ? "calm" : flags.profile,
      failback: flags.failback,
      bootUnixMs: system.bootUnixMs,
    },
  };
}

/** Parses `--ml-bindaddr`. `host` is the node's address, which replaces 0.0.0.0 and ::. */
function readBindAddress(text: string, host?: string): BindAddress | InvalidSetting {
  try {
    const address = parseIpAddress(text);
    // MetalLB accepts 0.0.0.0 and ::, but the other speakers need an address to send to.
    if (address.value === 0n) {
      if (host !== undefined) return readBindAddress(host);
      return {
        kind: "error",
        message:
          `--ml-bindaddr: other nodes can't reach the address ${text}. ` +
          "Set this flag or --host to the node's IP address",
      };
    }
    return { kind: "address", address: formatIpAddress(address), family: address.family };
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    return { kind: "error", message: `--ml-bindaddr: ${error.message}` };
  }
}

/**
 * Reads the texts of the keys. Without a directory there is no encryption. With a directory, the
 * key's file must exist, so that a typo in the path doesn't turn encryption off. An empty file
 * has no key.
 */
function readSecret(
  folder: string | undefined,
  system: MembershipSystem,
): { readonly kind: "texts"; readonly texts: readonly string[] } | InvalidSetting {
  if (folder === undefined) return { kind: "texts", texts: [] };
  const path = `${folder.replace(/\/$/, "")}/${SECRET_KEY_FILE}`;
  try {
    const text = system.readFile(path);
    if (text === undefined) {
      return { kind: "error", message: `--ml-secret-key-path: there is no file ${path}` };
    }
    const second = system.readFile(path.replace(/[^/]*$/, SECOND_KEY_FILE));
    return { kind: "texts", texts: [text, second].flatMap((each) => nonEmpty(each) ?? []) };
  } catch (error) {
    const reason = messageOf(error);
    return { kind: "error", message: `--ml-secret-key-path: ${path} can't be read: ${reason}` };
  }
}
