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
  readonly states: States;
  /** By how much the store's clock was ahead of a server's at these backups, or 0. */
  readonly storeAheadMs: number;
}

const concurrency = 16;
/** Whole seconds and slow links explain a smaller difference between the clocks. */
export const noticedMs = 5_000;
let scanner: SegmentReader | undefined;

/**
 * The backups around a moment. The moment is a time of the server, like those of the messages, and snapshots have the
 * store's time. So `backupsAt` only proposes them, and what they have seen on the server decides. Throws the
 * repository's read errors.
 */
export async function basesAt(repository: Repository, at: Date, backupsAt: BackupsAt): Promise<Bases> {
  const asked = new Map<number, Promise<States>>();
  const allAround = (ms: number): Promise<States> => {
    const states = asked.get(ms) ?? backupsAt(new Date(ms));
    asked.set(ms, states);
    return states;
  };
  const around: Search["around"] = async (ms, key) => {
    const state = (await allAround(ms)).get(key);
    if (!state || state.until) return state && { ...state, until: at };
    // The time of a backup gives that backup alone. The next one can be just 1 ms later.
    const after = await around(ms + 1, key);
    const isNext = after && Date.parse(after.entry.takenAt) === ms + 1 && !state.entry.isSafety;
    return isNext ? { entry: state.entry, next: after.entry, until: at } : after;
  };
  const search = { repository, at, around };
  const byStore = await backupsAt(at);
  const states = new Map(byStore);
  let storeAheadMs = 0;
  await inParallel([...byStore], concurrency, async ([key, proposed]) => {
    // The time of a backup means that backup.
    const found = proposed.until && (await searchFrom(search, proposed));
    if (!found) return;
    storeAheadMs = Math.max(storeAheadMs, found.aheadMs);
    states.set(key, found.state);
  });
  // If the store's clock is ahead, the first proposal is too early. It misses the streams that were created since.
  // The second one errs on the late side, because the search cannot go forward from a stream that is gone.
  const laterMs = at.getTime() + inSeconds(storeAheadMs) + noticedMs;
  const later = storeAheadMs > noticedMs ? [...(await allAround(laterMs))] : [];
  await inParallel(later, concurrency, async ([key, proposed]) => {
    const known = states.get(key);
    if (known && (known.next || !known.until || known.entry.takenAt === proposed.entry.takenAt)) return;
    const { state } = (await searchFrom(search, { ...proposed, until: at })) ?? {};
    if (state && (!state.seenUntil || (await existedAt(repository, state.entry, at)))) states.set(key, state);
  });
  return { proposed: byStore, states, storeAheadMs };
}

