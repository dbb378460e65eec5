const kept = 4096;
const rowsPerMark = 1024;

/**
 * Remembers enough times to find those of the first and last live message later: the first few thousand, the last few
 * thousand, and one in every thousand between.
 */
export class MessageTimes {
  readonly #headSequence = new Float64Array(kept);
  readonly #headTime = new BigInt64Array(kept);
  /** Ring buffer of the last ones. */
  readonly #tailSequence = new Float64Array(kept);
  readonly #tailTime = new BigInt64Array(kept);
  #count = 0;
  #markSequence = new Float64Array(64);
  #markTime = new BigInt64Array(64);
  #marks = 0;

  /** Adds one message, in ascending order of sequences. */
  add(sequence: number, time: bigint): void {
    if (this.#count < kept) {
      this.#headSequence[this.#count] = sequence;
      this.#headTime[this.#count] = time;
    }
    this.#tailSequence[this.#count % kept] = sequence;
    this.#tailTime[this.#count % kept] = time;
    if (this.#count % rowsPerMark === 0) this.#mark(sequence, time);
    this.#count++;
  }

  /** Adds the first `count` rows of two columns. */
  addRows(sequences: Float64Array, times: BigInt64Array, count: number): void {
    if (count === 0) return;
    if (this.#count < kept) {
      const head = Math.min(count, kept - this.#count);
      this.#headSequence.set(sequences.subarray(0, head), this.#count);
      this.#headTime.set(times.subarray(0, head), this.#count);
    }
    for (let row = Math.max(0, count - kept); row < count;) {
      const at = (this.#count + row) % kept;
      const piece = Math.min(count - row, kept - at);
      this.#tailSequence.set(sequences.subarray(row, row + piece), at);
      this.#tailTime.set(times.subarray(row, row + piece), at);
      row += piece;
    }
    for (let row = (rowsPerMark - (this.#count % rowsPerMark)) % rowsPerMark; row < count; row += rowsPerMark) {
      this.#mark(sequences[row] as number, times[row] as bigint);
    }
    this.#count += count;
  }

  /** Returns the time of a message, if it is known exactly. */
  exact(sequence: number): bigint | undefined {
    const head = this.#headSequence.subarray(0, Math.min(this.#count, kept)).indexOf(sequence);
    if (head >= 0) return this.#headTime[head];
    const tail = this.#tailSequence.subarray(0, Math.min(this.#count, kept)).indexOf(sequence);
    if (tail >= 0) return this.#tailTime[tail];
    const mark = this.#markSequence.subarray(0, this.#marks).indexOf(sequence);
    return mark < 0 ? undefined : this.#markTime[mark];
  }

  /** Returns the time of the message or of the nearest known one before it. */
  notAfter(sequence: number): bigint | undefined {
    const exact = this.exact(sequence);
    if (exact !== undefined) return exact;
    let found: bigint | undefined;
    for (let mark = 0; mark < this.#marks && (this.#markSequence[mark] as number) <= sequence; mark++) {
      found = this.#markTime[mark];
    }
    return found;
  }

  /** Returns the time of the message or of the nearest known one after it. */
  notBefore(sequence: number): bigint | undefined {
    const exact = this.exact(sequence);
    if (exact !== undefined) return exact;
    for (let mark = 0; mark < this.#marks; mark++) {
      if ((this.#markSequence[mark] as number) >= sequence) return this.#markTime[mark];
    }
    // After the last mark: the oldest of the last ones.
    return this.#count > kept ? this.#tailTime[this.#count % kept] : undefined;
  }

  #mark(sequence: number, time: bigint): void {
    if (this.#marks === this.#markSequence.length) {
      const sequences = new Float64Array(this.#marks * 2);
      const times = new BigInt64Array(this.#marks * 2);
      sequences.set(this.#markSequence);
      times.set(this.#markTime);
      this.#markSequence = sequences;
      this.#markTime = times;
    }
    this.#markSequence[this.#marks] = sequence;
    this.#markTime[this.#marks] = time;
    this.#marks++;
  }
}
