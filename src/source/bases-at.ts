// In a `StreamState`, `entry` is the base, `next` the backup after it, and `until` the requested time. `seenUntil` is set
// if no backup is old enough to be the base: `entry` is then a later one.
//
// Runs reuse the record of an unchanged stream, so an entry's `takenAt` can be later than its record's.
import { parseRfc3339 } from "../formats/rfc3339.ts";
import type { Repository } from "../repository/repository.ts";
import { isOutOfReach, isUnreadable, keyOf } from "../repository/snapshots/latest-entries.ts";
import { SegmentReader } from "../repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";
import { inParallel } from "../system/in-parallel.ts";
import { timeText } from "../text/text.ts";
import { spanText } from "../time/duration.ts";
import type { StreamState } from "./stream-state.ts";

type States = ReadonlyMap<string, StreamState>;
type BackupsAt = (at: Date) => Promise<States>;

export interface Bases {
  /** By the store's clock alone. It may lack streams. */
  readonly proposed: States;
  /** Corrected for clock skew. */
  readonly states: States;
  /** By how much the store's clock was ahead of a server's at these backups, or 0. */
  readonly storeAheadMs: number;
}

const concurrency = 16;
/** Smaller clock skew is ignored, because rounding and slow links can explain it. */
export const noticedMs = 5_000;
let scanner: SegmentReader | undefined;

/**
 * Finds each stream's base, the last backup before a point in time, and the backup after it, despite clock skew.
 *
 * The point in time is on the NATS server's clock, like the timestamps of messages. Snapshots are on the store's clock.
 * So `backupsAt` only proposes candidates, and the server times recorded in them decide. Throws the repository's read
 * errors.
 */
export async function basesAt(repository: Repository, at: Date, backupsAt: BackupsAt): Promise<Bases> {
  const cache = new Map<number, Promise<States>>();
  const allAround = (ms: number): Promise<States> => {
    const states = cache.get(ms) ?? backupsAt(new Date(ms));
    cache.set(ms, states);
    return states;
  };
  const search = createSearch(repository, at, allAround);
  const byStore = await backupsAt(at);
  const states = new Map(byStore);
  let storeAheadMs = 0;
  await inParallel([...byStore], concurrency, async ([key, proposed]) => {
    // Without `until`, the time names this exact backup.
    if (!proposed.until) return;
    const corrected = await correctForSkew(search, proposed);
    if (!corrected) return;
    storeAheadMs = Math.max(storeAheadMs, corrected.aheadMs);
    states.set(key, corrected.state);
  });
  if (storeAheadMs > noticedMs) {
    // The first proposal was too early, and misses the streams that were created since. The second errs on the late
    // side, because the search cannot go forward from a deleted stream.
    const laterMs = at.getTime() + roundUpToSeconds(storeAheadMs) + noticedMs;
    await addFromLaterProposal(search, await allAround(laterMs), states);
  }
  return { proposed: byStore, states, storeAheadMs };
}

function createSearch(repository: Repository, at: Date, allAround: (ms: number) => Promise<States>): Search {
  const around: Search["around"] = async (ms, key) => {
    const state = (await allAround(ms)).get(key);
    if (!state) return undefined;
    if (state.until) return { ...state, until: at };
    // The exact time of a backup returns it without its successor, so ask again 1 ms later. That may hit the successor.
    const after = await around(ms + 1, key);
    const isSuccessor = after && Date.parse(after.entry.takenAt) === ms + 1 && !state.entry.isSafety;
    return isSuccessor ? { entry: state.entry, next: after.entry, until: at } : after;
  };
  return { repository, at, around };
}

async function addFromLaterProposal(search: Search, proposal: States, states: Map<string, StreamState>): Promise<void> {
  const { repository, at } = search;
  await inParallel([...proposal], concurrency, async ([key, proposed]) => {
    const current = states.get(key);
    const isSettled = current && (current.next || !current.until || current.entry.takenAt === proposed.entry.takenAt);
    if (isSettled) return;
    const { state } = (await correctForSkew(search, { ...proposed, until: at })) ?? {};
    if (!state) return;
    const hasBase = !state.seenUntil;
    if (hasBase || (await existedAt(repository, state.entry, at))) states.set(key, state);
  });
}

