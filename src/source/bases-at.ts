// In a `StreamState`, `entry` is the base, `next` the backup after it, and `until` the requested time. `seenUntil` is set
// if no backup is old enough to be the base: `entry` is then a later one.
//
// An entry is a stream's line in a snapshot, and its record describes the content. Backup runs reuse the record of an
// unchanged stream, so an entry's `takenAt` can be later than its record's.
//
// There are two clocks. `at` and `...ServerMs` are on the NATS server's. `takenAt` and `...StoreMs` are on the store's.
import { parseRfc3339 } from "../formats/rfc3339.ts";
import type { Repository } from "../repository/repository.ts";
import { isOutOfReach, isUnreadable, keyOf } from "../repository/snapshots/latest-entries.ts";
import { SegmentReader } from "../repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";
import { inParallel } from "../system/in-parallel.ts";
import { timeText } from "../text/text.ts";
import { spanText } from "../time/duration.ts";
import { plainState, type StreamState } from "./stream-state.ts";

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

interface Search {
  readonly repository: Repository;
  readonly at: Date;
  /** The backups of one stream before and after a time on the store's clock. */
  readonly proposeAt: (storeMs: number, key: string) => Promise<StreamState | undefined>;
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
  const proposeAllAt = (storeMs: number): Promise<States> => {
    const states = cache.get(storeMs) ?? backupsAt(new Date(storeMs));
    cache.set(storeMs, states);
    return states;
  };
  const search = createSearch(repository, at, proposeAllAt);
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
    const laterStoreMs = toStoreMs(at, storeAheadMs) + noticedMs;
    await addFromLaterProposal(search, await proposeAllAt(laterStoreMs), states);
  }
  return { proposed: byStore, states, storeAheadMs };
}

function createSearch(repository: Repository, at: Date, proposeAllAt: (storeMs: number) => Promise<States>): Search {
  const proposeAt: Search["proposeAt"] = async (storeMs, key) => {
    const state = (await proposeAllAt(storeMs)).get(key);
    if (!state) return undefined;
    if (state.until) return { ...state, until: at };
    // The exact time of a backup returns it without its successor, so ask again 1 ms later. That may hit the successor.
    const after = await proposeAt(storeMs + 1, key);
    const isSuccessor = after && Date.parse(after.entry.takenAt) === storeMs + 1 && !state.entry.isSafety;
    return isSuccessor ? { ...plainState(state.entry), next: after.entry, until: at } : after;
  };
  return { repository, at, proposeAt };
}

async function addFromLaterProposal(search: Search, proposal: States, states: Map<string, StreamState>): Promise<void> {
  const { repository, at } = search;
  await inParallel([...proposal], concurrency, async ([key, proposed]) => {
    const current = states.get(key);
    if (current && !mayImproveOn(current, proposed)) return;
    const { state } = (await correctForSkew(search, { ...proposed, until: at })) ?? {};
    if (!state) return;
    const hasBase = !state.seenUntil;
    if (hasBase || (await existedAt(repository, state.entry, at))) states.set(key, state);
  });
}

