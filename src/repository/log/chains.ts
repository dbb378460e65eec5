import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { withCarriedState } from "../snapshots/carried-state.ts";
import type { Segment, StoredConsumer, StreamRecord } from "../snapshots/stream-record.ts";
import { type Change, isSeen, marginMs, type SeenChange } from "./change.ts";

/** A backup. `takenAt` is that of its entry, which is later than the record's if the stream was found unchanged. */
export interface Base {
  readonly record: StreamRecord;
  readonly takenAt: string;
}

/** What a chain adds to a backup. */
export interface Continuation {
  /** Without a hole. The first ones may be from before the backup. */
  readonly changes: readonly Change[];
  /** The states that are newer than the backup. */
  readonly states: readonly SeenChange[];
  /** The last state that the chain has behind a hole, if it has one. */
  readonly cutOff?: SeenChange | undefined;
}

/** `chain`: changes of one chain in order, maybe with holes. Pure. */
export function continuation(base: Base, chain: readonly Change[]): Continuation {
  const start = chain.findLastIndex((change) => startsBefore(base, change));
  const own = start < 0 ? [] : chain.slice(start);
  const hole = own.findIndex(({ number }, index) => number !== (own[0] as Change).number + index);
  const changes = hole < 0 ? own : own.slice(0, hole);
  const isNewer = newerThan(base, changes[0], chain);
  const newer = (some: readonly Change[]): SeenChange[] => some.filter(isSeen).filter(isNewer);
  const states = newer(changes);
  const last = newer(chain).at(-1);
  return { changes, states, cutOff: last === states.at(-1) ? undefined : last };
}

/** Whether the chain was running when the backup was made, and the backup knows all that came before this change. */
const startsBefore = ({ record, takenAt }: Base, { number, previous, after }: Change): boolean =>
  after <= record.through && Date.parse(previous) + (number === 0 ? 0 : marginMs) <= Date.parse(takenAt);

/** A bucket tells its time in whole seconds. */
const storeTickMs = 1_000;

/** Tells the states of a chain that continue a backup. `start`: the first change that the backup needs. */
function newerThan(
  { record, takenAt }: Base,
  start: Change | undefined,
  chain: readonly Change[],
): (state: SeenChange) => boolean {
  const [loss] = record.before;
  const ending = chain.at(-1)?.end;
  // What ends a chain after the backup must not change which of its states continue that backup.
  const outlives = !ending || Date.parse(ending.confirmedAt ?? "") > Date.parse(takenAt) + storeTickMs;
  const serverMs = Date.parse(record.serverTime ?? "");
  const isAcrossLoss = loss !== undefined && ((start ?? chain[0])?.previous ?? "") <= loss.takenAt;
  const then = parseRfc3339(record.state.last_ts) ?? 0n;
  return ({ chain: id, number, created, seen, end }) => {
    // Clocks cannot order two looks that are close together, but the stream's own sequences and times can.
    const now = parseRfc3339(seen.state.last_ts) ?? 0n;
    if (created !== record.created || seen.through < record.through || (now > 0n && now < then)) return false;
    // The backup has found a loss, and this state is from before it.
    if (loss && loss.takenAt >= seen.at) return false;
    if (loss?.followed?.chain === id && (number <= loss.followed.number || !loss.isContinued || end)) return false;
    const lateMs = Date.parse(seen.at) - Date.parse(takenAt);
    // A backup may see a loss where the follower sees none. The leader has then confirmed the chain after the backup.
    if (isAcrossLoss) return record.serverTime ? lateMs > 0 && seen.to > serverMs && !end : lateMs > marginMs;
    const hasLess = seen.to > serverMs && seen.state.messages < record.state.messages;
    // After a rollback, the higher sequence is the older one.
    return lateMs > 0 || (outlives && lateMs > -marginMs && (seen.through > record.through || hasLess));
  };
}

/** No followed state has the time of its base, because times tell backups apart. */
export const timeOfState = (takenAt: string, { seen }: SeenChange): string =>
  seen.at > takenAt ? seen.at : new Date(Date.parse(takenAt) + 1).toISOString();

/**
 * The record of the state in the last of `changes`. `held`: the stream's segments in each snapshot that the changes
 * name. Pure.
 */
