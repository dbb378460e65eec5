import { freeColumns, grown } from "./columns.ts";
import { subjectText } from "./subject-text.ts";

/**
 * Numbers subjects in the order of their first occurrence. It uses their bytes and needs no string for each message.
 */
export class SubjectTable {
  /** Open addressing: number + 1, or 0 for a free slot. */
  #slots = new Int32Array(1024);
  #hashes = new Uint32Array(256);
  /** Start of each subject in the arena, which is also the end of the previous one. */
  #starts = new Float64Array(257);
  #arena = new Uint8Array(16 * 1024);
  #size = 0;

  /** Number of subjects. */
  get size(): number {
    return this.#size;
  }

  /** Returns the number of the subject at `bytes[at, at + length)`. A new subject gets the next number. */
  number(bytes: Uint8Array, at: number, length: number): number {
    return this.#look(bytes, at, length, true);
  }

  /** Returns -1 for a subject that the table lacks. */
  find(subject: Uint8Array): number {
    return this.#look(subject, 0, subject.length, false);
  }

  #look(bytes: Uint8Array, at: number, length: number, adds: boolean): number {
    // FNV-1a.
    let hash = 0x811c9dc5;
    for (let index = at; index < at + length; index++) hash = Math.imul(hash ^ (bytes[index] as number), 0x01000193);
    hash >>>= 0;
    const mask = this.#slots.length - 1;
    for (let slot = (hash ^ (hash >>> 15)) & mask; ; slot = (slot + 1) & mask) {
      const known = (this.#slots[slot] as number) - 1;
      if (known < 0) return adds ? this.#add(slot, hash, bytes, at, length) : -1;
      if (this.#hashes[known] === hash && this.#equals(known, bytes, at, length)) return known;
    }
  }

  /** Valid until the next subject is added. */
  bytes(number: number): Uint8Array {
    return this.#arena.subarray(this.#starts[number], this.#starts[number + 1]);
  }

  text(number: number): string {
    return subjectText(this.bytes(number));
  }

  /** Compares subjects `a` and `b` by their bytes; negative if `a` comes first. */
  compare(a: number, b: number): number {
    const arena = this.#arena;
    let at = this.#starts[a] as number;
    let other = this.#starts[b] as number;
    const end = this.#starts[a + 1] as number;
    const otherEnd = this.#starts[b + 1] as number;
    while (at < end && other < otherEnd) {
      const difference = (arena[at++] as number) - (arena[other++] as number);
      if (difference !== 0) return difference;
    }
    return end - at - (otherEnd - other);
  }

  /** Removes all subjects. */
  clear(): void {
    this.#slots.fill(0);
    this.#size = 0;
  }

  /** Gives the memory back. The table cannot be used afterwards. */
  free(): void {
    freeColumns(this.#slots, this.#hashes, this.#starts, this.#arena);
  }

  #equals(known: number, bytes: Uint8Array, at: number, length: number): boolean {
    const start = this.#starts[known] as number;
    if ((this.#starts[known + 1] as number) - start !== length) return false;
    for (let index = 0; index < length; index++) if (this.#arena[start + index] !== bytes[at + index]) return false;
    return true;
  }

  #add(slot: number, hash: number, bytes: Uint8Array, at: number, length: number): number {
    const number = this.#size++;
    if (number === this.#hashes.length) {
      this.#hashes = grown(this.#hashes, new Uint32Array(number * 2));
      this.#starts = grown(this.#starts, new Float64Array(number * 2 + 1));
    }
    const start = this.#starts[number] as number;
    if (start + length > this.#arena.length) {
      this.#arena = grown(this.#arena, new Uint8Array(Math.max(this.#arena.length * 2, start + length)));
    }
    this.#arena.set(bytes.subarray(at, at + length), start);
    this.#starts[number + 1] = start + length;
    this.#hashes[number] = hash;
    this.#slots[slot] = number + 1;
    if (this.#size * 2 > this.#slots.length) this.#rehash();
    return number;
  }

  #rehash(): void {
    const slots = 2 * this.#slots.length;
    freeColumns(this.#slots);
    this.#slots = new Int32Array(slots);
    const mask = this.#slots.length - 1;
    for (let number = 0; number < this.#size; number++) {
      const hash = this.#hashes[number] as number;
      let slot = (hash ^ (hash >>> 15)) & mask;
      while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
      this.#slots[slot] = number + 1;
    }
  }
}
