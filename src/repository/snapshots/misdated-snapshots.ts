// Repairs the order of snapshots that a wrong clock has dated before the creation of the repository (`past`) or after the
// present (`future`). Stream sequences serve as a logical clock. See RP-59 in docs/design/repository.md.
import { systemClock } from "../../system/clock.ts";
import type { Move, SnapshotName, SnapshotOrder } from "./catalogue.ts";
import { keyOf } from "./latest-entries.ts";
import { isInShard } from "./shard.ts";
import { overlaps, shardKey } from "./shard-cover.ts";
import { type Snapshot, type StreamEntry, wasPresent } from "./snapshot.ts";

/**
 * Assigns new times to misdated snapshots, by comparing the progress of their streams with the `trusted` snapshots.
 * Without such evidence a snapshot stays where it is, because the clock that doubts it may be the wrong one. All lists
 * are sorted oldest first.
 */
export async function placeByContent(timeline: SnapshotOrder, names: ByTrust): Promise<readonly Move[]> {
  const moves: Move[] = [];
  // Snapshots without common streams say nothing about each other.
  for (const [key, [first]] of Map.groupBy([...names.past, ...names.future], shardKey)) {
    const isOfShard = (snapshot: SnapshotName): boolean => shardKey(snapshot) === key;
    const trusted = names.trusted.filter(({ shard }) => overlaps(shard, first?.shard));
    const ofShard = { past: names.past.filter(isOfShard), trusted, future: names.future.filter(isOfShard) };
    moves.push(...(await placeOfOneShard(timeline, ofShard)));
  }
  return moves;
}

type ByTrust = Readonly<Record<"past" | "trusted" | "future", readonly SnapshotName[]>>;

async function placeOfOneShard(timeline: SnapshotOrder, { past, trusted, future }: ByTrust): Promise<readonly Move[]> {
  const isAfter = async (snapshot: SnapshotName | undefined, other: SnapshotName | undefined): Promise<boolean> => {
    if (snapshot === undefined || other === undefined) return false;
    const later = await timeline.stored(snapshot);
    const earlier = await timeline.stored(other);
    return later !== undefined && earlier !== undefined && continues(later, earlier);
  };
  // `index`: the first trusted snapshot that comes after the misdated one.
  const insertions: { readonly name: SnapshotName; readonly index: number }[] = [];
  // Both loops work outwards from the trusted snapshots, and stop at the first one whose content does not refute its date.
  for (const name of past.toReversed()) {
    if (!(await isAfter(name, trusted[0]))) break;
    insertions.unshift({ name, index: await findFirstIndex(trusted, (snapshot) => isAfter(snapshot, name)) });
  }
  for (const name of future) {
    if (!(await isAfter(trusted.at(-1), name))) break;
    insertions.push({ name, index: await findFirstIndex(trusted, (snapshot) => isAfter(snapshot, name)) });
  }
  const moves: Move[] = [];
  for (const [index, group] of Map.groupBy(insertions, (insertion) => insertion.index)) {
    const next = trusted[index];
    const nextStarted = next && (await timeline.stored(next))?.started;
    const before = Math.min(
      Number(next?.time ?? systemClock.now()),
      Date.parse(nextStarted ?? "") || systemClock.now(),
    );
    const names = group.map(({ name }) => name);
    moves.push(...(await placeBetween(timeline, names, { after: trusted[index - 1]?.time.getTime() ?? 0, before })));
  }
  return moves;
}

/**
 * Gives snapshots times between two others, and keeps their order. Each gets the time of its newest message if that
 * fits: no message came between that one and the backup, so a restore to a time finds the right messages.
 */
export async function placeBetween(
  timeline: SnapshotOrder,
  names: readonly SnapshotName[],
  { after, before }: { readonly after: number; readonly before: number },
): Promise<readonly Move[]> {
  const moves: Move[] = [];
  let last = after;
  for (const [index, name] of names.entries()) {
    const preferred = (await timeline.serverTime(name)) + 1;
    // Leave a millisecond for each remaining snapshot.
    const latestAllowed = before - (names.length - index);
    last = Math.max(last + 1, Math.min(preferred, latestAllowed));
    moves.push({ name, time: new Date(last) });
  }
  return moves;
}

/** Whether some stream has got further in `later` than in `earlier`, and none says the opposite. Pure. */
function continues(later: Snapshot, earlier: Snapshot): boolean {
  // Runs that overlap have no order.
  if (later.started <= earlier.finished && earlier.started <= later.finished) return false;
  const isDuringEarlierRun = (time: string): boolean => earlier.started <= time && time <= earlier.finished;
  const timesOf = ({ takenAt, beforeLosses = [] }: StreamEntry): readonly string[] => [takenAt, ...beforeLosses];
  const refersToEarlierRun = later.streams.some((entry) => timesOf(entry).some(isDuringEarlierRun));
  if (refersToEarlierRun) return true;

  const unmatched = new Map(earlier.streams.map((entry) => [keyOf(entry), entry]));
  // For each stream: positive if it is new or has advanced, negative if it is behind, and 0 without evidence.
  const steps = later.streams.map((entry) => {
    const previous = unmatched.get(keyOf(entry));
    unmatched.delete(keyOf(entry));
    if (previous === undefined) return wasPresent(entry) && isInShard(entry, earlier.shard) ? 1 : 0;
    // Sequences may begin again after a loss.
    if (entry.beforeLosses?.[0] !== previous.beforeLosses?.[0]) return 0;
    // At the same last sequence, the message count can only fall.
    return entry.lastSequence - previous.lastSequence || previous.messages - entry.messages;
  });
  const lacksStreams = [...unmatched.values()].some((entry) => wasPresent(entry) && isInShard(entry, later.shard));
  return !lacksStreams && steps.some((step) => step > 0) && steps.every((step) => step >= 0);
}

/** A binary search for the first snapshot that passes. Returns the length of the list if none does. */
async function findFirstIndex(
  names: readonly SnapshotName[],
  passes: (name: SnapshotName) => Promise<boolean>,
): Promise<number> {
  let low = 0;
  let high = names.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (await passes(names[middle] as SnapshotName)) high = middle;
    else low = middle + 1;
  }
  return low;
}
