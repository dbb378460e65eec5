/** Memory through which one thread passes bytes to another. */
export interface SharedPipe {
  /** 32-bit integers, indexed by {@link Control}, then the number of bytes in each slot. */
  readonly control: SharedArrayBuffer;
  /** Buffers that are filled and emptied in turn. */
  readonly slots: SharedArrayBuffer;
}

/**
 * `filled`, `emptied`: slots so far. `writer`, `reader`: their {@link State}. `waiting`: number of sleeping sides, as
 * waking them is slow.
 */
const Control = { filled: 0, emptied: 1, writer: 2, reader: 3, waiting: 4, sizes: 5 } as const;

/** `idle`: the reader has not started. `ended`: the writer has written everything, or the reader has taken it. */
const State = { idle: 0, running: 1, ended: 2, broken: 3 } as const;

/** Slots are large, so that threads seldom wake each other, and few, so that they stay in a cache. */
const slotBytes = 1024 * 1024;

/** The other side of a pipe went away before its end. */
export class PipeBroken extends Error {}

export function createPipe(slotCount = 6): SharedPipe {
  const control = new SharedArrayBuffer((Control.sizes + slotCount) * 4);
  Atomics.store(new Int32Array(control), Control.writer, State.running);
  return { control, slots: new SharedArrayBuffer(slotCount * slotBytes) };
}

/** Ends a pipe for both sides. For the thread that supervises them. */
export function breakPipe({ control }: SharedPipe): void {
  const view = new Int32Array(control);
  for (const side of [Control.writer, Control.reader]) {
    if (Atomics.load(view, side) !== State.ended) Atomics.store(view, side, State.broken);
  }
  for (const at of [Control.filled, Control.emptied]) Atomics.notify(view, at);
}

abstract class PipeSide {
  protected readonly control: Int32Array;
  protected readonly slots: Uint8Array;
  protected readonly count: number;

  constructor({ control, slots }: SharedPipe) {
    this.control = new Int32Array(control);
    this.slots = new Uint8Array(slots);
    this.count = slots.byteLength / slotBytes;
  }

  /** State of the other side. */
  protected state(side: number): number {
    return Atomics.load(this.control, side);
  }

  protected set(side: number, state: number, wake: number): void {
    // A broken pipe stays broken.
    Atomics.compareExchange(this.control, side, State.running, state);
    Atomics.notify(this.control, wake);
  }

  /** Waits until a count changes. Wakes up regularly, as a state can change without it. */
  protected wait(at: number, seen: number): void {
    Atomics.add(this.control, Control.waiting, 1);
    // Returns at once if the count has changed before the other side could see that we wait.
    Atomics.wait(this.control, at, seen, 100);
    Atomics.sub(this.control, Control.waiting, 1);
  }

  /** Sets a count and wakes the other side. */
  protected advance(at: number, count: number): void {
    Atomics.store(this.control, at, count);
    if (Atomics.load(this.control, Control.waiting) > 0) Atomics.notify(this.control, at);
  }
}

/** The side that writes. It blocks its thread while all slots are full. */
export class PipeWriter extends PipeSide {
  #filled = 0;
  #at = 0;

  /** Whether a reader has started. Nothing may be written before, as a reader may never come. */
  get hasReader(): boolean {
    return this.state(Control.reader) !== State.idle;
  }

  /** Throws PipeBroken. */
  write(bytes: Uint8Array): void {
    const whole = new Uint8Array(bytes.buffer);
    for (let at = 0; at < bytes.length;) {
      if (this.#at === 0) this.#waitForSlot();
      const length = Math.min(slotBytes - this.#at, bytes.length - at);
      const to = (this.#filled % this.count) * slotBytes + this.#at;
      copyBytes(whole.subarray(bytes.byteOffset + at, bytes.byteOffset + at + length), this.slots, to);
      this.#at += length;
      at += length;
      if (this.#at === slotBytes) this.#handOver();
    }
  }

  /** Marks the end of the data. */
  end(): void {
    if (this.#at > 0) this.#handOver();
    this.set(Control.writer, State.ended, Control.filled);
  }

  /** Waits until the reader has finished with everything. Throws PipeBroken. */
  waitForReader(): void {
    for (;;) {
      const emptied = Atomics.load(this.control, Control.emptied);
      const state = this.state(Control.reader);
      if (state === State.ended) return;
      if (state === State.broken) throw new PipeBroken("the reader failed");
      this.wait(Control.emptied, emptied);
    }
  }

  /** Gives up, so that the reader does not take a part for the whole. */
  break(): void {
    this.set(Control.writer, State.broken, Control.filled);
  }

  #handOver(): void {
    this.control[Control.sizes + (this.#filled % this.count)] = this.#at;
    this.#at = 0;
    this.#filled++;
    this.advance(Control.filled, this.#filled);
  }

  #waitForSlot(): void {
    for (;;) {
      const emptied = Atomics.load(this.control, Control.emptied);
      if (this.state(Control.reader) === State.broken) throw new PipeBroken("the reader failed");
      if (this.#filled - emptied < this.count) return;
      this.wait(Control.emptied, emptied);
    }
  }
}

/** The side that reads. It blocks its thread while all slots are empty. */
export class PipeReader extends PipeSide {
  readonly #taken = new Uint8Array(slotBytes);
  #emptied = 0;

  /** Tells the writer that there is a reader. */
  begin(): void {
    Atomics.compareExchange(this.control, Control.reader, State.idle, State.running);
  }

  /** The next bytes, valid until the next call; undefined at the end. Throws PipeBroken. */
  next(): Uint8Array | undefined {
    for (;;) {
      // Read the state first, so that everything written before the end is seen.
      const state = this.state(Control.writer);
      const filled = Atomics.load(this.control, Control.filled);
      if (state === State.broken) throw new PipeBroken("the writer failed");
      if (filled > this.#emptied) {
        const slot = this.#emptied % this.count;
        const size = this.control[Control.sizes + slot] as number;
        copyBytes(this.slots.subarray(slot * slotBytes, slot * slotBytes + size), this.#taken);
        this.#emptied++;
        this.advance(Control.emptied, this.#emptied);
        return this.#taken.subarray(0, size);
      }
      if (state === State.ended) return undefined;
      this.wait(Control.filled, filled);
    }
  }

  /** Tells the writer that everything was taken and stored. */
  end(): void {
    this.set(Control.reader, State.ended, Control.emptied);
  }

  /** Gives up, so that the writer stops. */
  break(): void {
    this.set(Control.reader, State.broken, Control.emptied);
  }
}

/**
 * Copies between shared and other memory, which must not overlap. `set` and `copy` do that in atomic words or even
 * bytes, in case another thread writes. `fill` uses an ordinary memory copy, which is several times as fast.
 */
export function copyBytes(from: Uint8Array, to: Uint8Array, at = 0): void {
  if (from.length > 0) Buffer.from(to.buffer, to.byteOffset, to.length).fill(from, at, at + from.length);
}