/**
 * Corrects a proposal in three steps: jump forward by the skew, go back until the base precedes the point in time, then
 * step forward to the last such base. Undefined if a backup is unreadable, which reading the stream reports later.
 */
async function correctForSkew(
  search: Search,
  proposed: StreamState,
): Promise<{ readonly state: StreamState; readonly aheadMs: number } | undefined> {
  try {
    const lateEnough = await jumpForward(search, proposed);
    const earlyEnough = await goBackToBase(search, lateEnough);
    const state = await advanceToLastBase(search, earlyEnough);
    const last = state.next ?? state.entry;
    const record = await search.repository.readRecord(last.record);
    const aheadMs = aheadMsOf(record);
    // The record of a quiet stream may be from before a clock was fixed.
    const isSkewCurrent = record.takenAt === last.takenAt || state.entry.takenAt !== proposed.entry.takenAt;
    const isSkewed = isSkewCurrent && Math.abs(aheadMs) > noticedMs;
    return { state: isSkewed ? { ...state, warnings: [clockWarning(record)] } : state, aheadMs };
  } catch (error) {
    return ignoreUnreadableBase(error);
  }
}

/** For `catch`: undefined if a backup cannot be read. Whoever reads the stream reports that. */
export function ignoreUnreadableBase(error: unknown): undefined {
  if (isUnreadable(error) || isOutOfReach(error)) return undefined;
  throw error;
}

/** A restored stream has messages that are older than its creation time. */
export async function existedAt(repository: Repository, entry: StreamEntry, at: Date): Promise<boolean> {
  const { created, state } = await repository.readRecord(entry.record);
  const times = [created, ...(state.messages > 0 ? [state.first_ts] : [])];
  return times.some((time) => Date.parse(time) <= at.getTime());
}

interface Search {
  readonly repository: Repository;
  readonly at: Date;
  /** The backups of a stream before and after a time of the store, in ms. */
  readonly around: (ms: number, key: string) => Promise<StreamState | undefined>;
}

/** By how much the store's clock was ahead of the server's at a backup; 0 if that is not known. */
export const aheadMsOf = ({ takenAt, serverTime = takenAt }: StreamRecord): number =>
  Date.parse(takenAt) - Date.parse(serverTime);

/** Rounds up to whole seconds, so that streams with similar skew share a cached lookup. */
const roundUpToSeconds = (ms: number): number => 1_000 * Math.ceil(ms / 1_000);

/** Moves forward while the proposed next backup precedes the point in time on the server's clock. */
async function jumpForward({ repository, at, around }: Search, proposed: StreamState): Promise<StreamState> {
  let state = proposed;
  let ms = at.getTime();
  for (;;) {
    const hasOnlyLaterBackup = Date.parse(state.entry.takenAt) > ms;
    const next = hasOnlyLaterBackup ? state.entry : state.next;
    if (next === undefined) return state;
    const aheadMs = aheadMsOf(await repository.readRecord(next.record));
    const nextByServerMs = Date.parse(next.takenAt) - aheadMs;
    if (nextByServerMs >= at.getTime()) return state;
    ms = at.getTime() + roundUpToSeconds(aheadMs);
    const later = await around(ms, keyOf(next));
    if (later === undefined || later.entry.takenAt < next.takenAt || Date.parse(later.entry.takenAt) > ms) return state;
    state = later;
  }
}

/** Moves back while the base has seen anything after the point in time, because it lacks the values replaced since. */
async function goBackToBase(search: Search, proposed: StreamState): Promise<StreamState> {
  const { repository, at } = search;
  for (let state = proposed; ; ) {
    const record = await repository.readRecord(state.entry.record);
    const seenMs = await lastObservedMs(repository, record);
    if (seenMs <= at.getTime()) return await goBackToRunBefore(search, state, record);
    const older = await backupBefore(search, record);
    if (!older) return { ...state, seenUntil: new Date(seenMs).toISOString() };
    state = { ...older, next: older.next ?? state.entry };
  }
}

