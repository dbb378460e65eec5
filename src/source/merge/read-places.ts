// `align` probes a few messages, and assumes that those between them match. That fails when a rollback revives messages,
// or an earlier merge inserts some, at sequences that the other history uses too. The lost messages would then pass for
// present. These functions find such a collision, and place the messages by reading all of them.
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { drain } from "../read-edited.ts";
import { firstFrom, type History, readOnly } from "./history.ts";
import { Shifts } from "./shifts.ts";

/** Where the messages of two histories are in the merged stream, up to the end of the older one. */
export interface Places {
  readonly older: Shifts;
  readonly newer: Shifts;
  /** The last message of the newer one that belongs to the older one; 0 if there is none. */
  readonly last: number;
}

interface Pair {
  readonly older: History;
  readonly newer: History;
  readonly signal?: AbortSignal | undefined;
}

/** A message takes up to 24 bytes of memory. */
const maxMessagesInMemory = 5_000_000;
/** More changes of the shift mean that both were written at the same time, and no order is right. */
const maxShiftChanges = 16;

/**
 * Whether two different messages would get the same place. Within one backup, a message vouches for those before it, so
 * this probes only the start, and the end of each backup that the older history was merged from.
 */
export async function probesCollision(pair: Pair, places: Places): Promise<boolean> {
  const { older, newer } = pair;
  const common = places.older
    .placeAll(older.sequences)
    .intersection(places.newer.placeAll(newer.sequences.upTo(places.last)));
  if (common.count === 0) return false;
  const ends = (older.earlierEnds ?? []).map((end) => common.upTo(places.older.place(end)).last);
  for (const place of new Set([common.first, ...ends.filter((end) => end > 0)]))
    if (await differsFrom(pair, places, common.above(place - 1))) return true;
  return false;
}

/** Compares the first of these places that the newer history still has. A live stream removes messages meanwhile. */
async function differsFrom({ older, newer }: Pair, places: Places, among: SequenceRanges): Promise<boolean> {
  const live = await firstFrom({ ...newer, sequences: places.newer.placedIn(among, newer.sequences) }, 1);
  if (!live) return false;
  const place = places.newer.place(live.sequence);
  const sequences = places.older.placedIn(SequenceRanges.from([[place, place]]), older.sequences);
  const saved = await firstFrom({ ...older, sequences }, 1);
  return saved !== undefined && saved.time !== live.time;
}

/**
 * Whether a message of the older history would be lost or stored twice: its place has another message, or the newer
 * history has it elsewhere. Reads both in full, and is false if they are too large for that.
 */
export async function readsMisplaced({ older, newer, signal }: Pair, places: Places): Promise<boolean> {
  if (older.sequences.count + newer.sequences.count > maxMessagesInMemory) return false;
  const saved = await readTimes(older, older.sequences, signal);
  const live = await readTimes(newer, newer.sequences, signal);
  const sortedTimes = live.times.toSorted();
  const sharedPlace = (at: number): number => {
    const sequence = live.sequences[at] ?? Number.POSITIVE_INFINITY;
    return sequence <= places.last ? places.newer.place(sequence) : Number.POSITIVE_INFINITY;
  };
  let at = 0;
  return saved.times.some((time, index) => {
    const place = places.older.place(saved.sequences[index] as number);
    while (sharedPlace(at) < place) at++;
    if (sharedPlace(at) === place) return live.times[at] !== time;
    const hasUniqueTime = saved.times[index - 1] !== time && saved.times[index + 1] !== time;
    return hasUniqueTime && includesSorted(sortedTimes, time);
  });
}

function includesSorted(sorted: BigInt64Array, value: bigint): boolean {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as bigint) < value) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === value;
}

/**
 * Puts the messages of both histories in the order of their times, and moves each side only as far as the other one
 * needs. `last`: the last message of the newer one that is no younger than the older one's end.
 *
 * Undefined if the times give no clear order, or the histories change or are too large. Throws what the sources throw.
 */
export async function placeByTime({ older, newer, signal }: Pair, last: number): Promise<Places | undefined> {
  const overlap = newer.sequences.upTo(last);
  if (older.sequences.count + overlap.count > maxMessagesInMemory) return undefined;
  const sides = [await readTimes(older, older.sequences, signal), await readTimes(newer, overlap, signal)].map(
    (read) => ({ ...read, at: 0, shifts: new Shifts() }),
  );
  const [saved, live] = sides as [(typeof sides)[number], (typeof sides)[number]];
  // A message that a worker has taken meanwhile would get no place of its own, and hide the lost one that is there.
  if (live.times.length < overlap.count) return undefined;
  let place = 0;
  let previousTime = -1n;
  let changes = 0;
  for (;;) {
    const open = sides.filter(({ at, times }) => at < times.length);
    const [time] = BigInt64Array.from(open, ({ at, times }) => times[at] as bigint).sort();
    if (time === undefined) return { older: saved.shifts, newer: live.shifts, last };
    if (time < previousTime) return undefined;
    const holders = open.filter(({ at, times }) => times[at] === time);
    const placeIn = ({ at, sequences, shifts }: (typeof sides)[number]): number =>
      (sequences[at] as number) + shifts.last;
    place = Math.max(place + 1, ...holders.map(placeIn));
    for (const side of holders) {
      const shift = place - placeIn(side);
      // Messages with the same time cannot be told apart, so they must not decide a shift.
      const isAmbiguous = time === previousTime || side.times[side.at + 1] === time;
      if (shift > 0 && (isAmbiguous || ++changes > maxShiftChanges)) return undefined;
      side.shifts = side.shifts.with(side.at === 0 ? 0 : (side.sequences[side.at] as number), shift);
      side.at++;
    }
    previousTime = time;
  }
}

async function readTimes({ source }: History, among: SequenceRanges, signal: AbortSignal | undefined) {
  const sequences = new Float64Array(among.count);
  const times = new BigInt64Array(among.count);
  let count = 0;
  const take = (batch: EntryBatch): void => {
    sequences.set(batch.rows.sequence.subarray(0, batch.count), count);
    times.set(batch.rows.timestamp.subarray(0, batch.count), count);
    count += batch.count;
  };
  await drain(readOnly(source, among, take, { signal }));
  return { sequences: sequences.subarray(0, count), times: times.subarray(0, count) };
}
