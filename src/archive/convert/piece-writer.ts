import type { BlockTurns } from "../../formats/archive/block-memory.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import { type ConvertMessage, Counter, slotBytes } from "./convert-protocol.ts";

/** Number of blocks: one is built, one is sent, and one waits. */
const blocks = 3;
/** Announce pieces together, because a message for each would cost more than making it. */
const tellBytes = 4 * 1024 * 1024;

/** Thrown when the reader has stopped. */
export class Cancelled extends Error {}

interface Slot {
  readonly at: number;
  /** The slot is free once this many pieces were freed. */
  until: number;
}

/**
 * Passes pieces of the kernels' memory to the other thread, which reads them in place and frees them in the same order.
 * Blocks are not copied. Data that is only valid during a call is copied into slots. Waits while all memory is in use.
 */
export class PieceWriter {
  readonly #kernels: Kernels;
  readonly #counters: Int32Array;
  readonly #maxSlots: number;
  readonly #tell: (message: ConvertMessage) => void;
  readonly #slots: Slot[] = [];
  /** Bytes in the current slot, and the start of its unfinished piece. */
  #filled = slotBytes;
  #begun = slotBytes;
  #memory: SharedArrayBuffer | undefined;
  #pieces: number[] = [];
  #untold = 0;
  #handed = 0;
  /** For each block, like {@link Slot.until}. */
  readonly #blocksUntil = new Array<number>(blocks).fill(0);
  #turn = 0;

  /** `maxSlots`: maximum number of slots. `kernels`: with shared memory. */
  constructor(kernels: Kernels, counters: Int32Array, maxSlots: number, tell: (message: ConvertMessage) => void) {
    this.#kernels = kernels;
    this.#counters = counters;
    this.#maxSlots = maxSlots;
    this.#tell = tell;
  }

  /** For the code that builds blocks. */
  readonly turns: BlockTurns = {
    count: blocks,
    next: () => {
      this.#turn = (this.#turn + 1) % blocks;
      this.#waitFor(this.#blocksUntil[this.#turn] as number);
    },
  };

  /** `inBlock`: the bytes are in a block, and stay valid until the block is reused. */
  readonly write = (bytes: Uint8Array, inBlock = false): void => {
    if (inBlock) {
      this.#endPiece();
      this.#add(bytes.byteOffset, bytes.length);
      this.#blocksUntil[this.#turn] = this.#handed;
      return;
    }
    for (let at = 0; at < bytes.length; ) {
      if (this.#filled === slotBytes) this.#nextSlot();
      const length = Math.min(slotBytes - this.#filled, bytes.length - at);
      const slot = this.#slots[0] as Slot;
      this.#kernels.bytes.set(bytes.subarray(at, at + length), slot.at + this.#filled);
      this.#filled += length;
      at += length;
      if (this.#filled === slotBytes) this.#endPiece();
    }
  };

  /** Whether the reader is faster than the conversion, so that compression would slow it down. */
  get isWaitedFor(): boolean {
    const freed = Atomics.load(this.#counters, Counter.freed);
    return freed > 0 && this.#handed - freed < this.#maxSlots * 0.75;
  }

  /** Passes on all finished pieces. */
  flush(): void {
    this.#endPiece();
    if (this.#pieces.length > 0) this.#tell({ kind: "pieces", memory: this.#newMemory(), pieces: this.#pieces });
    this.#pieces = [];
    this.#untold = 0;
  }

  /** The memory, if it has grown since the last message: sending it costs a millisecond. */
  #newMemory(): SharedArrayBuffer | undefined {
    const memory = this.#kernels.bytes.buffer as unknown as SharedArrayBuffer;
    if (memory === this.#memory) return undefined;
    this.#memory = memory;
    return memory;
  }

  #endPiece(): void {
    if (this.#filled === this.#begun) return;
    const slot = this.#slots[0] as Slot;
    const at = slot.at + this.#begun;
    const length = this.#filled - this.#begun;
    this.#begun = this.#filled;
    this.#add(at, length);
    slot.until = this.#handed;
  }

  #add(at: number, length: number): void {
    this.#pieces.push(at, length);
    this.#handed++;
    this.#untold += length;
    if (this.#untold >= tellBytes) this.flush();
  }

  /** Reuses the oldest slot if it is free, or allocates a new one. At the maximum, waits for the oldest. */
  #nextSlot(): void {
    const oldest = this.#slots.at(-1);
    const isFree = oldest && Atomics.load(this.#counters, Counter.freed) >= oldest.until;
    if (!isFree && this.#slots.length < this.#maxSlots) {
      this.#slots.unshift({ at: this.#kernels.allocate(slotBytes), until: 0 });
    } else if (oldest) {
      this.#waitFor(oldest.until);
      this.#slots.pop();
      this.#slots.unshift(oldest);
    }
    this.#filled = 0;
    this.#begun = 0;
  }

  #waitFor(pieces: number): void {
    for (;;) {
      if (Atomics.load(this.#counters, Counter.cancelled) === 1) throw new Cancelled();
      const freed = Atomics.load(this.#counters, Counter.freed);
      if (freed >= pieces) return;
      this.flush();
      Atomics.wait(this.#counters, Counter.freed, freed, 500);
    }
  }
}
