/**
 * Reads the passwords of BGP peers. It watches each Secret that a BGPPeer names, and no other one,
 * so that the chart can limit the speakers to these Secrets.
 */

import {
  type BgpPassword,
  type BgpPeer,
  MAX_PASSWORD_BYTES,
  passwordIn,
} from "../../../lib/config/bgp/bgp-peer.ts";
import type { FieldError } from "../../../lib/config/config.ts";
import { Informer, type InformerOptions } from "../../../lib/kube/informer.ts";
import { type Secret, secrets } from "../../../lib/kube/objects.ts";
import { isDnsName } from "../../../lib/net/dns-name.ts";
import type { Timer } from "../../../lib/runtime/clock.ts";
import { mistakeIn, quoteMistyped } from "../../../lib/typing-mistakes.ts";

/** The dependencies of `PeerPasswords`. `onChange` is called when a password may have changed. */
export interface PeerPasswordsOptions extends Pick<
  InformerOptions<Secret>,
  "client" | "clock" | "random" | "log"
> {
  /** Herald's own namespace. */
  readonly namespace: string;
  readonly onChange: () => void;
}

/**
 * The password of a peer, or the reason why it isn't known. `problem` is a sentence for the user.
 * With `isLoading`, the Secret was requested only a moment ago, so the problem may go away by
 * itself.
 */
export type PeerPassword =
  | { readonly text?: string; readonly problem?: undefined }
  | { readonly problem: string; readonly isLoading?: boolean };

/** The type that MetalLB requires of a Secret with a password. */
const PASSWORD_SECRET_TYPE = "kubernetes.io/basic-auth";
/**
 * A Secret that can't be read within this time is an error of the configuration (milliseconds).
 * With less, a slow API server causes false errors. With more, a missing permission is reported
 * later.
 */
const LOAD_WITHIN_MS = 5_000;

interface WatchedSecret {
  readonly informer: Informer<Secret>;
  /**
   * The deadline for the first read of the Secret, in milliseconds of `clock.now()`. Until then, an
   * unread Secret counts as loading. After that, it's reported as an error.
   */
  readonly dueAt: number;
  readonly timer: Timer;
}

/** The TCP MD5 passwords of this node's BGPPeers, from their specs or from Secrets. */
export class PeerPasswords {
  readonly #options: PeerPasswordsOptions;
  /** The watch of each Secret, by the Secret's name. */
  readonly #watched = new Map<string, WatchedSecret>();

  constructor(options: PeerPasswordsOptions) {
    this.#options = options;
  }

  /** Watches the Secrets of these peers from now on. */
  replace(peers: readonly BgpPeer[]): void {
    const names = new Set(
      peers.flatMap(({ password }) =>
        password?.kind === "secret" && this.#nameProblem(password) === undefined
          ? [password.name]
          : [],
      ),
    );
    for (const [name, { informer, timer }] of this.#watched) {
      if (names.has(name)) continue;
      timer.cancel();
      void informer.stop();
      this.#watched.delete(name);
    }
    for (const name of names) {
      if (!this.#watched.has(name)) this.#watched.set(name, this.#watch(name));
    }
  }

  #watch(name: string): WatchedSecret {
    const { clock, onChange } = this.#options;
    const informer = new Informer({
      ...this.#options,
      type: secrets,
      fieldSelector: `metadata.name=${name},type=${PASSWORD_SECRET_TYPE}`,
    });
    informer.start();
    void informer.whenSynced().then(onChange);
    const dueAt = clock.now() + LOAD_WITHIN_MS;
    return { informer, dueAt, timer: clock.after(LOAD_WITHIN_MS, onChange) };
  }

  /** The peer's current password, or the reason why it can't be used. */
  passwordOf({ password }: BgpPeer): PeerPassword {
    if (password === undefined) return {};
    if (password.kind === "text") return { text: password.text };
    const { name } = password;
    const { namespace } = this.#options;
    const problem = this.#nameProblem(password);
    if (problem !== undefined) return { problem };
    const { informer, dueAt = 0 } = this.#watched.get(name) ?? {};
    if (informer?.isSynced !== true) {
      return {
        isLoading: this.#options.clock.now() < dueAt,
        problem:
          `This node can't read Secret ${name} yet. ` +
          "Check that speaker.passwordSecrets allows it.",
      };
    }
    const encoded = informer.get(`${namespace}/${name}`)?.data?.["password"];
    if (encoded === undefined) {
      return {
        problem: `There is no Secret ${name} of type ${PASSWORD_SECRET_TYPE} with a password.`,
      };
    }
    const text = passwordIn(Buffer.from(encoded, "base64").toString());
    if (text === undefined) return {};
    if (Buffer.byteLength(text) > MAX_PASSWORD_BYTES) {
      return {
        problem: `The password in Secret ${name} is longer than ${MAX_PASSWORD_BYTES} bytes.`,
      };
    }
    return { text };
  }

  /** One error for each of these peers whose password can't be used. */
  errors(peers: readonly BgpPeer[]): FieldError[] {
    return peers.flatMap((peer) => {
      const password = this.passwordOf(peer);
      if (password.problem === undefined || password.isLoading === true) return [];
      const message = password.problem;
      return { kind: "BGPPeer", name: peer.name, path: "spec.passwordSecret", message };
    });
  }

  stop(): void {
    this.replace([]);
  }

  /** Why no Secret with this name and namespace can be used. Undefined if one can. */
  #nameProblem(secret: Extract<BgpPassword, { kind: "secret" }>): string | undefined {
    const { namespace } = this.#options;
    const mistyped = [secret.name, secret.namespace ?? ""].find(
      (text) => mistakeIn(text) !== undefined,
    );
    if (mistyped !== undefined) return `Correct ${quoteMistyped(mistyped)} in passwordSecret.`;
    if (!isDnsName(secret.name)) {
      return (
        `Correct ${quoteMistyped(secret.name)} in passwordSecret. ` +
        'The name of a Secret has only lowercase letters, digits, "-", and ".".'
      );
    }
    if (secret.namespace === undefined || secret.namespace === namespace) return undefined;
    return `Secret ${secret.name} must be in namespace ${namespace}.`;
  }
}
