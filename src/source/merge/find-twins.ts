// A message is identified by its original time, subject and payload. Two messages with the same identity are "twins".
// This file finds them, whatever their sequences and order. `place-messages.ts` then assigns sequences.
import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { drain } from "../read-edited.ts";
import { firstFrom, type History, readOnly } from "./history.ts";
import { contentChecksum, IdentityTable, originalTime } from "./identity-table.ts";

/** Consecutive twins of the newer history whose sequences differ by the same amount. */
export interface TwinRun {
  /** The sequence in the older history, minus that in the newer one. */
  readonly offset: number;
  readonly newer: SequenceRanges;
}

export interface Twins {
  /** The messages of the older history that the newer one has. */
  readonly present: SequenceRanges;
  /** The part of `present` whose twin was stored at another time, because one of the two was appended. */
  readonly appended: SequenceRanges;
  /** The longest runs of the other twins. */
  readonly runs: readonly TwinRun[];
  /** The messages of the newer history that could be read. A live stream removes some of those that it has listed. */
  readonly read: SequenceRanges;
  /** The part of `read` that was stored after the last message of the older history. */
  readonly younger: SequenceRanges;
}

export interface TwinOptions {
  readonly signal?: AbortSignal | undefined;
  /** How many messages of the newer history are held in memory. */
  readonly chunkSize?: number | undefined;
}

type Messages = Pick<History, "source" | "sequences" | "description">;

/** The original times of some consecutive messages. */
interface Zone {
  readonly first: number;
  last: number;
  oldest: bigint;
  newest: bigint;
}

const defaultChunkSize = 200_000;
const zoneSize = 4_096;
/** An archive is always read from its start, so it gets few, larger chunks. */
const maxPassesOverArchive = 4;
/** A history that another tool has compacted has one run for each gap. Only the longest ones decide any sequence. */
export const maxRuns = 32;

/**
 * Joins two histories by identity, in memory that does not grow with them. The newer one is read once, in chunks. The
 * first chunk is looked up in all of the older one, which yields the times of its zones. Later chunks read only the zones
 * that overlap them in time. Throws what the sources throw.
 */
export async function findTwins(older: Messages, newer: Messages, options: TwinOptions = {}): Promise<Twins> {
  const { signal } = options;
  const { archive, storedBy } = older.description;
  const forArchive = archive ? Math.ceil(newer.sequences.count / maxPassesOverArchive) : 0;
  const chunkSize = options.chunkSize ?? Math.max(defaultChunkSize, forArchive);
  const end = newer.sequences.count > 0 ? await firstFrom(older, older.sequences.last) : undefined;
  if (!end) return { ...new TwinJoin(older, signal).twins, read: newer.sequences, younger: newer.sequences };

  const join = new TwinJoin(older, signal);
  const read = new SequenceRanges();
  const younger = new SequenceRanges();
  const capacity = Math.min(chunkSize, newer.sequences.count);
  // A source may pass more than one chunk before it yields.
  const tables: IdentityTable[] = [];
  const spare: IdentityTable[] = [];
  const take = (batch: EntryBatch): void => {
    const { sequence, timestamp } = batch.rows;
    for (let row = 0; row < batch.count; row++) {
      read.append(sequence[row] as number);
      if ((timestamp[row] as bigint) > end.time) younger.append(sequence[row] as number);
      const time = originalTime(batch, row);
      if (storedBy !== undefined && time > storedBy && time > end.time) continue;
      if ((tables.at(-1)?.size ?? capacity) === capacity) tables.push(spare.pop() ?? new IdentityTable(capacity));
      tables.at(-1)?.add(batch, row, time);
    }
  };
  for await (const _part of readOnly(newer.source, newer.sequences, take, { signal })) {
    while (tables[0]?.size === capacity) spare.push(await join.lookUp(tables.shift() as IdentityTable));
    await setImmediate();
  }
  for (const table of tables) await join.lookUp(table);
  return { ...join.twins, read, younger };
}

/** Accumulates the twins of the newer history's chunks. */
class TwinJoin {
  readonly #older: Messages;
  readonly #signal: AbortSignal | undefined;
  #zones: readonly Zone[] | undefined;
  #present = new SequenceRanges();
  #appended = new SequenceRanges();
  #runs: TwinRun[] = [];
  #openRun: TwinRun | undefined;

