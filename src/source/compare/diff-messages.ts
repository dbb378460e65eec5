// Compares multisets of messages by counting their identities in hash partitions. It knows nothing of sequences or order,
// which is what makes it independent of a merge.
import { setImmediate } from "node:timers/promises";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { BackupSource } from "../backup-source.ts";
import { parseOriginalTime } from "../original-headers.ts";
import { IdentityLog, recordWords } from "./identity-log.ts";

/** The messages of a stream or a backup. */
export interface Messages {
  readonly source: Pick<BackupSource, "read">;
  /** What the source is expected to have. Anything else that it passes from the first to the last of these counts too. */
  readonly sequences: SequenceRanges;
}

export interface DiffOptions {
  /** A restore has published the messages again, so only their content identifies them. */
  readonly ignoresTimes?: boolean | undefined;
  /** The result may have up to so many messages less often than an input, but at least once. Default: 0. */
  readonly secondCopies?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Gets the fraction of all messages that was read. */
  readonly onProgress?: ((fraction: number) => void) | undefined;
  /** How many identities are held in memory. */
  readonly maxInMemory?: number | undefined;
}

/** What reading has found. */
export interface Reading {
  readonly read: SequenceRanges;
  /** The bounds of the original times, in seconds since 1970, as exact as a double allows. */
  readonly oldest: number;
  readonly newest: number;
}

export interface MessageDiff {
  readonly result: Reading;
  /** `absent`: the messages that the result lacks. Each is listed once, with the first input that has it. */
  readonly inputs: readonly (Reading & { readonly absent: SequenceRanges })[];
  /** How many messages the result has more often than any input. */
  readonly doubled: number;
}

/** Reads the result first, and then each input. Throws FILE_SYSTEM, and what the sources throw. */
export async function diffMessages(
  result: Messages,
  inputs: readonly Messages[],
  options: DiffOptions = {},
): Promise<MessageDiff> {
  const { maxInMemory = 1_000_000, onProgress } = options;
  const all = [result, ...inputs];
  const total = all.reduce((sum, { sequences }) => sum + sequences.count, 0);
  const partitions = Math.ceil((4 * total) / maxInMemory) || 1;
  await using log = new IdentityLog({ partitions, spills: total > maxInMemory });
  let done = 0;
  const onBatch = (count: number): void => {
    done += count;
    onProgress?.(Math.min(1, done / total));
  };
  const readings = await Array.fromAsync(all.entries(), ([input, messages]) =>
    logIdentities(messages, { ...options, log, input, partitions, onBatch }),
  );

  const absent = readings.slice(1).map(({ read }) => new Uint8Array(Math.ceil(read.count / 8)));
  const sizeOf = (partition: number): number => all.reduce((sum, _, input) => sum + log.count(input, partition), 0);
  const tally = new Tally(Array.from({ length: partitions }, (_, at) => sizeOf(at)).reduce((a, b) => Math.max(a, b)));
  tally.secondCopies = options.secondCopies ?? 0;
  let doubled = 0;
  for (let partition = 0; partition < partitions; partition++) {
    options.signal?.throwIfAborted();
    for await (const records of log.read(0, partition)) tally.addResult(records);
    for (const [index, bits] of absent.entries()) {
      for await (const records of log.read(index + 1, partition)) tally.addInput(records, bits);
      tally.endInput(options.ignoresTimes === true);
    }
    doubled += tally.endPartition();
    await setImmediate();
  }
  const [ofResult, ...ofInputs] = readings as [Reading, ...Reading[]];
  const withAbsent = (reading: Reading, index: number) => ({
    ...reading,
    absent: atPositions(reading.read, absent[index] as Uint8Array),
  });
  return { result: ofResult, inputs: ofInputs.map(withAbsent), doubled };
}

interface Logging extends DiffOptions {
  readonly log: IdentityLog;
  readonly input: number;
  readonly partitions: number;
  readonly onBatch: (count: number) => void;
}

async function logIdentities({ source, sequences }: Messages, logging: Logging): Promise<Reading> {
  const { log, input, partitions, ignoresTimes, signal, onBatch } = logging;
  const { first: firstSequence, last: lastSequence } = sequences;
  const read = new SequenceRanges();
  let oldest = Number.POSITIVE_INFINITY;
  let newest = Number.NEGATIVE_INFINITY;
  let position = 0;
  const take = ({ kernels, rows, count }: EntryBatch): void => {
    const { sequence, offset, nameLength, headerLength, payloadLength } = rows;
    const times = rows.timestamp.slice(0, count);
    const words = new Int32Array(times.buffer);
    for (let row = 0; row < count; row++) {
      if ((sequence[row] as number) < firstSequence || (sequence[row] as number) > lastSequence) continue;
      read.append(sequence[row] as number);
      const headersAt = (offset[row] as number) + (nameLength[row] as number);
      const payloadAt = headersAt + (headerLength[row] as number);
      const original = payloadAt > headersAt && parseOriginalTime(kernels.bytes.subarray(headersAt, payloadAt));
      if (original) times[row] = original;
      const low = words[2 * row] as number;
      const high = words[2 * row + 1] as number;
      const seconds = (high * 2 ** 32 + (low >>> 0)) / 1e9;
      oldest = Math.min(oldest, seconds);
      newest = Math.max(newest, seconds);
      const ofPayload = kernels.crc32c(payloadAt, payloadLength[row] as number, payloadLength[row]);
      const checksum = kernels.crc32c(offset[row] as number, nameLength[row] as number, ofPayload) | 0;
      const mask = ignoresTimes ? 0 : -1;
      const partition = (scramble(checksum ^ (low & mask)) >>> 8) % partitions;
      log.add(input, partition, low & mask, high & mask, checksum, position++);
    }
    onBatch(count);
  };
  if (sequences.count === 0) return { read, oldest, newest };
  for await (const _part of source.read(take, { select: { firstSequence, lastSequence }, signal })) {
    await log.spill();
    await setImmediate();
  }
  return { read, oldest, newest };
}

