// Every completed restore leaves a record in the repository. The next backup uses it to tell a restore from data loss, and
// `lossStatusFinder` to close losses. Backups are identified by their time (`takenAt`), and losses by the last backup before them.
// A backup has two such times: its stream record has the time when the state was first stored, and its snapshot entry
// the time when it was last found unchanged.
// A "followed" state is one from the continuous backup log. The field names here are stored, and must not change.

import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isOtherSite } from "../../jetstream/site-of.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { newestTime } from "../../time/newest-time.ts";
import { currentOperation } from "../history/operation.ts";
import { withFollowed } from "../log/latest-followed.ts";
import { listReports, type ReportName, readReport, type TimedReport, writeReport } from "../reports/reports.ts";
import type { Repository } from "../repository.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable, keyOf, lastRuns, mergeEntries } from "../snapshots/latest-entries.ts";
import { isReleased, readReleases } from "../snapshots/releases.ts";
import { observedAt, type Presence, type StreamEntry, wasMissing, wasPresent } from "../snapshots/snapshot.ts";
import type { FormerConsumer } from "../snapshots/stream-record.ts";
import { isInFuture } from "../snapshots/times.ts";
import type { Appended } from "./appended.ts";
import { undoneBy } from "./undone-by.ts";

/** A stream as a restore left it. The next backup recognises it by this. */
export interface RestoredState {
  readonly created: string;
  readonly messages: number;
  readonly lastSequence: number;
  readonly lastTime: string;
  readonly firstSequence?: number | undefined;
  readonly firstTime?: string | undefined;
  readonly bytes?: number | undefined;
  readonly subjects?: number | undefined;
}

/** The last backup before a loss, compared with the server after a restore. */
export interface ComparedBackup {
  /** The `takenAt` of that backup, and of the followed states that belong to it. */
  readonly backups: readonly string[];
  /** How many of its messages or keys are missing, not counting those that the operator has discarded. Null: unknown. */
  readonly missing: number | null;
  /** The backup was partially restored. */
  readonly isPart?: true | undefined;
  /** Everything readable was restored, so the missing data is damaged in this repository. */
  readonly isSalvaged?: true | undefined;
  /** The filter of a partial restore. A queue has no trace of those messages once they are consumed. */
  readonly part?: RestoredPart | undefined;
  /** The loss had happened by this time; RFC 3339. After a restore of a part, the stream no longer shows that. */
  readonly lostBy?: string | undefined;
  /** Set if everything from some sequence on was restored. */
  readonly tail?: TailOfBackup | undefined;
}

/** Times are RFC 3339. */
export interface TailOfBackup {
  readonly firstSequence: number;
  /** The point in time that the restore has chosen. Its history ends there too. */
  readonly chosenAt?: string | undefined;
  /** The time of the backup's last message. */
  readonly lastTime: string;
  /** When the `max_age` of the restored stream removes that message. Undefined: never. */
  readonly expiresAt?: string | undefined;
}

/** A selection of messages. `before`: nanoseconds since 1970. */
export interface RestoredPart {
  readonly subjects?: readonly string[] | undefined;
  readonly firstSequence?: number | undefined;
  readonly lastSequence?: number | undefined;
  readonly before?: string | undefined;
}

/** The missed messages that were restored for a consumer. */
export interface Delivery {
  readonly consumer: string;
  /** The `backupAt` of each `MissedRange` that they include. */
  readonly ranges: readonly string[];
  /** Before the restore: the consumer's count of deliveries, and the sequence after which it would continue. */
  readonly from?: { readonly deliveries: number; readonly position: number } | undefined;
}

