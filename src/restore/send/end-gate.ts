import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { pause } from "../../system/until.ts";

/** Progress of the verification of an archive. */
export interface RunningProof {
  /** Bytes that were read and certainly do not include the end of the archive. */
  readonly bytesBeforeEnd: number;
}

/** A server gives up a restore after 5 s without data. */
const signOfLifeMs = 2_000;
const signBytes = 64;
/** Held back to keep the restore alive while the verification finishes. */
const spareBytes = 64 * 1024;
/** Smaller amounts are not worth a message. */
const worthBytes = 128 * 1024;
const pauseMs = 5;

/**
 * Passes an archive on to a server while it is being verified, but holds back its end until {@link open}. Without the
 * end, a server does not create the stream.
 */
export class EndGate {
  readonly #proof: RunningProof;
  readonly #context: Context;
  #state: "held" | "open" | "shut" = "held";

  constructor(proof: RunningProof, context: Context = {}) {
    this.#context = uncancelled(context);
    this.#proof = proof;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** The archive is verified: lets everything pass. */
  open(): void {
    if (this.#state === "held") this.#state = "open";
  }

  /** Lets nothing more pass. */
  shut(): void {
    this.#state = "shut";
  }

  /** The same bytes, one piece late. */
  async *through(archive: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    let passed = 0;
    const free = (at: number): number => this.#proof.bytesBeforeEnd - passed - at;
    let held: Uint8Array | undefined;
    for await (const piece of archive) {
      if (held) {
        yield* this.#pass(held, free);
        passed += held.length;
      }
      held = piece;
    }
    const last = held;
    if (last) yield* this.#pass(last, (at) => Math.min(free(at), last.length - 1 - at));
  }

  /** `free`: how many bytes from an offset on may pass while the gate is held. */
  async *#pass(piece: Uint8Array, free: (at: number) => number): AsyncGenerator<Uint8Array, void, undefined> {
    const clock = clockOf(this.#context);
    let since = clock.monotonic();
    for (let at = 0; at < piece.length;) {
      if (this.#state === "shut") throw new Error("the gate was shut");
      const rest = piece.length - at;
      let bytes = this.isOpen ? rest : Math.min(rest, free(at) - spareBytes);
      if (bytes < Math.min(rest, worthBytes)) {
        if (clock.monotonic() - since < signOfLifeMs || free(at) < signBytes) {
          await pause(this.#context, pauseMs);
          continue;
        }
        bytes = Math.min(rest, signBytes);
      }
      yield piece.subarray(at, at + bytes);
      at += bytes;
      since = clock.monotonic();
    }
  }
}
