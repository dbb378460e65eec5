import { systemClock } from "../../system/clock.ts";
import type { Move, SnapshotName, SnapshotOrder } from "./catalogue.ts";
import { keyOf } from "./latest-entries.ts";
import { isInShard } from "./shard.ts";
import { overlaps, shardKey } from "./shard-cover.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";

/**
 * Finds the place of snapshots with unbelievable times among the `trusted` ones, by how far their streams had got.
 * Without such evidence a snapshot stays where it is, because the clock that doubts it may be the wrong one. All lists
 * are sorted oldest first.
 */
export async function placeByContent(evidence: SnapshotOrder, names: ByTrust): Promise<readonly Move[]> {
  const moves: Move[] = [];
  // Snapshots without common streams say nothing about each other.
  for (const [key, [first]] of Map.groupBy([...names.past, ...names.future], shardKey)) {
    const isOwn = (one: SnapshotName): boolean => shardKey(one) === key;
    const trusted = names.trusted.filter(({ shard }) => overlaps(shard, first?.shard));
    const own = { past: names.past.filter(isOwn), trusted, future: names.future.filter(isOwn) };
    moves.push(...(await placeOfOneShard(evidence, own)));
  }
  return moves;
}

type ByTrust = Readonly<Record<"past" | "trusted" | "future", readonly SnapshotName[]>>;

async function placeOfOneShard(evidence: SnapshotOrder, { past, trusted, future }: ByTrust): Promise<readonly Move[]> {
  const isAfter = async (one: SnapshotName | undefined, other: SnapshotName | undefined): Promise<boolean> => {
    if (one === undefined || other === undefined) return false;
    const later = await evidence.stored(one);
    const earlier = await evidence.stored(other);
    return later !== undefined && earlier !== undefined && continues(later, earlier);
  };
  const places: { readonly name: SnapshotName; readonly index: number }[] = [];
  for (const name of past.toReversed()) {
    if (!(await isAfter(name, trusted[0]))) break;
    places.unshift({ name, index: await firstOf(trusted, (one) => isAfter(one, name)) });
  }
  for (const name of future) {
    if (!(await isAfter(trusted.at(-1), name))) break;
    places.push({ name, index: await firstOf(trusted, (one) => isAfter(one, name)) });
  }
  const moves: Move[] = [];
  for (const [index, group] of Map.groupBy(places, (place) => place.index)) {
    const next = trusted[index];
    const began = next && (await evidence.stored(next))?.started;
    const before = Math.min(Number(next?.time ?? systemClock.now()), Date.parse(began ?? "") || systemClock.now());
    const names = group.map(({ name }) => name);
    moves.push(...(await placeBetween(evidence, names, { after: trusted[index - 1]?.time.getTime() ?? 0, before })));
  }
  return moves;
}

/**
 * Gives snapshots times between two others, and keeps their order. Each gets the time of its newest message if that
 * fits: no message came between that one and the backup, so a restore to a time finds the right messages.
 */
export async function placeBetween(
  evidence: SnapshotOrder,
  names: readonly SnapshotName[],
  { after, before }: { readonly after: number; readonly before: number },
): Promise<readonly Move[]> {
  const moves: Move[] = [];
  let last = after;
  for (const [index, name] of names.entries()) {
    last = Math.max(last + 1, Math.min((await evidence.serverTime(name)) + 1, before - (names.length - index)));
    moves.push({ name, time: new Date(last) });
  }
  return moves;
}

/** Whether some stream has got further in `later` than in `earlier`, and none says the opposite. Pure. */
function continues(later: Snapshot, earlier: Snapshot): boolean {
  // Runs that overlap have no order.
  if (later.started <= earlier.finished && earlier.started <= later.finished) return false;
  const isOfEarlier = (time: string): boolean => earlier.started <= time && time <= earlier.finished;
  const timesOf = ({ takenAt, beforeLosses = [] }: StreamEntry): readonly string[] => [takenAt, ...beforeLosses];
  if (later.streams.some((entry) => timesOf(entry).some(isOfEarlier))) return true;
  const before = new Map(earlier.streams.map((entry) => [keyOf(entry), entry]));
  const steps = later.streams.map((entry) => {
    const was = before.get(keyOf(entry));
    before.delete(keyOf(entry));
    if (was === undefined) return entry.vanishedAt === null && isInShard(entry, earlier.shard) ? 1 : 0;
    // Sequences may begin again after a loss.
    if (entry.beforeLosses?.[0] !== was.beforeLosses?.[0]) return 0;
    return entry.lastSequence - was.lastSequence || was.messages - entry.messages;
  });
  const lacksStreams = [...before.values()].some((one) => one.vanishedAt === null && isInShard(one, later.shard));
  return !lacksStreams && steps.some((step) => step > 0) && steps.every((step) => step >= 0);
}

/** A binary search for the first snapshot that passes. Returns the length of the list if none does. */
async function firstOf(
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