/** What a restore or an undo did to one stream. */
export interface RestoredStream {
  readonly account: string;
  readonly stream: string;
  /** `keys`: values of a bucket or an object store were written again. `append`: so were lost messages. */
  readonly action: "create" | "replace" | "merge" | "keys" | "append";
  /** The `takenAt` of each backup of this stream that was fully restored: that of its entry, or of its stream record. */
  readonly backups: readonly string[];
  /** The backups before losses that were not fully restored. Undefined in the records of release 1.1 and earlier. */
  readonly compared?: readonly ComparedBackup[] | undefined;
  /** The packs that a salvage could not fully read. Only older records have this, and `DamageLog` has the rest. */
  readonly damagedPacks?: readonly string[] | undefined;
  /** The latest backup was requested. If a newer one appears, as after a restore from a lagging copy, that is a loss. */
  readonly isOfLatest?: true | undefined;
  /** Set if its backups were those of another account, as with `--map-account`. */
  readonly fromAccount?: string | undefined;
  /** What `backups` would be in that account. */
  readonly fromAccountBackups?: readonly string[] | undefined;
  /** Set if its backups were those of another site: that site's id, and what `backups` and `compared` would be there. */
  readonly fromSite?: ({ readonly id: string } & Pick<RestoredStream, "backups" | "compared">) | undefined;
  /** The stream that it was restored from, if that has another name. */
  readonly copyOf?: string | undefined;
  /** A description of the source, for display. */
  readonly source?: string | undefined;
  /** How many messages, keys or objects were restored. */
  readonly returned: number;
  /** How many keys or objects were deleted, because they did not exist at the chosen time. */
  readonly deletedKeys?: number | undefined;
  /** The consumers that were reset to an earlier position. */
  readonly movedConsumers?: readonly string[] | undefined;
  /** The lost positions of the consumers that were restored where they had skipped messages. */
  readonly skipping?: readonly FormerConsumer[] | undefined;
  readonly delivered?: Delivery | undefined;
  /** The `backupAt` of each `Removal` that was restored. */
  readonly removals?: readonly string[] | undefined;
  /** The held snapshot with the stream as it was before. */
  readonly safety?: string | undefined;
  /** The target servers: see `siteOf`. Empty where the repository was opened for their site. */
  readonly site?: readonly string[] | undefined;
  readonly after: RestoredState;
  /** The lost messages that the stream has under new sequences. No later merge may bring them back again. */
  readonly appended?: readonly Appended[] | undefined;
  /**
   * A merge has raised the sequences from `first` to `last` by `by`, for messages from `since` on (nanoseconds since
   * 1970). Copies in other accounts are merged later, and need to know.
   */
  readonly renumbered?:
    | { readonly first: number; readonly last: number; readonly by: number; readonly since: string }
    | undefined;
}