  constructor(older: Messages, signal: AbortSignal | undefined) {
    this.#older = older;
    this.#signal = signal;
  }

  get twins(): Pick<Twins, "present" | "appended" | "runs"> {
    const runs = longest(this.#openRun ? [...this.#runs, this.#openRun] : []);
    return { present: this.#present, appended: this.#appended, runs };
  }

  /** Returns the table, emptied. */
  async lookUp(table: IdentityTable): Promise<IdentityTable> {
    const { source, sequences } = this.#older;
    const overlapping = this.#zones?.filter(({ oldest, newest }) => oldest <= table.newest && newest >= table.oldest);
    const inZones = overlapping && SequenceRanges.from(overlapping.map(({ first, last }) => [first, last]));
    const candidates = inZones ? inZones.intersection(sequences).difference(this.#present) : sequences;
    const zones: Zone[] = [];
    let seen = 0;
    const take = (batch: EntryBatch): void => {
      for (let row = 0; row < batch.count; row++) {
        const time = originalTime(batch, row);
        const sequence = batch.rows.sequence[row] as number;
        table.offer(batch, row, time);
        if (seen++ % zoneSize === 0) zones.push({ first: sequence, last: sequence, oldest: time, newest: time });
        const zone = zones.at(-1) as Zone;
        zone.last = sequence;
        if (time < zone.oldest) zone.oldest = time;
        if (time > zone.newest) zone.newest = time;
      }
    };
    await drain(readOnly(source, candidates, take, { signal: this.#signal }));
    this.#zones ??= zones;
    this.#collect(table);
    table.clear();
    return table;
  }

  #collect(table: IdentityTable): void {
    const present: number[] = [];
    const appended: number[] = [];
    for (const { sequence, twin, isCopy } of table.pairs()) {
      present.push(twin);
      if (isCopy) appended.push(twin);
      else this.#runAt(twin - sequence).newer.append(sequence);
    }
    this.#present = this.#present.union(toRanges(present));
    this.#appended = this.#appended.union(toRanges(appended));
  }

  #runAt(offset: number): TwinRun {
    if (this.#openRun?.offset === offset) return this.#openRun;
    if (this.#openRun) this.#runs.push(this.#openRun);
    if (this.#runs.length > 16 * maxRuns) this.#runs = longest(this.#runs);
    this.#openRun = { offset, newer: new SequenceRanges() };
    return this.#openRun;
  }
}

const longest = (runs: readonly TwinRun[]): TwinRun[] =>
  runs.toSorted((a, b) => b.newer.count - a.newer.count).slice(0, maxRuns);

function toRanges(sequences: readonly number[]): SequenceRanges {
  const ranges = new SequenceRanges();
  for (const sequence of Float64Array.from(sequences).sort()) ranges.append(sequence);
  return ranges;
}

/**
 * Finds twins after a restore by publishing, which keeps the sequences but not the times. Undefined unless every sequence
 * that both histories have holds the same content. Throws what the sources throw.
 */
export async function findRepublishedTwins(
  older: History,
  newer: History,
  signal: AbortSignal | undefined,
): Promise<Twins | undefined> {
  const common = older.sequences.intersection(newer.sequences);
  if (newer.lastSequence < older.lastSequence) return undefined;
  const live = await digestContent(newer, common, signal);
  if (live.read.count === 0 || live.digest !== (await digestContent(older, live.read, signal)).digest) return undefined;
  return {
    present: live.read,
    appended: new SequenceRanges(),
    runs: [{ offset: 0, newer: live.read }],
    read: newer.sequences.difference(common).union(live.read),
    younger: newer.sequences.above(older.lastSequence),
  };
}

async function digestContent(
  { source }: History,
  among: SequenceRanges,
  signal: AbortSignal | undefined,
): Promise<{ readonly read: SequenceRanges; readonly digest: string }> {
  const read = new SequenceRanges();
  const hash = createHash("sha256");
  const take = (batch: EntryBatch): void => {
    for (const sequence of batch.rows.sequence.subarray(0, batch.count)) read.append(sequence);
    hash.update(new Uint32Array(batch.count).map((_, row) => contentChecksum(batch, row)));
  };
  await drain(readOnly(source, among, take, { signal }));
  return { read, digest: hash.digest("base64") };
}
