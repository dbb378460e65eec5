import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { headerFields, headerValues } from "../../formats/header-block.ts";
import { grown } from "../../formats/subjects/columns.ts";
import { firstNumbers } from "../../formats/subjects/first-numbers.ts";
import { SubjectTable } from "../../formats/subjects/subject-table.ts";
import type { BucketConfig } from "./message-source.ts";

export interface BucketKey {
  readonly key: string;
  /** Sequence of the newest value. */
  readonly revision: number;
  readonly time: bigint;
  readonly operation: "PUT" | "DEL" | "PURGE";
  readonly bytes: number;
  /** Number of stored values, including this one. */
  readonly history: number;
}

const operations = ["PUT", "DEL", "PURGE"] as const;
const dot = 0x2e;

/** Collects the keys of a KV bucket from its messages. Columns take a tenth of the memory of one object per key. */
export class KeyList {
  readonly #prefix: Uint8Array;
  /** Accept the subjects of any bucket: a mirror has those of its origin, or transformed ones. */
  readonly #anyBucket: boolean;
  readonly #among: readonly KeyList[] | undefined;
  readonly #keys = new SubjectTable();
  #revision = new Float64Array(1024);
  #time = new BigInt64Array(1024);
  #operation = new Uint8Array(1024);
  #bytes = new Uint32Array(1024);
  #history = new Uint32Array(1024);

  /** With `among`, it collects only keys that one of those lists has. */
  constructor({ name, mirror }: BucketConfig, among?: readonly KeyList[]) {
    this.#among = among;
    this.#anyBucket = mirror !== undefined;
    this.#prefix = new TextEncoder().encode(mirror ? "$KV." : `$KV.${name.slice(3)}.`);
  }

  add({ kernels, rows, count }: EntryBatch): void {
    const { bytes } = kernels;
    const { sequence, timestamp, offset, nameLength, headerLength, payloadLength } = rows;
    for (let row = 0; row < count; row++) {
      const at = offset[row] as number;
      const end = at + (nameLength[row] as number);
      const start = this.#keyStart(bytes, at, end);
      if (start === undefined) continue;
      if (this.#among?.every((list) => list.#keys.find(bytes.subarray(start, end)) < 0)) continue;
      const number = this.#keys.number(bytes, start, end - start);
      if (number === this.#revision.length) this.#grow();
      this.#revision[number] = sequence[row] as number;
      this.#time[number] = timestamp[row] as bigint;
      this.#operation[number] = operationOf(bytes.subarray(end, end + (headerLength[row] as number)));
      this.#bytes[number] = payloadLength[row] as number;
      this.#history[number] = (this.#history[number] as number) + 1;
    }
  }

  /** The first `limit` keys, sorted by name. */
  *keys(limit = Number.POSITIVE_INFINITY): Generator<BucketKey> {
    for (const number of firstNumbers(this.#keys.size, limit, this.#byName)) yield this.#key(number);
  }

  /** The keys with a value that `other` does not have, sorted by name, and whether `other` has any value for each. */
  *valuesNotIn(other: KeyList | undefined): Generator<readonly [key: BucketKey, isInOther: boolean]> {
    const timeInOther = (number: number): bigint | undefined => {
      const there = other ? other.#keys.find(this.#keys.bytes(number)) : -1;
      return other && other.#operation[there] === 0 ? other.#time[there] : undefined;
    };
    const numbers: number[] = [];
    for (let number = 0; number < this.#keys.size; number++)
      if (this.#operation[number] === 0 && timeInOther(number) !== this.#time[number]) numbers.push(number);
    for (const number of numbers.sort(this.#byName)) yield [this.#key(number), timeInOther(number) !== undefined];
  }

  readonly #byName = (a: number, b: number): number => this.#keys.compare(a, b);

  #key(number: number): BucketKey {
    return {
      key: this.#keys.text(number),
      revision: this.#revision[number] as number,
      time: this.#time[number] as bigint,
      operation: operations[this.#operation[number] as number] as BucketKey["operation"],
      bytes: this.#bytes[number] as number,
      history: this.#history[number] as number,
    };
  }

  /** Where the key starts in a subject; undefined if the subject is not part of the bucket. */
  #keyStart(bytes: Uint8Array, at: number, end: number): number | undefined {
    const start = at + this.#prefix.length;
    if (start > end) return undefined;
    for (let index = 0; index < this.#prefix.length; index++) {
      if (bytes[at + index] !== this.#prefix[index]) return undefined;
    }
    if (!this.#anyBucket) return start;
    const border = bytes.subarray(start, end).indexOf(dot);
    return border > 0 ? start + border + 1 : undefined;
  }

  #grow(): void {
    const size = this.#revision.length * 2;
    this.#revision = grown(this.#revision, new Float64Array(size));
    this.#time = grown(this.#time, new BigInt64Array(size));
    this.#operation = grown(this.#operation, new Uint8Array(size));
    this.#bytes = grown(this.#bytes, new Uint32Array(size));
    this.#history = grown(this.#history, new Uint32Array(size));
  }
}

/**
 * An index into `operations`. A marker of the server, after a limit or a purge has removed a value, counts as PURGE.
 */
function operationOf(headers: Uint8Array): number {
  if (headers.length === 0) return 0;
  const fields = headerFields(headers);
  const [said] = headerValues(fields, "KV-Operation");
  if (said === "DEL" || said === "PURGE") return operations.indexOf(said);
  return headerValues(fields, "Nats-Marker-Reason")[0] ? 2 : 0;
}
