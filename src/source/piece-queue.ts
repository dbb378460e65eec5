const pieceBytes = 512 * 1024;
/** A smaller rest is copied, so that a small archive takes no piece with it. */
const smallBytes = 64 * 1024;
/** Pieces that are free. Reusing them saves the garbage collector gigabytes. */
const spare: Uint8Array[] = [];
const mostSpare = 40;

/** Collects bytes that are valid only during a call, and hands them out in pieces whose memory is reused. */
export class PieceQueue {
  readonly #inUse: number;
  readonly #full: Uint8Array[] = [];
  /** The memory of the pieces that were handed out last. Undefined stands for a copy. */
  readonly #handed: (Uint8Array | undefined)[] = [];
  #open: Uint8Array | undefined;
  #filled = 0;
  #lastTaken = performance.now();
  /** Whether the last pieces had to wait for their reader. True at first, which is safe for a slow link. */
  isReaderSlower = true;

  /** A piece stays valid until `inUse` further ones were taken. */
  constructor(inUse: number) {
    this.#inUse = inUse;
  }

  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; ) {
      this.#open ??= spare.pop() ?? Buffer.allocUnsafeSlow(pieceBytes);
      const length = Math.min(pieceBytes - this.#filled, bytes.length - at);
      this.#open.set(bytes.subarray(at, at + length), this.#filled);
      this.#filled += length;
      at += length;
      if (this.#filled < pieceBytes) continue;
      this.#full.push(this.#open);
      [this.#open, this.#filled] = [undefined, 0];
    }
  }

  /** Yields all that was written. */
  *take(): Generator<Uint8Array> {
    const [open, filled] = [this.#open, this.#filled];
    if (this.#full.length === 0 && !open) return;
    [this.#open, this.#filled] = [undefined, 0];
    const began = performance.now();
    for (const piece of this.#full.splice(0)) yield* this.#hand(piece, piece);
    if (open && filled >= smallBytes) yield* this.#hand(open.subarray(0, filled), open);
    else if (open) {
      const copy = new Uint8Array(open.subarray(0, filled));
      release(open);
      yield* this.#hand(copy, undefined);
    }
    const now = performance.now();
    this.isReaderSlower = now - began > (began - this.#lastTaken) / 2;
    this.#lastTaken = now;
  }

  *#hand(piece: Uint8Array, memory: Uint8Array | undefined): Generator<Uint8Array> {
    yield piece;
    if (this.#handed.push(memory) > this.#inUse) release(this.#handed.shift());
  }
}

function release(memory: Uint8Array | undefined): void {
  if (memory && spare.length < mostSpare) spare.push(memory);
}