/** The finaliser of a multiplicative hash. */
const scramble = (value: number): number => Math.imul(value ^ (value >>> 16), 0x7feb352d);

const Field = { low: 0, high: 1, checksum: 2, inResult: 3, inInput: 4, inEarlier: 5, count: 6 } as const;

/** Counts how often the result and the inputs have each identity of one partition. */
class Tally {
  /** How many more surplus copies of a message that the result has are not counted as absent. */
  secondCopies = 0;
  /** Open addressing. A slot has the index of an entry plus 1, or 0. */
  readonly #slots: Int32Array;
  readonly #entries: Int32Array;
  #end = 0;

  constructor(capacity: number) {
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(2 * capacity + 2)));
    this.#entries = new Int32Array(capacity * Field.count);
  }

  addResult(records: Int32Array): void {
    for (let at = 0; at < records.length; at += recordWords) this.#increase(this.#find(records, at) + Field.inResult);
  }

  /** Sets the bit of each message that neither the result nor an earlier input accounts for. */
  addInput(records: Int32Array, absent: Uint8Array): void {
    const entries = this.#entries;
    for (let at = 0; at < records.length; at += recordWords) {
      const entry = this.#find(records, at);
      const count = this.#increase(entry + Field.inInput);
      if (count <= (entries[entry + Field.inResult] as number)) continue;
      if (count <= (entries[entry + Field.inEarlier] as number)) continue;
      if ((entries[entry + Field.inResult] as number) > 0 && this.secondCopies-- > 0) continue;
      const position = (records[at + 3] as number) >>> 0;
      absent[position >>> 3] = (absent[position >>> 3] as number) | (1 << (position & 7));
    }
  }

  /** Without times, equal messages of two inputs may be different ones, so the result may have them all. */
  endInput(addsUp: boolean): void {
    const entries = this.#entries;
    for (let entry = 0; entry < this.#end; entry += Field.count) {
      const count = entries[entry + Field.inInput] as number;
      const earlier = entries[entry + Field.inEarlier] as number;
      const added = addsUp ? Math.min(earlier + count, entries[entry + Field.inResult] as number) : 0;
      entries[entry + Field.inEarlier] = Math.max(earlier, count, added);
      entries[entry + Field.inInput] = 0;
    }
  }

  /** Returns the number of doubles, and empties the table. A message that no input has may come from a mirror. */
  endPartition(): number {
    const entries = this.#entries;
    let doubled = 0;
    for (let entry = 0; entry < this.#end; entry += Field.count) {
      const allowed = Math.max(1, entries[entry + Field.inEarlier] as number);
      doubled += Math.max(0, (entries[entry + Field.inResult] as number) - allowed);
    }
    entries.fill(0, 0, this.#end);
    this.#slots.fill(0);
    this.#end = 0;
    return doubled;
  }

  #increase(index: number): number {
    const count = (this.#entries[index] as number) + 1;
    this.#entries[index] = count;
    return count;
  }

  /** Returns the entry of a record, which is created if necessary. */
  #find(records: Int32Array, at: number): number {
    const entries = this.#entries;
    const slots = this.#slots;
    const low = records[at] as number;
    const high = records[at + 1] as number;
    const checksum = records[at + 2] as number;
    const hash = scramble(scramble(low) + checksum);
    let slot = (hash ^ (hash >>> 15)) & (slots.length - 1);
    for (; slots[slot] !== 0; slot = (slot + 1) & (slots.length - 1)) {
      const entry = (slots[slot] as number) - 1;
      const isSameTime = entries[entry + Field.low] === low && entries[entry + Field.high] === high;
      if (isSameTime && entries[entry + Field.checksum] === checksum) return entry;
    }
    const entry = this.#end;
    this.#end += Field.count;
    slots[slot] = entry + 1;
    entries[entry + Field.low] = low;
    entries[entry + Field.high] = high;
    entries[entry + Field.checksum] = checksum;
    return entry;
  }
}

/** The sequences whose positions in the set have their bit set. */
function atPositions(sequences: SequenceRanges, bits: Uint8Array): SequenceRanges {
  const chosen = new SequenceRanges();
  if (!bits.some(Boolean)) return chosen;
  let position = 0;
  for (const [first, last] of sequences) {
    for (let sequence = first; sequence <= last; sequence++, position++)
      if ((bits[position >>> 3] as number) & (1 << (position & 7))) chosen.append(sequence);
  }
  return chosen;
}
