import { copyBytes } from "../system/workers/shared-pipe.ts";

const pieceBytes = 512 * 1024;
/** A remainder below this size is copied, so that a small archive does not hold a whole pooled buffer. */
const smallBytes = 64 * 1024;
/** Pieces that are free. Reusing them saves the garbage collector gigabytes. */
const spare: Uint8Array[] = [];
const maxSpare = 40;

/** Collects bytes that are valid only during a call, and hands them out in pieces whose memory is reused. */
export class PieceQueue {
  readonly #inUse: number;
  readonly #full: Uint8Array[] = [];
  /** The memory of the pieces that were handed out last. Undefined stands for a copy. */
  readonly #handedOut: (Uint8Array | undefined)[] = [];
  #open: Uint8Array | undefined;
  #filled = 0;

  /** A piece stays valid until `inUse` further ones were taken. */
  constructor(inUse: number) {
    this.#inUse = inUse;
  }

  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      this.#open ??= spare.pop() ?? Buffer.allocUnsafeSlow(pieceBytes);
      const length = Math.min(pieceBytes - this.#filled, bytes.length - at);
      copyBytes(bytes.subarray(at, at + length), this.#open, this.#filled);
      this.#filled += length;
      at += length;
      if (this.#filled < pieceBytes) continue;
      this.#full.push(this.#open);
      this.#open = undefined;
      this.#filled = 0;
    }
  }

  /** Yields all that was written. */
  *take(): Generator<Uint8Array> {
    const open = this.#open;
    const filled = this.#filled;
    if (this.#full.length === 0 && !open) return;
    this.#open = undefined;
    this.#filled = 0;
    for (const piece of this.#full.splice(0)) yield* this.#handOut(piece, piece);
    if (open && filled >= smallBytes) yield* this.#handOut(open.subarray(0, filled), open);
    else if (open) {
      const copy = new Uint8Array(open.subarray(0, filled));
      release(open);
      yield* this.#handOut(copy, undefined);
    }
  }

  *#handOut(piece: Uint8Array, memory: Uint8Array | undefined): Generator<Uint8Array> {
    yield piece;
    if (this.#handedOut.push(memory) > this.#inUse) release(this.#handedOut.shift());
  }
}

function release(memory: Uint8Array | undefined): void {
  if (memory && spare.length < maxSpare) spare.push(memory);
}