/** A restore in the repository. It is written when the stream is complete. */
export interface RestoreRecord extends RestoredStream {
  /** When it was recorded; RFC 3339. It is after every backup of the stream that the repository had then. */
  readonly at: string;
  /** The losses that this restore has closed, each by the `takenAt` of the entry and of the stream record before it. */
  readonly undoes: readonly string[];
  /** The target was not the servers of the last backup, so the restore closes none of their losses. */
  readonly isElsewhere: boolean;
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote" | "timeline">;
type LastBackup = Pick<StreamEntry, "account" | "stream" | "takenAt"> &
  Presence &
  Partial<Pick<StreamEntry, "record" | "beforeLosses">>;

export const restoreKind = "restore";
const concurrency = 16;

export const restoredState = ({ created, state }: StreamInfo): RestoredState => ({
  created,
  messages: state.messages,
  bytes: state.bytes,
  subjects: state.num_subjects,
  firstSequence: state.first_seq,
  firstTime: state.first_ts,
  lastSequence: state.last_seq,
  lastTime: state.last_ts,
});

/** Records one stream, or several in one report, and returns the records. Throws the store's errors. */
export async function recordRestore(
  repository: Repository,
  restored: RestoredStream | readonly RestoredStream[],
  { durationMs }: TimedReport = {},
): Promise<readonly RestoreRecord[]> {
  const runs = await lastRuns(repository);
  const backedUpSite = runs.at(-1)?.site;
  const lastBackups = mergeEntries(runs);
  const followedStates = await withFollowed(repository, lastBackups);
  const now = (await repository.store.now()).toISOString();
  const records: RestoreRecord[] = [];
  await inParallel([restored].flat(), concurrency, async (stream) => {
    const lastBackup = lastBackups.get(keyOf(stream));
    const newestState = followedStates.get(keyOf(stream));
    // The record must sort after the last backup, even if the store rounds its time down to whole seconds.
    const at = newestState ? newestTime([now, justAfter(lastCheckedAt(newestState))]) : now;
    // The next backup starts from the followed state if that shows a loss, and from the snapshot otherwise.
    const undoes = await lossesClosedBy(repository, stream, [lastBackup, newestState]);
    records.push({
      ...(await withLossesOfOrigin(repository, stream, lastBackups)),
      at,
      undoes,
      isElsewhere: isOtherSite(backedUpSite, stream.site),
    });
  });
  await writeReport(repository, restoreKind, { streams: records, durationMs, ...currentOperation()?.stamp });
  return records;
}

/** A restore names a quiet stream's backup by its record, but the loss is named by the last run that backed it up. */
async function withLossesOfOrigin(
  repository: Repository,
  restored: RestoredStream,
  lastBackups: ReadonlyMap<string, StreamEntry>,
): Promise<RestoredStream> {
  const { fromAccount = "", fromAccountBackups: backups = [], stream } = restored;
  if (backups.length === 0) return restored;
  const origin = lastBackups.get(keyOf({ account: fromAccount, stream }));
  const closed = await lossesClosedBy(repository, { ...restored, backups, compared: undefined }, [origin]);
  return { ...restored, fromAccountBackups: [...new Set([...backups, ...closed])] };
}

async function lossesClosedBy(
  repository: Repository,
  restored: RestoredStream,
  baselines: readonly (StreamEntry | undefined)[],
): Promise<readonly string[]> {
  const entries = [...new Set(baselines)].filter((entry) => entry !== undefined);
  const closedLosses = await Promise.all(entries.map((entry) => undoneBy(repository, entry, restored)));
  return [...new Set(closedLosses.flat())];
}

const justAfter = (time: string): string => new Date(Date.parse(time) + 1).toISOString();

export interface RestoreSearch {
  /** Restores that are older than all of these backups may be left out. */
  readonly after?: readonly LastBackup[] | undefined;
  /** Also those since the open losses of these streams, which may have restored a part. */
  readonly withOpenLosses?: boolean | undefined;
  /** An existing listing of the reports, which saves a request. */
  readonly reports?: readonly ReportName[] | undefined;
}

/** By report name. Reports are immutable, so a process reads each one once. */
const recordCaches = new WeakMap<Reports, Map<string, readonly RestoreRecord[]>>();

/** Oldest first. A damaged report is left out: `verify` lists it. Throws the store's errors. */
export async function readRestores(repository: Reports, search: RestoreSearch = {}): Promise<readonly RestoreRecord[]> {
  const allReports = search.reports ?? (await listReports(repository));
  const wanted = selectReports(allReports, search);
  const cache = recordCaches.get(repository) ?? new Map<string, readonly RestoreRecord[]>();
  recordCaches.set(repository, cache);
  const unread = wanted.filter(({ name }) => !cache.has(name));
  await inParallel(unread, concurrency, async (report) => {
    try {
      cache.set(report.name, ((await readReport(repository, report)) as { streams: readonly RestoreRecord[] }).streams);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  });
  await dropReleased(repository, cache, wanted);
  return wanted.flatMap(({ name }) => cache.get(name) ?? []);
}

/** A run over other streams does not notice that a deleted stream was restored, so this many reports are always read. */
const minReportsAfterDeletion = 16;

/** Skips the restores that are older than every backup in the search. */
function selectReports(
  allReports: readonly ReportName[],
  { after: backups = [], withOpenLosses }: RestoreSearch,
): readonly ReportName[] {
  const reports = allReports.filter(({ kind }) => kind === restoreKind);
  const lossTimes = withOpenLosses ? backups.flatMap(({ beforeLosses = [] }) => beforeLosses) : [];
  const [cutoff] = [...lastCheckTimes(backups), ...lossTimes].sort();
  if (!cutoff) return reports;
  const hasDeletedStream = backups.some(wasMissing);
  const alwaysReadFrom = reports.length - (hasDeletedStream ? minReportsAfterDeletion : 0);
  return reports.filter(({ time }, index) => {
    const isBeforeCutoff = isInFuture(cutoff, time);
    return index >= alwaysReadFrom || !isBeforeCutoff;
  });
}

/** Drops the comparisons whose backups the operator has released. Other records stay the same objects. */
async function dropReleased(
  repository: Reports,
  cache: Map<string, readonly RestoreRecord[]>,
  reports: readonly ReportName[],
): Promise<void> {
  const hasMissing = ({ compared = [] }: RestoreRecord): boolean => compared.some(({ missing }) => missing !== 0);
  const withMissing = reports.filter(({ name }) => cache.get(name)?.some(hasMissing));
  if (withMissing.length === 0) return;
  const releases = await readReleases(repository);
  const withoutReleasedBackups = (record: RestoreRecord): RestoreRecord => {
    const compared = record.compared?.filter(
      ({ backups }) => !backups.some((takenAt) => isReleased(releases, { ...record, takenAt })),
    );
    return compared?.length === record.compared?.length ? record : { ...record, compared };
  };
  for (const { name } of withMissing) cache.set(name, (cache.get(name) ?? []).map(withoutReleasedBackups));
}

/** When backups last checked these streams. A deleted stream's times are frozen, so its account's live streams stand in. */
function lastCheckTimes(entries: readonly LastBackup[]): readonly string[] {
  const byAccount = Map.groupBy(entries, ({ account }) => account);
  return [...byAccount.values()].flatMap((ofAccount) => {
    const live = ofAccount.filter(wasPresent);
    return (live.length > 0 ? live : ofAccount).map(lastCheckedAt);
  });
}

const lastCheckedAt = (last: LastBackup): string => newestTime([last.takenAt, observedAt(last)]);

/** Only regular backups evaluate restores, so a followed state counts with the time of its base backup. */
const lastRegularCheckAt = (last: LastBackup): string =>
  lastCheckedAt({ ...last, takenAt: last.record?.followed?.since ?? last.takenAt });

/**
 * Returns a function that gives the restores of a stream since its last backup, oldest first. Earlier ones no longer
 * count, because that backup has seen what became of them. Pure.
 */
export function restoresSince(restores: readonly RestoreRecord[]): (last: LastBackup) => readonly RestoreRecord[] {
  const byStream = Map.groupBy(restores, keyOf);
  return (last) => (byStream.get(keyOf(last)) ?? []).filter(({ at }) => at > lastRegularCheckAt(last));
}

/** Whether a restore has only published to the live stream, which changes no earlier message. Pure. */
export const onlyPublishes = ({ action }: { readonly action: string }): boolean =>
  action === "keys" || action === "append";

/**
 * Whether the restore created the live stream. Equal creation times are not required: after a restart, a cluster may
 * report the creation time from the backup instead of the one from the restore, or the reverse. Pure.
 */
export function isMadeBy(restore: RestoreRecord, liveCreatedAt: string, replacedCreatedAt: string): boolean {
  const liveCreatedMs = Date.parse(liveCreatedAt);
  if (liveCreatedMs === Date.parse(restore.after.created)) return true;
  if (onlyPublishes(restore)) return false;
  const existedWhenRecorded = liveCreatedMs <= Date.parse(restore.at);
  const isReplacedStream = liveCreatedMs === Date.parse(replacedCreatedAt);
  return existedWhenRecorded && !isReplacedStream;
}

/** The restores whose messages are still in the stream: a creation or a replacement ends all before it. Pure. */
export function inEffect(restores: readonly RestoreRecord[]): readonly RestoreRecord[] {
  const lastCreation = restores.findLastIndex(createsStream);
  return restores.slice(Math.max(0, lastCreation));
}

const createsStream = ({ action }: RestoreRecord): boolean => action === "create" || action === "replace";

/**
 * Whether a stream was created or replaced from another state than its last backup, which then says nothing about it.
 * `lastBackupAt`: the time of that backup's stream record. Pure.
 */
export function isSuperseded(restoresSinceBackup: readonly RestoreRecord[], lastBackupAt: string): boolean {
  const effective = inEffect(restoresSinceBackup);
  // A restore from a directory names no backups, so the losses that it closed show which ones it included.
  const includesLastBackup = ({ backups, undoes }: RestoreRecord): boolean =>
    (backups.length > 0 ? backups : undoes).some((time) => time >= lastBackupAt);
  return effective.some(createsStream) && !effective.some(includesLastBackup);
}

/** Whether a restore has closed a loss, on the servers that are backed up. Pure. */
export function isUndone(
  restoresSinceBackup: readonly RestoreRecord[],
  backupBeforeLoss: Pick<StreamEntry, "account" | "stream" | "takenAt">,
): boolean {
  const key = keyOf(backupBeforeLoss);
  const localRestores = restoresSinceBackup.filter((restore) => keyOf(restore) === key && !restore.isElsewhere);
  return inEffect(localRestores).some(({ undoes }) => undoes.includes(backupBeforeLoss.takenAt));
}