/** Undefined if a backup cannot be read: whoever reads the stream reports that. */
async function searchFrom(
  search: Search,
  proposed: StreamState,
): Promise<{ readonly state: StreamState; readonly aheadMs: number } | undefined> {
  try {
    const state = await withLastBase(search, await withOlderBase(search, await withLaterNext(search, proposed)));
    const last = state.next ?? state.entry;
    const record = await search.repository.readRecord(last.record);
    const aheadMs = aheadMsOf(record);
    // The record of a quiet stream may be from before a clock was fixed.
    const matters = record.takenAt === last.takenAt || state.entry.takenAt !== proposed.entry.takenAt;
    const differ = matters && Math.abs(aheadMs) > noticedMs;
    return { state: differ ? { ...state, warnings: [clockWarning(record)] } : state, aheadMs };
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

/** Streams share a search if its time has whole seconds. */
const inSeconds = (ms: number): number => 1_000 * Math.ceil(ms / 1_000);

/** A backup that is proposed as the one after the moment may be from before it. */
async function withLaterNext({ repository, at, around }: Search, proposed: StreamState): Promise<StreamState> {
  for (let [state, ms] = [proposed, at.getTime()]; ; ) {
    const next = Date.parse(state.entry.takenAt) > ms ? state.entry : state.next;
    if (next === undefined) return state;
    const aheadMs = aheadMsOf(await repository.readRecord(next.record));
    // A stream that was found unchanged has the record of an earlier run, and the time of this one.
    if (Date.parse(next.takenAt) - aheadMs >= at.getTime()) return state;
    ms = at.getTime() + inSeconds(aheadMs);
    const later = await around(ms, keyOf(next));
    if (later === undefined || later.entry.takenAt < next.takenAt || Date.parse(later.entry.takenAt) > ms) return state;
    state = later;
  }
}

/** A base that has seen anything after the moment lacks what that has replaced, so the backup before it is taken. */
async function withOlderBase(search: Search, proposed: StreamState): Promise<StreamState> {
  const { repository, at } = search;
  for (let state = proposed; ; ) {
    const record = await repository.readRecord(state.entry.record);
    const seenMs = await seenUntil(repository, record);
    if (seenMs <= at.getTime()) return await withRunBefore(search, state, record);
    const older = await backupBefore(search, record);
    if (!older) return { ...state, seenUntil: new Date(seenMs).toISOString() };
    state = { ...older, next: older.next ?? state.entry };
  }
}

/** A backup before this one, and near the moment. Undefined if none can be its base. */
async function backupBefore({ at, around }: Search, record: StreamRecord): Promise<StreamState | undefined> {
  const takenMs = Date.parse(record.takenAt);
  const aheadMs = record.serverTime ? aheadMsOf(record) : takenMs - Date.parse(record.state.last_ts) || 0;
  const [{ restoredAt = "" } = {}] = record.before;
  // After a restore the stream no longer had what the backups before it show.
  const earliest = Date.parse(restoredAt) - aheadMsOf(record) <= at.getTime() ? restoredAt : "";
  // With a store's clock that is far behind, many backups are too new. The leap over them may go too far.
  for (const ms of [Math.min(takenMs - 1, at.getTime() + inSeconds(aheadMs)), takenMs - 1]) {
    const older = await around(ms, keyOf(record));
    // A stream that was gone at that time has no next backup, so the search could not go forward again.
    if (older?.next === undefined && ms < takenMs - 1) continue;
    if (older && older.entry.takenAt >= earliest && older.entry.takenAt < record.takenAt) return older;
  }
  return undefined;
}

/**
 * Goes on to the last backup before the moment, one by one. A leap by the difference of the clocks can miss it, because
 * a slow answer makes that difference seem larger.
 */
async function withLastBase({ repository, at, around }: Search, found: StreamState): Promise<StreamState> {
  for (let state = found; ; ) {
    const { entry, next } = state;
    if (next === undefined || next.takenAt <= entry.takenAt) return state;
    const record = await repository.readRecord(next.record);
    const takenMs = Date.parse(next.takenAt);
    const isOlder = takenMs - aheadMsOf(record) < at.getTime() && (await seenUntil(repository, record)) <= at.getTime();
    const later = isOlder ? await around(takenMs, keyOf(next)) : undefined;
    // A safety snapshot is no base, so after it only `next` has moved on.
    const hasMoved = later && (later.next === undefined || later.next.takenAt > next.takenAt);
    if (!hasMoved || later.entry.takenAt > next.takenAt) return state;
    state = later;
  }
}

/**
 * A run after the moment may have found the stream as it was before. A rollback can have made it so, and only a run
 * before the moment leads to what was followed in between.
 */
async function withRunBefore(
  { at, around }: Search,
  proposed: StreamState,
  record: StreamRecord,
): Promise<StreamState> {
  const aheadMs = aheadMsOf(record);
  for (let state = proposed; ; ) {
    const takenMs = Date.parse(state.entry.takenAt);
    if (takenMs - aheadMs < at.getTime()) return state;
    const older = await around(Math.min(takenMs - 1, at.getTime() + inSeconds(aheadMs)), keyOf(record));
    const isSame = older && older.entry.takenAt >= record.takenAt && older.entry.takenAt < state.entry.takenAt;
    if (!isSame) return { ...state, next: state.next ?? state.entry };
    state = { ...older, next: older.next ?? state.entry };
  }
}

/** The server's time of the newest thing that a backup has seen, in ms. */
async function seenUntil(repository: Repository, record: StreamRecord): Promise<number> {
  const { state, takenAt, serverTime = takenAt, segments } = record;
  let newest = parseRfc3339(state.last_ts) ?? 0n;
  const last = segments.at(-1);
  // It has read on after the state that it saw, which can take as long as the link is slow.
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
