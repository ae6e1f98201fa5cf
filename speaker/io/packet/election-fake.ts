/** Fakes for tests of the packet loop: a scripted elector and in-memory election sockets. */

import type { ElectionInput, ElectionOutput, Elector } from "../../election/election-protocol.ts";
import type { ElectionIo } from "./packet-loop-system.ts";

/** An elector that answers what the test sets. */
export class ScriptedElector implements Elector {
  /** The outputs for the next input of a kind. Used once. */
  readonly script = new Map<ElectionInput["kind"], readonly ElectionOutput[]>();
  readonly inputs: ElectionInput[] = [];
  deadline: number | undefined;
  readonly #onInput: (kind: ElectionInput["kind"]) => void;

  /** @param onInput receives each input, in order */
  constructor(onInput: (kind: ElectionInput["kind"]) => void) {
    this.#onInput = onInput;
  }

  handle(input: ElectionInput): ElectionOutput[] {
    this.inputs.push(input);
    this.#onInput(input.kind);
    if (input.kind === "timeout") this.deadline = undefined;
    const outputs = this.script.get(input.kind) ?? [];
    this.script.delete(input.kind);
    return [...outputs];
  }

  nextTimeout(): number | undefined {
    return this.deadline;
  }
}

/** In-memory election sockets: the queued inputs, and the outputs that were performed. */
export class FakeElectionIo implements ElectionIo {
  readonly waiting: ElectionInput[] = [];
  readonly performed: string[] = [];
  /** What an output returns at once. */
  readonly replies = new Map<string, readonly ElectionInput[]>();
  /** How long reading each part of the datagrams takes. */
  costMs = 0;
  /** A datagram that arrives again and again. */
  flood: ElectionInput | undefined;
  isOpen = true;
  readonly #fd: number;
  readonly #spend: (ms: number) => void;

  constructor(options: { readonly fd: number; readonly spend: (ms: number) => void }) {
    this.#fd = options.fd;
    this.#spend = options.spend;
  }

  uses(fd: number): boolean {
    return fd === this.#fd;
  }

  ready(): ElectionInput[] {
    if (!this.isOpen) throw new Error("closed");
    return this.waiting.splice(0);
  }

  drain(): ElectionInput[] {
    this.#spend(this.costMs);
    return this.flood === undefined ? this.ready() : [this.flood];
  }

  perform(output: { readonly kind: string }): ElectionInput[] {
    if (!this.isOpen) throw new Error("closed");
    this.performed.push(output.kind);
    return [...(this.replies.get(output.kind) ?? [])];
  }

  timeout(): never {
    throw new Error("nothing is due");
  }

  nextTimeout(): undefined {
    return undefined;
  }

  close(): void {
    this.isOpen = false;
  }
}