function mayImproveOn(current: StreamState, proposed: StreamState): boolean {
  const namesExactBackup = current.until === undefined;
  const hasNextBackup = current.next !== undefined;
  return !namesExactBackup && !hasNextBackup && current.entry.takenAt !== proposed.entry.takenAt;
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

/** By how much the store's clock was ahead of the server's at a backup; 0 if that is not known. */
export const aheadMsOf = ({ takenAt, serverTime = takenAt }: StreamRecord): number =>
  Date.parse(takenAt) - Date.parse(serverTime);

/** Rounds the skew up to whole seconds, so that streams with similar skew share a cached lookup. */
const toStoreMs = (serverTime: Date, aheadMs: number): number =>
  serverTime.getTime() + 1_000 * Math.ceil(aheadMs / 1_000);

/** Moves forward while the proposed next backup precedes the point in time on the server's clock. */
async function jumpForward({ repository, at, proposeAt }: Search, proposed: StreamState): Promise<StreamState> {
  let state = proposed;
  let storeMs = at.getTime();
  for (;;) {
    const hasOnlyLaterBackup = Date.parse(state.entry.takenAt) > storeMs;
    const next = hasOnlyLaterBackup ? state.entry : state.next;
    if (next === undefined) return state;
    const aheadMs = aheadMsOf(await repository.readRecord(next.record));
    const nextServerMs = Date.parse(next.takenAt) - aheadMs;
    if (nextServerMs >= at.getTime()) return state;
    storeMs = toStoreMs(at, aheadMs);
    const later = await proposeAt(storeMs, keyOf(next));
    if (later === undefined) return state;
    const fallsShortOfNext = later.entry.takenAt < next.takenAt;
    const overshoots = Date.parse(later.entry.takenAt) > storeMs;
    if (fallsShortOfNext || overshoots) return state;
    state = later;
  }
}

/** Moves back while the base has seen anything after the point in time, because it lacks the values replaced since. */
async function goBackToBase(search: Search, proposed: StreamState): Promise<StreamState> {
  const { repository, at } = search;
  for (let state = proposed; ;) {
    const record = await repository.readRecord(state.entry.record);
    const observedServerMs = await lastObservedServerMs(repository, record);
    if (observedServerMs <= at.getTime()) return await goBackToRunBefore(search, state, record);
    const older = await backupBefore(search, state.entry, record);
    if (!older) return { ...state, seenUntil: new Date(observedServerMs).toISOString() };
    state = { ...older, next: older.next ?? state.entry };
  }
}

/** A backup before this one, and near the moment. Undefined if none can be its base. */
async function backupBefore(
  { at, proposeAt }: Search,
  entry: StreamEntry,
  record: StreamRecord,
): Promise<StreamState | undefined> {
  // An entry can be dated before its own record. A search from the record's time would then find that entry again.
  const takenStoreMs = Math.min(Date.parse(entry.takenAt), Date.parse(record.takenAt));
  const earliestTakenAt = findEarliestBaseTime(record, at);
  // If the store's clock is far behind, many backups are too new. Try to jump over them, and else go back by one.
  const oneBackStoreMs = takenStoreMs - 1;
  const jumpStoreMs = Math.min(oneBackStoreMs, toStoreMs(at, estimateAheadMs(record)));
  for (const storeMs of [jumpStoreMs, oneBackStoreMs]) {
    const older = await proposeAt(storeMs, keyOf(record));
    // A stream that was gone at that time has no next backup, so the search could not go forward again.
    if (older?.next === undefined && storeMs < oneBackStoreMs) continue;
    if (older && older.entry.takenAt >= earliestTakenAt && Date.parse(older.entry.takenAt) < takenStoreMs) return older;
  }
  return undefined;
}

/** Without a recorded server time, the time of the last message gives an estimate. */
function estimateAheadMs(record: StreamRecord): number {
  if (record.serverTime) return aheadMsOf(record);
  return Date.parse(record.takenAt) - Date.parse(record.state.last_ts) || 0;
}

/** If the stream was restored by `at`, no backup from before that restore can be the base. Empty: any backup can. */
function findEarliestBaseTime(record: StreamRecord, at: Date): string {
  const restoredAt = record.before[0]?.restoredAt;
  if (!restoredAt) return "";
  const restoredServerMs = Date.parse(restoredAt) - aheadMsOf(record);
  return restoredServerMs <= at.getTime() ? restoredAt : "";
}

/**
 * Goes on to the last backup before the moment, one by one. A leap by the difference of the clocks can miss it, because
 * a slow answer makes that difference seem larger.
 */
async function advanceToLastBase({ repository, at, proposeAt }: Search, start: StreamState): Promise<StreamState> {
  for (let state = start; ;) {
    const { entry, next } = state;
    if (next === undefined || next.takenAt <= entry.takenAt) return state;
    const record = await repository.readRecord(next.record);
    const takenStoreMs = Date.parse(next.takenAt);
    const canNextBeBase =
      takenStoreMs - aheadMsOf(record) < at.getTime() &&
      (await lastObservedServerMs(repository, record)) <= at.getTime();
    if (!canNextBeBase) return state;
    const later = await proposeAt(takenStoreMs, keyOf(next));
    if (later === undefined) return state;
    // Progress is measured on `next`. A safety snapshot cannot become the base, so passing one leaves `entry` unchanged.
    const hasAdvanced = later.next === undefined || later.next.takenAt > next.takenAt;
    const overshoots = later.entry.takenAt > next.takenAt;
    if (!hasAdvanced || overshoots) return state;
    state = later;
  }
}

/**
 * Among the runs that share `record`, goes back to one before the point in time. A stream can grow and be rolled back
 * between two runs, and so look unchanged. Only the earlier run leads to the continuous backup log of that interval.
 */
async function goBackToRunBefore(
  { at, proposeAt }: Search,
  proposed: StreamState,
  record: StreamRecord,
): Promise<StreamState> {
  const aheadMs = aheadMsOf(record);
  for (let state = proposed; ;) {
    const takenStoreMs = Date.parse(state.entry.takenAt);
    if (takenStoreMs - aheadMs < at.getTime()) return state;
    const older = await proposeAt(Math.min(takenStoreMs - 1, toStoreMs(at, aheadMs)), keyOf(record));
    const sharesRecord = older && older.entry.takenAt >= record.takenAt && older.entry.takenAt < state.entry.takenAt;
    if (!sharesRecord) return { ...state, next: state.next ?? state.entry };
    state = { ...older, next: older.next ?? state.entry };
  }
}

/** The server's time of the newest thing that a backup has seen, in ms. */
async function lastObservedServerMs(repository: Repository, record: StreamRecord): Promise<number> {
  const { state, takenAt, serverTime = takenAt, segments } = record;
  let newestMessageNs = parseRfc3339(state.last_ts) ?? 0n;
  const lastSegment = segments.at(-1);
  // The backup may have read messages that are newer than its recorded state.
  if (lastSegment && lastSegment.last > state.last_seq && repository.readsMessages) {
    scanner ??= new SegmentReader();
    scanner.read(await repository.readPiece(lastSegment), ({ rows, count }) => {
      newestMessageNs = rows.timestamp[count - 1] as bigint;
    });
  }
  return Math.max(Math.ceil(Number(newestMessageNs / 1_000n) / 1_000), Date.parse(serverTime));
}

function clockWarning(record: StreamRecord): string {
  const ms = aheadMsOf(record);
  const how = `${spanText(Math.abs(ms))} ${ms > 0 ? "behind" : "ahead of"}`;
  return `the NATS server's clock was ${how} the storage clock during the backup at ${timeText(record.takenAt)}. The requested point in time uses the NATS server's clock`;
}