/** A backup before this one, and near the moment. Undefined if none can be its base. */
async function backupBefore({ at, around }: Search, record: StreamRecord): Promise<StreamState | undefined> {
  const takenMs = Date.parse(record.takenAt);
  // Without a recorded server time, the time of the last message gives an estimate.
  const aheadMs = record.serverTime ? aheadMsOf(record) : takenMs - Date.parse(record.state.last_ts) || 0;
  const restoredAt = record.before[0]?.restoredAt ?? "";
  // After a restore the stream no longer had what the backups before it show.
  const earliest = Date.parse(restoredAt) - aheadMsOf(record) <= at.getTime() ? restoredAt : "";
  // If the store's clock is far behind, many backups are too new. Try to jump over them, and else go back by one.
  const oneBackMs = takenMs - 1;
  const jumpMs = Math.min(oneBackMs, at.getTime() + roundUpToSeconds(aheadMs));
  for (const ms of [jumpMs, oneBackMs]) {
    const older = await around(ms, keyOf(record));
    // A stream that was gone at that time has no next backup, so the search could not go forward again.
    if (older?.next === undefined && ms < oneBackMs) continue;
    if (older && older.entry.takenAt >= earliest && older.entry.takenAt < record.takenAt) return older;
  }
  return undefined;
}

/**
 * Goes on to the last backup before the moment, one by one. A leap by the difference of the clocks can miss it, because
 * a slow answer makes that difference seem larger.
 */
async function advanceToLastBase({ repository, at, around }: Search, start: StreamState): Promise<StreamState> {
  for (let state = start; ; ) {
    const { entry, next } = state;
    if (next === undefined || next.takenAt <= entry.takenAt) return state;
    const record = await repository.readRecord(next.record);
    const takenMs = Date.parse(next.takenAt);
    const isOlder =
      takenMs - aheadMsOf(record) < at.getTime() && (await lastObservedMs(repository, record)) <= at.getTime();
    const later = isOlder ? await around(takenMs, keyOf(next)) : undefined;
    // A safety snapshot is no base, so after it only `next` has moved on.
    const hasMoved = later && (later.next === undefined || later.next.takenAt > next.takenAt);
    if (!hasMoved || later.entry.takenAt > next.takenAt) return state;
    state = later;
  }
}

/**
 * Among the runs that share `record`, goes back to one before the point in time. A stream can grow and be rolled back
 * between two runs, and so look unchanged. Only the earlier run leads to the continuous backup log of that interval.
 */
async function goBackToRunBefore(
  { at, around }: Search,
  proposed: StreamState,
  record: StreamRecord,
): Promise<StreamState> {
  const aheadMs = aheadMsOf(record);
  for (let state = proposed; ; ) {
    const takenMs = Date.parse(state.entry.takenAt);
    if (takenMs - aheadMs < at.getTime()) return state;
    const older = await around(Math.min(takenMs - 1, at.getTime() + roundUpToSeconds(aheadMs)), keyOf(record));
    const sharesRecord = older && older.entry.takenAt >= record.takenAt && older.entry.takenAt < state.entry.takenAt;
    if (!sharesRecord) return { ...state, next: state.next ?? state.entry };
    state = { ...older, next: older.next ?? state.entry };
  }
}

/** The server's time of the newest thing that a backup has seen, in ms. */
async function lastObservedMs(repository: Repository, record: StreamRecord): Promise<number> {
  const { state, takenAt, serverTime = takenAt, segments } = record;
  let newest = parseRfc3339(state.last_ts) ?? 0n;
  const last = segments.at(-1);
  // The backup may have read messages that are newer than its recorded state.
  if (last && last.last > state.last_seq && repository.readsMessages) {
    scanner ??= new SegmentReader();
    scanner.read(await repository.readPiece(last), ({ rows, count }) => {
      newest = rows.timestamp[count - 1] as bigint;
    });
  }
  return Math.max(Math.ceil(Number(newest / 1_000n) / 1_000), Date.parse(serverTime));
}

function clockWarning(record: StreamRecord): string {
  const ms = aheadMsOf(record);
  const how = `${spanText(Math.abs(ms))} ${ms > 0 ? "behind" : "ahead of"}`;
  return `the NATS server's clock was ${how} the storage clock during the backup at ${timeText(record.takenAt)}. The requested point in time uses the NATS server's clock`;
}
