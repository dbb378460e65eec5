import { Flag } from "../hints/flag.ts";
import type { ReportName } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import {
  onlyPublishes,
  type RestoreRecord,
  readRestores,
  restoresSince,
} from "../repository/restores/restore-records.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";
import { countText, timeText } from "../text/text.ts";
import { aheadMsOf, ignoreUnreadableBase, noticedMs } from "./bases-at.ts";
import type { StreamState } from "./stream-state.ts";

type States = readonly (readonly [string, StreamState])[];
type StatesAt = (at: Date) => Promise<ReadonlyMap<string, StreamState>>;

/** Looks up the state of one stream at a time in ms. */
type StreamLookup = (ms: number) => Promise<StreamState | undefined>;

interface Search {
  readonly at: Date;
  readonly reports: readonly ReportName[];
  readonly statesAt: StatesAt;
}

/**
 * Corrects the states at a point in time for restores that happened since their backups. If a restore rolled a stream
 * back before that time, the stream no longer had what its last backup shows. The backup that was restored is used
 * instead. Throws the repository's read errors.
 */
export async function withRestores(repository: Repository, states: States, search: Search): Promise<States> {
  const { at, reports } = search;
  const baselines = await Array.fromAsync(states, ([, state]) => findBaseline(repository, state));
  const restoresAfter = restoresSince(await readRestores(repository, { after: baselines, reports }));
  const cache = new Map<number, ReturnType<StatesAt>>();
  const lookUpAllStreams = (ms: number): ReturnType<StatesAt> => {
    const lookup = cache.get(ms) ?? search.statesAt(new Date(ms));
    cache.set(ms, lookup);
    return lookup;
  };
  return await Array.fromAsync(states, async ([key, state], index): Promise<States[number]> => {
    const baseline = baselines[index] ?? state.entry;
    const rebuilds = restoresAfter(baseline).filter(
      (restore) => !restore.isElsewhere && !onlyPublishes(restore) && restore.at > baseline.takenAt,
    );
    if (rebuilds.length === 0) return [key, state];
    const lookUpStream = async (ms: number): Promise<StreamState | undefined> => (await lookUpAllStreams(ms)).get(key);
    return [key, await applyRestores(repository, state, rebuilds, { at, lookUpStream })];
  });
}

async function applyRestores(
  repository: Repository,
  state: StreamState,
  restores: readonly RestoreRecord[],
  { at, lookUpStream }: { readonly at: Date; readonly lookUpStream: StreamLookup },
): Promise<StreamState> {
  const backup = await repository.readRecord(state.entry.record).catch(ignoreUnreadableBase);
  if (!backup) return state;
  const { lastRestore, nextRestore } = findAdjacentRestores(state, backup, restores, at);
  const restoreFields = { restored: lastRestore?.after, nextRestore };
  if (!lastRestore) return { ...state, ...restoreFields };

  // A backup from after the restore already reflects it.
  if (hasOnlyLaterBackup(state)) {
    const restoredFrom = await findRestoreSource(repository, lastRestore, lookUpStream);
    return { ...state, ...restoreFields, restoredFrom };
  }
  // A backup from before the restore still applies, unless the restore has rolled the stream back.
  if (!hasGoneBack(lastRestore, state, backup)) {
    return withWarnings({ ...state, ...restoreFields }, leftOutWarnings(lastRestore, state, backup));
  }
  const restoreSource = await findRestoreSource(repository, lastRestore, lookUpStream);
  const warning = rollbackWarning(lastRestore, restoreSource);
  return withWarnings({ ...(restoreSource ?? state), ...restoreFields, hasGoneBack: true }, [warning]);
}

/**
 * The warning for a stream's last backup if a restore has since replaced the stream with an earlier state. `restores`:
 * those after that backup. Throws the repository's read errors.
 */
export async function replacementWarnings(
  repository: Repository,
  state: StreamState,
  restores: readonly RestoreRecord[],
): Promise<readonly string[]> {
  const last = restores.findLast((restore) => !restore.isElsewhere && !onlyPublishes(restore));
  if (last?.action !== "replace") return [];
  const backup = await repository.readRecord(state.entry.record).catch(ignoreUnreadableBase);
  if (!backup || !hasGoneBack(last, state, backup) || isFromOtherStream(last)) return [];
  const serverTime = new Date(Date.parse(last.at) - skewMsOf(backup)).toISOString();
  return [
    `this backup includes the messages that a restore discarded at ${timeText(last.at)}, because the stream was not backed up afterwards. To leave them out, pass ${Flag.at} ${serverTime}`,
  ];
}

/** Restores are recorded by the store's clock, and a point in time is on the server's. */
const skewMsOf = (backup: StreamRecord): number => (Math.abs(aheadMsOf(backup)) > noticedMs ? aheadMsOf(backup) : 0);