export function followedRecord(
  { record, takenAt }: Base,
  changes: readonly Change[],
  held: ReadonlyMap<string, readonly Segment[]>,
): StreamRecord {
  const states = changes.filter(isSeen);
  const last = states.at(-1) as SeenChange;
  const { through, state, exactThrough, uncoveredFrom } = last.seen;
  const read = SequenceRanges.from(changes.flatMap(({ came }) => [...came]));
  const came = read.above(record.through).upTo(through);
  const gone = unionOf(states.map(({ seen }) => seen.gone));
  const since = Math.max(record.through, states.at(-2)?.seen.through ?? 0);
  const latest = SequenceRanges.from(exactThrough !== undefined && through > since ? [[since + 1, through]] : []);
  const own = record.segments.flatMap((segment) => partOf(segment, 0, record.through));
  const marks = changes.flatMap((change) => change.marks).filter(({ sequence }) => sequence <= through);
  const stored = record.live.union(came);
  const consumers = consumersAfter(record.consumers, states);
  const coveredStates = uncoveredFrom === undefined ? undefined : states.filter(({ number }) => number < uncoveredFrom);
  const covered = coveredStates && {
    consumers: withUnused(consumersAfter(record.consumers, coveredStates), consumers),
    live: stored.difference(unionOf(coveredStates.map(({ seen }) => seen.gone))),
    unread: unionOf(states.slice(coveredStates.length).map(({ seen }) => seen.gone)).difference(stored),
  };
  return {
    ...record,
    takenAt: timeOfState(takenAt, last),
    serverTime: new Date(last.end ? last.seen.from : last.seen.to).toISOString(),
    state,
    through,
    config: states.findLast(({ seen }) => seen.config)?.seen.config ?? record.config,
    consumers,
    segments: [...own, ...segmentsOf(changes, held).flatMap((one) => partOf(one, record.through + 1, through))],
    live: stored.difference(gone),
    exactThrough:
      exactThrough === undefined ? undefined : Math.max(exactThrough, record.exactThrough ?? record.through),
    marks: [...new Map([...record.marks, ...marks].map((one) => [one.sequence, one])).values()]
      .sort((a, b) => a.sequence - b.sequence)
      .slice(-keptMarks),
    followed: { since: record.takenAt, came, missed: latest.difference(came), ...(covered && { covered }) },
  };
}

const keptMarks = 16;

/** A consumer without a delivery has acknowledged nothing, so it need not wait for other streams. */
function withUnused(covered: readonly StoredConsumer[], latest: readonly StoredConsumer[]): readonly StoredConsumer[] {
  const unused = latest.filter(({ delivered }) => delivered.consumer_seq === 0);
  return [...new Map([...covered, ...unused].map((consumer) => [consumer.name, consumer])).values()];
}

/** Halves the list, so that no set is walked once for each of the others. */
function unionOf(sets: readonly SequenceRanges[]): SequenceRanges {
  if (sets.length <= 1) return sets[0] ?? new SequenceRanges();
  return unionOf(sets.slice(0, sets.length >> 1)).union(unionOf(sets.slice(sets.length >> 1)));
}

function segmentsOf(changes: readonly Change[], held: ReadonlyMap<string, readonly Segment[]>): readonly Segment[] {
  const segments: Segment[] = [];
  const withMessages = changes.filter(({ came }) => came.count > 0);
  let first: number | undefined;
  for (const [index, { heldBy, came, segments: own }] of withMessages.entries()) {
    segments.push(...own);
    if (heldBy === undefined) continue;
    first ??= came.first;
    if (withMessages[index + 1]?.heldBy === heldBy) continue;
    for (const segment of held.get(heldBy) ?? []) segments.push(...partOf(segment, first, came.last));
    first = undefined;
  }
  return segments;
}

/** What a segment has of a range. */
export function partOf(segment: Segment, first: number, last: number): readonly Segment[] {
  if (segment.last < first || segment.first > last || first > last) return [];
  if (segment.first >= first && segment.last <= last) return [segment];
  const { slices: _slices, rollups: _rollups, largest: _largest, chunks: _chunks, ...rest } = segment;
  return [{ ...rest, first: Math.max(first, segment.first), last: Math.min(last, segment.last), isPart: true }];
}

/** The backup may have seen a consumer later than the follower did. */
function consumersAfter(stored: readonly StoredConsumer[], states: readonly SeenChange[]): readonly StoredConsumer[] {
  const consumers = new Map(stored.map((one) => [one.name, one]));
  for (const { seen } of states) {
    for (const name of seen.consumersGone ?? []) consumers.delete(name);
    for (const one of seen.consumers ?? []) {
      const known = consumers.get(one.name);
      const isBehind =
        known?.created === one.created &&
        known === stored.find(({ name }) => name === one.name) &&
        known.delivered.consumer_seq > one.delivered.consumer_seq;
      if (!isBehind) consumers.set(one.name, withCarriedState(one, known));
    }
  }
  return [...consumers.values()];
}
