import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isOtherSite } from "../../jetstream/site-of.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { newestTime } from "../../time/newest-time.ts";
import { withFollowed } from "../log/latest-followed.ts";
import { listReports, type ReportName, readReport, type TimedReport, writeReport } from "../reports/reports.ts";
import type { Repository } from "../repository.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable, keyOf, lastRuns, mergeEntries } from "../snapshots/latest-entries.ts";
import { isReleased, readReleases } from "../snapshots/releases.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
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
  /** How many of its messages or keys are missing, without those that a person has given up. Null: unknown. */
  readonly missing: number | null;
  /** The restore has brought back a part of it. */
  readonly isPart?: true | undefined;
  /** That part, if a cut selected it. A queue no longer shows the part once its workers have finished those jobs. */
  readonly part?: RestoredPart | undefined;
  /** The loss had happened by this time; RFC 3339. After a restore of a part, the stream no longer shows that. */
  readonly lostBy?: string | undefined;
  /** Set if that part is all from a sequence on. */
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

/** What a restore or an undo did to one stream. */
export interface RestoredStream {
  readonly account: string;
  readonly stream: string;
  /** `keys`: values of a bucket or an object store were written again. `append`: so were lost messages. */
  readonly action: "create" | "replace" | "merge" | "keys" | "append";
  /** The `takenAt` of each backup of this stream that it brought back whole: that of its entry, or of its record. */
  readonly backups: readonly string[];
  /** The backups before losses that it did not bring back whole. Undefined in the records of release 1.1 and earlier. */
  readonly compared?: readonly ComparedBackup[] | undefined;
  /** It was to bring the newest backup. A newer one that turns up, as in a copy that lagged, then shows a loss. */
  readonly isOfLatest?: true | undefined;
  /** Set if its backups were those of another account, as with `--map-account`. */
  readonly fromAccount?: string | undefined;
  /** Set if its backups were those of another site: that site's id, and what `backups` and `compared` would be there. */
  readonly fromSite?: ({ readonly id: string } & Pick<RestoredStream, "backups" | "compared">) | undefined;
  /** The stream that it was restored from, if that has another name. */
  readonly copyOf?: string | undefined;
  /** Where the messages came from, for people. */
  readonly source?: string | undefined;
  /** How many messages, keys or objects came back. */
  readonly returned: number;
  /** The consumers that it has put back to an earlier position of their own. */
  readonly movedConsumers?: readonly string[] | undefined;
  /** The held snapshot with the stream as it was before. */
  readonly safety?: string | undefined;
  /** The servers that got it: see `siteOf`. Empty where the repository was opened for their site. */
  readonly site?: readonly string[] | undefined;
  readonly after: RestoredState;
  /** The lost messages that the stream has under new sequences. No later merge may bring them back again. */
  readonly appended?: readonly Appended[] | undefined;
  /**
   * A merge has raised the sequences from `first` to `last` by so much, for messages from `since` on (nanoseconds since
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
  /** The losses whose messages came back, each by the `takenAt` of the entry and of the record before it. */
  readonly undoes: readonly string[];
  /** The last backup was made of other servers. */
  readonly isElsewhere: boolean;
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote" | "timeline">;
type Looked = Pick<StreamEntry, "account" | "stream" | "takenAt" | "vanishedAt"> &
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

/** Records one stream, or several in one report. Throws the store's errors. */
export async function recordRestore(
  repository: Repository,
  restored: RestoredStream | readonly RestoredStream[],
  { durationMs }: TimedReport = {},
): Promise<void> {
  const runs = await lastRuns(repository);
  const entries = mergeEntries(runs);
  const site = runs.at(-1)?.site;
  const followed = await withFollowed(repository, entries);
  const now = (await repository.store.now()).toISOString();
  const streams: RestoreRecord[] = [];
  await inParallel([restored].flat(), concurrency, async (one) => {
    const entry = followed.get(keyOf(one));
    // A store's clock may tell whole seconds only.
    const at = entry ? newestTime([now, new Date(Date.parse(lookedAt(entry)) + 1).toISOString()]) : now;
    // The next backup starts from the followed state if that shows a loss, and from the snapshot otherwise.
    const lasts = [...new Set([entries.get(keyOf(one)), entry])].filter((last) => last !== undefined);
    const undoes = [...new Set((await Promise.all(lasts.map((last) => undoneBy(repository, last, one)))).flat())];
    streams.push({ ...one, at, undoes, isElsewhere: isOtherSite(site, one.site) });
  });
  await writeReport(repository, restoreKind, { streams, durationMs });
}

export interface RestoreSearch {
  /** Only restores that no backup of these streams has followed are needed. */
  readonly after?: readonly Looked[] | undefined;
  /** Also those since the open losses of these streams, which may have restored a part. */
  readonly withOpenLosses?: boolean | undefined;
  /** A listing of the reports, to save one. */
  readonly reports?: readonly ReportName[] | undefined;
}

/** No report changes, so a process reads each one once. */
const alreadyRead = new WeakMap<Reports, Map<string, readonly RestoreRecord[]>>();

/** Oldest first. A damaged report is left out: `verify` lists it. Throws the store's errors. */
export async function readRestores(
  repository: Reports,
  { after, withOpenLosses, reports }: RestoreSearch = {},
): Promise<readonly RestoreRecord[]> {
  const losses = withOpenLosses ? (after ?? []).flatMap(({ beforeLosses = [] }) => beforeLosses) : [];
  const [oldest] = after ? [oldestLook(after) ?? [], losses].flat().sort() : [];
  const all = (reports ?? (await listReports(repository))).filter(({ kind }) => kind === restoreKind);
  // A run over other streams leaves a vanished stream as it is, also if that was restored.
  const kept = all.length - (after?.some(({ vanishedAt }) => vanishedAt !== null) ? concurrency : 0);
  const wanted = all.filter(({ time }, index) => index >= kept || !(oldest && isInFuture(oldest, time)));
  const read = alreadyRead.get(repository) ?? new Map<string, readonly RestoreRecord[]>();
  alreadyRead.set(repository, read);
  const unread = wanted.filter(({ name }) => !read.has(name));
  await inParallel(unread, concurrency, async (report) => {
    try {
      read.set(report.name, ((await readReport(repository, report)) as { streams: readonly RestoreRecord[] }).streams);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  });
  await dropReleased(repository, read, wanted);
  return wanted.flatMap(({ name }) => read.get(name) ?? []);
}

/** Drops the comparisons whose backups a person has released. Other records stay the same objects. */
async function dropReleased(
  repository: Reports,
  read: Map<string, readonly RestoreRecord[]>,
  reports: readonly ReportName[],
): Promise<void> {
  const hasMissing = ({ compared = [] }: RestoreRecord): boolean => compared.some(({ missing }) => missing !== 0);
  const withMissing = reports.filter(({ name }) => read.get(name)?.some(hasMissing));
  if (withMissing.length === 0) return;
  const releases = await readReleases(repository);
  const stillOpen = (record: RestoreRecord): RestoreRecord => {
    const compared = record.compared?.filter(
      ({ backups }) => !backups.some((takenAt) => isReleased(releases, { ...record, takenAt })),
    );
    return compared?.length === record.compared?.length ? record : { ...record, compared };
  };
  for (const { name } of withMissing) read.set(name, (read.get(name) ?? []).map(stillOpen));
}

/** A vanished stream keeps its times, but each run over its account looks for it. */
function oldestLook(entries: readonly Looked[]): string | undefined {
  const looks = [...Map.groupBy(entries, ({ account }) => account).values()].flatMap((own) => {
    const present = own.filter(({ vanishedAt }) => vanishedAt === null);
    return (present.length > 0 ? present : own).map(lookedAt);
  });
  return looks.sort()[0];
}

const lookedAt = ({ takenAt, vanishedAt }: Looked): string => newestTime([takenAt, vanishedAt ?? ""]);

/** A follower does not judge restores. */
const judgedAt = (last: Looked): string => lookedAt({ ...last, takenAt: last.record?.followed?.since ?? last.takenAt });

/**
 * Returns a function that gives the restores of a stream since its last backup, oldest first. Earlier ones no longer
 * count, because that backup has seen what became of them. Pure.
 */
export function restoresSince(restores: readonly RestoreRecord[]): (last: Looked) => readonly RestoreRecord[] {
  const byStream = Map.groupBy(restores, keyOf);
  return (last) => (byStream.get(keyOf(last)) ?? []).filter(({ at }) => at > judgedAt(last));
}

/** Returns a function that says when a restore brought back a stream that the last backup found gone. Pure. */
export function returnFinder(restores: readonly RestoreRecord[]): (last: Looked) => string | undefined {
  const since = restoresSince(restores);
  return (last) => (last.vanishedAt === null ? undefined : since(last).find(({ isElsewhere }) => !isElsewhere)?.at);
}

/** Whether a restore has only published to the live stream, which changes no earlier message. Pure. */
export const onlyPublishes = ({ action }: { readonly action: string }): boolean =>
  action === "keys" || action === "append";

/**
 * Whether a stream with this creation time is the one that a restore has made. After a restart, a cluster may tell the
 * time of the backup in place of that of the restore, or the reverse. `replaced`: the time of the stream before it. Pure.
 */
export function isMadeBy(restore: RestoreRecord, created: string, replaced: string): boolean {
  const ms = Date.parse(created);
  if (ms === Date.parse(restore.after.created)) return true;
  return !onlyPublishes(restore) && ms <= Date.parse(restore.at) && ms !== Date.parse(replaced);
}

/** The restores whose messages are still in the stream: a creation or a replacement ends all before it. Pure. */
export const inEffect = (restores: readonly RestoreRecord[]): readonly RestoreRecord[] =>
  restores.slice(
    Math.max(
      0,
      restores.findLastIndex(({ action }) => action === "create" || action === "replace"),
    ),
  );

/**
 * Whether a stream was created or replaced from another state than its last backup, which then says nothing about it.
 * `restores`: see {@link restoresSince}. `takenAt`: of that backup's record. Pure.
 */
export function isSuperseded(restores: readonly RestoreRecord[], takenAt: string): boolean {
  const current = inEffect(restores);
  // A restore from a directory names no backups.
  const hasLast = ({ backups, undoes }: RestoreRecord): boolean =>
    (backups.length > 0 ? backups : undoes).some((time) => time >= takenAt);
  return current.some(({ action }) => action === "create" || action === "replace") && !current.some(hasLast);
}

/**
 * Whether a restore has brought back what a loss took, on the servers that are backed up. `restores`: see
 * {@link restoresSince}. `before`: the last backup before that loss. Pure.
 */
export const isUndone = (
  restores: readonly RestoreRecord[],
  before: Pick<StreamEntry, "account" | "stream" | "takenAt">,
): boolean =>
  inEffect(restores.filter((one) => keyOf(one) === keyOf(before) && !one.isElsewhere)).some(({ undoes }) =>
    undoes.includes(before.takenAt),
  );