/** No usable backup precedes the point in time, so the state is read from a later one. */
const hasOnlyLaterBackup = ({ seenUntil }: StreamState): boolean => Boolean(seenUntil);

function withWarnings(state: StreamState, added: readonly string[]): StreamState {
  return { ...state, warnings: [...(state.warnings ?? []), ...added] };
}

/** The last restore up to the point in time, and the first one after it. Pure. */
function findAdjacentRestores(
  state: StreamState,
  backup: StreamRecord,
  restores: readonly RestoreRecord[],
  at: Date,
): { readonly lastRestore: RestoreRecord | undefined; readonly nextRestore: StreamState["nextRestore"] } {
  const toServerMs = (time: string): number => Date.parse(time) - skewMsOf(backup);
  const isBefore = (restore: RestoreRecord): boolean => toServerMs(restore.at) <= at.getTime();
  const isExactState = state.until === undefined;
  const lastRestore = isExactState ? undefined : restores.findLast(isBefore);
  const firstAfter = restores.find((restore) => !isBefore(restore));
  // The next restore may add messages with old timestamps. Those after `sinceMs` were published to the stream itself.
  const sinceMs = Math.max(
    hasOnlyLaterBackup(state) ? 0 : toServerMs(state.entry.takenAt),
    lastRestore ? toServerMs(lastRestore.at) : 0,
  );
  return { lastRestore, nextRestore: firstAfter && { at: firstAfter.at, sinceMs } };
}

function rollbackWarning({ at, after: restoredStream }: RestoreRecord, restoreSource: StreamState | undefined): string {
  const what = restoreSource
    ? "the same backup as that restore. Messages that the restore skipped are included, and later messages are missing"
    : "the state before that restore instead of the state at the specified time";
  return `the stream was not backed up after a restore replaced it with ${countText(restoredStream.messages, "message")} at ${timeText(at)}. Using ${what}`;
}

/** The backup after which restores matter. If the state is the first backup after a restore, that is the one before. */
async function findBaseline(repository: Repository, state: StreamState): Promise<StreamEntry> {
  const { entry } = state;
  if (!hasOnlyLaterBackup(state)) return entry;
  const record = await repository.readRecord(entry.record).catch(ignoreUnreadableBase);
  const previous = record?.before[0];
  return previous?.restoredAt ? { ...entry, takenAt: previous.takenAt } : entry;
}

/** The state that a restore was made from. A restore to a time names only the backup before that time. */
async function findRestoreSource(
  repository: Repository,
  restore: RestoreRecord,
  lookUpStream: StreamLookup,
): Promise<StreamState | undefined> {
  if (isFromOtherStream(restore)) return undefined;
  const { backups: sourceBackupTimes, after: restoredStream } = restore;
  const lastMessageMs = Date.parse(restoredStream.lastTime);
  const named = sourceBackupTimes.length === 1 ? await lookUpStream(Date.parse(sourceBackupTimes[0] ?? "")) : undefined;
  const backup = named && (await repository.readRecord(named.entry.record).catch(ignoreUnreadableBase));
  const isWhole =
    backup && (Date.parse(backup.state.last_ts) >= lastMessageMs || backup.through === restoredStream.lastSequence);
  // If the restored stream went beyond the named backup, use the time just after its last message.
  return isWhole ? named : await lookUpStream(lastMessageMs + 1);
}

const isFromOtherStream = ({ copyOf, fromSite, fromAccount }: RestoreRecord): boolean =>
  Boolean(copyOf || fromSite || fromAccount);

/** Whether a restore has brought an earlier state than the backup's, or that of another stream. A merge drops nothing. Pure. */
function hasGoneBack(restore: RestoreRecord, { entry }: StreamState, backup: StreamRecord): boolean {
  const { action, backups: sourceBackupTimes, after: restoredStream } = restore;
  if (action === "merge" || sourceBackupTimes.includes(entry.takenAt) || sourceBackupTimes.includes(backup.takenAt))
    return false;
  const endsEarlier =
    restoredStream.messages > 0 && Date.parse(restoredStream.lastTime) < Date.parse(backup.state.last_ts);
  const isOlder =
    endsEarlier ||
    restoredStream.lastSequence < entry.lastSequence ||
    sourceBackupTimes.some((takenAt) => takenAt < backup.takenAt);
  return isOlder || isFromOtherStream(restore);
}

/** Warns if a filtered restore left fewer messages than the backup has. With expiry, the counts prove nothing. Pure. */
function leftOutWarnings(
  { at, after: restoredStream }: RestoreRecord,
  { entry, next }: StreamState,
  { config }: StreamRecord,
): string[] {
  if (next || restoredStream.messages >= entry.messages || config.max_age || config.allow_msg_ttl) return [];
  const kept = countText(restoredStream.messages, "message");
  return [
    `the restore at ${timeText(at)} left the stream with ${kept}. This backup also includes any messages skipped by that restore`,
  ];
}
