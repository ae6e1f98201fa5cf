/**
 * Finds nodes whose programs hang although their kernel answers, for example because a disk doesn't
 * respond. For 40 to 50 seconds, Kubernetes lists their pods as ready. If a speaker is silent, its
 * node's kubelet shows whether only the speaker has stopped.
 */
import type { Node } from "../../lib/kube/objects.ts";
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { FromPacketThread } from "../io/packet/thread-protocol.ts";

/**
 * Time to the next probe of the same kubelet (milliseconds). It doubles up to the second value,
 * because all speakers probe it.
 */
const PROBE_AGAIN_MS = { first: 2_000, longest: 60_000 } as const;

export interface FrozenNodesOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly nodeOf: (name: string) => Node | undefined;
  /** See `speaker/linux/probes/tls-probe.ts`. */
  readonly probeKubelet: (host: string, port: number) => Promise<boolean>;
  /** Receives all frozen nodes after each change. */
  readonly onChange: (nodes: ReadonlySet<string>) => void;
}

/** The time in which a node has no running speaker. */
interface Silence {
  timer?: Timer;
  waitMs: number;
}

export class FrozenNodes {
  readonly #options: FrozenNodesOptions;
  readonly #silences = new Map<string, Silence>();
  readonly #frozen = new Set<string>();

  constructor(options: FrozenNodesOptions) {
    this.#options = options;
  }

  take(message: FromPacketThread): void {
    if (message.kind !== "member") return;
    const { node, state } = message;
    this.#silences.get(node)?.timer?.cancel();
    this.#silences.delete(node);
    if (state === "alive") this.#note(node, false);
    if (state !== "away") return;
    const silence: Silence = { waitMs: PROBE_AGAIN_MS.first };
    this.#silences.set(node, silence);
    void this.#probe(node, silence);
  }

  stop(): void {
    for (const { timer } of this.#silences.values()) timer?.cancel();
    this.#silences.clear();
  }

  async #probe(node: string, silence: Silence): Promise<void> {
    const { clock, nodeOf, probeKubelet } = this.#options;
    const { addresses = [], daemonEndpoints } = nodeOf(node)?.status ?? {};
    const host = addresses.find(({ type }) => type === "InternalIP")?.address;
    const port = daemonEndpoints?.kubeletEndpoint?.Port;
    // The node itself says which port it has, and can say nonsense.
    const hangs =
      host !== undefined &&
      port !== undefined &&
      (await probeKubelet(host, port).catch(() => false));
    if (this.#silences.get(node) !== silence) return;
    this.#note(node, hangs);
    silence.timer = clock.after(silence.waitMs, () => void this.#probe(node, silence));
    silence.waitMs = Math.min(2 * silence.waitMs, PROBE_AGAIN_MS.longest);
  }

  #note(node: string, isFrozen: boolean): void {
    if (this.#frozen.has(node) === isFrozen) return;
    const { log, onChange } = this.#options;
    if (isFrozen) this.#frozen.add(node);
    else this.#frozen.delete(node);
    if (isFrozen) {
      log.warn("nodeFrozen", {
        msg:
          "The programs of this node hang, so Herald treats its pods as not ready. " +
          "Check its disk and memory",
        node,
      });
    } else {
      log.info("nodeThawed", { msg: "The programs of this node run again", node });
    }
    onChange(new Set(this.#frozen));
  }
}
