import { MalformedBytes } from "../byte-reader.ts";

/** Columns of equal length, sorted by `stream`. Plain data that can be sent between threads. */
export interface PendingAcks {
  readonly length: number;
  readonly stream: Float64Array;
  /** Delivery number; 0 if the format does not have it. */
  readonly consumer: Float64Array;
  /** Time of the delivery in nanoseconds since 1970; whole seconds in v1 archives. */
  readonly time: BigInt64Array;
}

/** Messages that were delivered more than once, as columns sorted by `stream`. */
export interface Redelivered {
  readonly length: number;
  readonly stream: Float64Array;
  readonly count: Float64Array;
}

/** A damaged archive can announce any number of rows. */
const maxReserved = 4 * 1024 * 1024;

/**
 * Collects the pending messages of a consumer. They are unordered, as the server iterates over a map. An archive can
 * have millions of them, and columns need a fraction of the memory of objects.
 */
export class PendingColumns {
  #stream: Float64Array;
  #consumer: Float64Array;
  #time: BigInt64Array;
  #length = 0;
  #ascends = true;

  /** `rows`: how many to reserve room for. Unused room takes no memory, but columns that grow leave copies behind. */
  constructor(rows = 0) {
    const size = Math.min(Math.ceil(rows), maxReserved);
    this.#stream = new Float64Array(size);
    this.#consumer = new Float64Array(size);
    this.#time = new BigInt64Array(size);
  }

  get isEmpty(): boolean {
    return this.#length === 0;
  }

  add(stream: number, consumer: number, time = 0n): void {
    const at = this.#length;
    if (at === this.#stream.length) this.#grow();
    if (at > 0 && stream <= (this.#stream[at - 1] as number)) this.#ascends = false;
    this.#stream[at] = stream;
    this.#consumer[at] = consumer;
    // Redeliveries have no times, so that column stays unused.
    if (time !== 0n) this.#time[at] = time;
    this.#length = at + 1;
  }

  /**
   * Sorts and returns the columns. Nothing may be added afterwards. Throws MalformedBytes if a sequence occurs twice.
   */
  build(): PendingAcks {
    const length = this.#length;
    if (!this.#ascends) this.#sort();
    return {
      length,
      stream: this.#stream.subarray(0, length),
      consumer: this.#consumer.subarray(0, length),
      time: this.#time.subarray(0, length),
    };
  }

  /** Like {@link build}, for rows whose second value is a number of deliveries. */
  buildRedelivered(): Redelivered {
    const { length, stream, consumer } = this.build();
    return { length, stream, count: consumer };
  }

  /** Sorts in place: a copy of the columns would be the largest memory use of a whole backup. */
  #sort(): void {
    const stream = this.#stream;
    const consumer = this.#consumer;
    const time = this.#time;
    const sorted = stream.slice(0, this.#length).sort();
    for (let row = 1; row < sorted.length; row++) {
      if (sorted[row] === sorted[row - 1]) throw new MalformedBytes("duplicate sequence number in consumer state");
    }
    for (let row = 0; row < sorted.length; row++) {
      for (let place = placeOf(stream[row] as number, sorted); place !== row;) {
        swap(stream, row, place);
        swap(consumer, row, place);
        if (time[row] !== time[place]) swap(time, row, place);
        place = placeOf(stream[row] as number, sorted);
      }
    }
    release(sorted);
  }

  #grow(): void {
    const size = Math.max(16, this.#stream.length * 2);
    // Grow one column after the other, so that only one exists twice at a time.
    this.#stream = larger(this.#stream, new Float64Array(size));
    this.#consumer = larger(this.#consumer, new Float64Array(size));
    this.#time = larger(this.#time, new BigInt64Array(size));
  }
}

function larger<Column extends Float64Array | BigInt64Array>(old: Column, column: Column): Column {
  column.set(old as never);
  return column;
}

/** Frees a column at once. The garbage collector would do it late, and in an idle worker never. */
function release({ buffer }: Float64Array | BigInt64Array): void {
  (buffer as ArrayBuffer).transfer(0);
}

/** Frees the memory of rows that nobody reads again. Their number stays. */
export function releaseRows(rows: PendingAcks | Redelivered): void {
  for (const column of "time" in rows ? [rows.stream, rows.consumer, rows.time] : [rows.stream, rows.count]) {
    release(column);
  }
}

function swap(column: Float64Array | BigInt64Array, one: number, other: number): void {
  const value = column[one];
  column[one] = column[other] as never;
  column[other] = value as never;
}

/** Whether the columns have a row for this sequence of the stream. */
export const hasRow = ({ stream }: PendingAcks | Redelivered, sequence: number): boolean =>
  stream[placeOf(sequence, stream)] === sequence;

/** Finds a value in ascending ones. If it is not there, the place is that of a neighbour. */
function placeOf(value: number, sorted: Float64Array): number {
  let low = 0;
  let high = sorted.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as number) < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
