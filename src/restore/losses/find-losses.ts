import { lossBetween } from "../../backup/loss/loss-between.ts";
import { areSpareCopies } from "../../backup/repository/deleted-copies.ts";
import { ignoring } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { overwritesMessages, removesAcknowledged } from "../../jetstream/limit-of.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import { LossReader } from "../../repository/losses/read-losses.ts";
import { listReports } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores, type TailOfBackup } from "../../repository/restores/restore-records.ts";
import { type LastEntryFinder, lastEntryFinder } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { AuditEvidence } from "../../repository/snapshots/loss-record.ts";
import { mayHaveLoss, observedAt, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource, repositoryStates } from "../../source/repository-source.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { currentDate } from "../../system/context.ts";
import { newestTime } from "../../time/newest-time.ts";
import { accident, type FoundAccident } from "../choose/accident.ts";
import { withoutReported } from "../choose/combine-accidents.ts";
import { Accidents } from "../choose/find-accidents.ts";
import { notedOfLoss } from "../choose/restored-parts.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { RestoreLog } from "../job/restore-log.ts";
import type { JudgedLoss } from "./report-losses.ts";

/** What the repository had when a job began. */
export type KnownBackups =
  /** The sources say all: they are the targets' last backups and have no open loss, or there is no repository. */
  { readonly kind: "sources" } | { readonly kind: "unreadable" } | ({ readonly kind: "read" } & ReadBackups);

export interface ReadBackups {
  readonly repository: Repository;
  readonly account: string;
  readonly entries: ReadonlyMap<string, StreamEntry>;
  readonly accidents: Accidents;
  readonly losses: LossReader;
  /** Unlike `entries`, it includes released streams. */
  readonly findLastEntry: LastEntryFinder;
}

/** The calls of one recovery share a log, and so read the repository once. */
const alreadyRead = new WeakMap<RestoreLog, ReadBackups>();

/** Never throws a RelightError: a repository that cannot be read must not stop a restore from a directory. */
export async function readKnownBackups(
  { log, session, choices }: RestoreJob,
  sources: readonly BackupSource[],
): Promise<KnownBackups> {
  const repository = log.targetRepository;
  if (!repository) return { kind: "sources" };
  const targetAccount = await log.account().catch(ignoring());
  const isOfTarget = ({ account }: StreamEntry): boolean =>
    log.ownRepository !== undefined && choices.as === undefined && account === (targetAccount ?? account);
  const isLastBackup = (source: BackupSource): boolean =>
    source instanceof RepositorySource &&
    source.state.isLatest === true &&
    isOfTarget(source.state.entry) &&
    !mayHaveLoss(source.state.entry);
  const isOfConsumer = choices.consumer !== undefined || choices.missed !== undefined;
  const takesAll =
    !choices.cut && !isOfConsumer && !choices.start && !choices.bucket?.keys && choices.ifExists !== "skip";
  if (takesAll && sources.every(isLastBackup) && !(await mayHaveLeftMessages(repository, sources)))
    return { kind: "sources" };
  const read = async (): Promise<ReadBackups> => {
    const [account, entries, accidents] = await Promise.all([
      log.account(),
      newestEntries(repository),
      Accidents.open(repository, session),
    ]);
    const findLastEntry = lastEntryFinder(repository);
    return { repository, account, entries, accidents, losses: new LossReader(repository), findLastEntry };
  };
  const backups = alreadyRead.get(log) ?? (await read().catch(ignoring()));
  if (backups) alreadyRead.set(log, backups);
  return backups ? { kind: "read", ...backups } : { kind: "unreadable" };
}

/** A restore that has left messages in a backup opens a loss, which that backup's entry does not show. */
async function mayHaveLeftMessages(repository: Repository, sources: readonly BackupSource[]): Promise<boolean> {
  const lastBackups = repositoryStates(sources).map(({ entry }) => entry);
  const restores = await readRestores(repository, { after: lastBackups }).catch(ignoring());
  if (!restores) return true;
  const keys = new Set(lastBackups.map(keyOf));
  return restores.some((record) => keys.has(keyOf(record)) && record.compared?.some(({ missing }) => missing !== 0));
}

/** The last backup before a loss. */
export interface Loss {
  readonly repository: Repository;
  /** Its time; RFC 3339. */
  readonly backup: string;
  /** It, and the followed states that belong to it, oldest first. */
  readonly states: readonly StreamState[];
  /** When a backup last saw the stream without the loss. An idle stream's backup is older than that. */
  readonly notBefore: string;
  /** When a backup or a restore had seen the loss at the latest. Undefined: none has. */
  readonly seenAt: string | undefined;
  readonly isPartlyRestored?: boolean | undefined;
  readonly audit?: AuditEvidence | undefined;
  /** Set if the accident was repeated: a time at or after its last event. */
  readonly repeatedAt?: string | undefined;
  /** An earlier restore has brought back this tail of the backup. */
  readonly earlierTail?: TailOfBackup | undefined;
}

export interface LossSearch {
  readonly stream: string;
  /** The newest source, if it is a backup of this very stream in the repository that gets the record. */
  readonly localBackup: RepositorySource | undefined;
  /** The stream as the job found it. */
  readonly before: StreamInfo | undefined;
  /** The job has created or replaced the stream. */
  readonly isRebuilt: boolean;
  /** A merge has found other messages under the sequences of its backup. The counters may not show that. */
  readonly hasDiverged?: boolean | undefined;
  /** The job finishes an interrupted replacement. */
  readonly resumesReplacement?: boolean | undefined;
  /** Set for the merge of a live queue or bucket. `open`: the recorded losses. */
  readonly findUnrecorded?:
    | ((last: StreamEntry, open: readonly FoundAccident[]) => Promise<readonly FoundAccident[]>)
    | undefined;
}

/** Counters do not show a mass deletion, so this takes the ones that the job's backups were chosen for. Pure. */
export function massDeletionFinder(sources: readonly BackupSource[]): LossSearch["findUnrecorded"] {
  const states = repositoryStates(sources);
  const deletions = states.flatMap(({ entry, deletedUpTo }, index) =>
    deletedUpTo === undefined ? [] : accident("messages-lost", entry, states.slice(index)),
  );
  return deletions.length > 0 ? async () => deletions.toReversed() : undefined;
}

/** The losses that a stream had when a job began, newest first, also one that no backup has seen. Throws the store's errors. */
export async function findLosses(backups: KnownBackups, search: LossSearch): Promise<readonly Loss[]> {
  const { stream, localBackup, before, isRebuilt, hasDiverged, resumesReplacement } = search;
  const read = backups.kind === "read" ? backups : undefined;
  const repository = read?.repository ?? localBackup?.repository;
  const last = read ? read.entries.get(keyOf({ account: read.account, stream })) : localBackup?.state.entry;
  if (!repository || !last) return [];
  const recorded = (await read?.accidents.stillOpen(last, { isRebuilt })) ?? [];
  const unrecorded = withoutReported((await search.findUnrecorded?.(last, recorded)) ?? [], recorded);
  const open = [...unrecorded, ...recorded];
  const reader = read?.losses ?? new LossReader(repository);
  const isUntouched = !read?.accidents.restoresOf(last).some(({ at }) => at > (open[0]?.backup ?? ""));
  const losses = await Array.fromAsync(open, async ({ backup, states, isPartlyRestored, audit }): Promise<Loss> => {
    const times = await reader.timesAround(last, states[0]?.entry.takenAt ?? backup, backup);
    const { lostBy, earlierTail } = notedOfLoss(read?.accidents.restoresOf(last) ?? [], { states });
    // Without a later backup, this one has the tail too if that is lost again.
    const isLostAgain = backup === last.takenAt && !before;
    const sightings = isLostAgain ? [times.seenAt] : [times.seenAt, lostBy];
    const seenAt = sightings.flatMap((time) => time ?? []).sort()[0];
    const notBefore = newestTime([backup, times.notBefore]);
    return {
      repository,
      backup,
      states,
      isPartlyRestored,
      audit,
      repeatedAt: await reader.lastRepeat(last, times, isUntouched && backup === open[0]?.backup ? before : undefined),
      seenAt,
      notBefore,
      earlierTail: isLostAgain ? undefined : earlierTail,
    };
  });
  if (unrecorded.length > 0) return losses;
  // A merge keeps all that a killed one has saved, and a replacement has deleted it on request.
  if (losses[0]?.backup === last.takenAt || (last.isSafety && (!isRebuilt || resumesReplacement))) return losses;
  const isExplained = read?.accidents.wasRestoredAfter(last);
  const divergesFromLast = hasDiverged && losses.length === 0 && localBackup?.state.entry.takenAt === last.takenAt;
  const isLost =
    !before || (!isExplained && (divergesFromLast || showsLoss(await repository.readRecord(last.record), before)));
  return isLost
    ? [
        {
          repository,
          backup: last.takenAt,
          states: [{ entry: last, relation: "before" }],
          notBefore: last.takenAt,
          seenAt: undefined,
          repeatedAt: await reader.lastRepeat(last, { notBefore: last.takenAt, seenAt: undefined }),
        },
        ...losses,
      ]
    : losses;
}

/** {@link findLosses} after a restore of another stream's backups. A deleted spare copy is no loss, as in a backup. */
export async function findTargetLosses(
  backups: KnownBackups & ReadBackups,
  search: Omit<LossSearch, "localBackup">,
): Promise<readonly Loss[]> {
  const { repository, entries, account } = backups;
  const last = entries.get(keyOf({ account, stream: search.stream }));
  const losses = await findLosses(backups, { ...search, localBackup: undefined });
  if (!last || losses.length === 0) return [];
  const isSpareCopy = !search.before && (await areSpareCopies(repository, [last], await listReports(repository)));
  return isSpareCopy ? [] : losses;
}

/**
 * The accepted deletion of a stream that was restored from an earlier point in time than its last backup. A release
 * removes the stream from the newest snapshots, so {@link findLosses} misses it, and the period that the later backups
 * cover would be reported as unrecoverable. Throws the store's errors.
 */
export async function findReleasedDeletion(
  backups: KnownBackups,
  { entry, chosenAt }: StreamState,
): Promise<JudgedLoss | undefined> {
  if (backups.kind !== "read" || chosenAt === undefined || backups.entries.has(keyOf(entry))) return undefined;
  const last = await backups.findLastEntry(entry, newestTime([entry.takenAt, chosenAt]));
  if (!last || wasPresent(last)) return undefined;
  const { repository } = backups;
  const [restored, deleted] = await Promise.all([
    repository.readRecord(entry.record),
    repository.readRecord(last.record),
  ]);
  // The backups of a later stream with the same name do not cover this one.
  if (restored.created !== deleted.created) return undefined;
  const backup = last.takenAt;
  const audit = last.losses?.findLast(({ backupAt }) => backupAt === backup)?.audit;
  return { backup, notBefore: backup, seenAt: observedAt(last), audit, isRead: false, verdict: "given-up" };
}

/** What the state of a stream alone shows. Its gaps are not listed, so only a purge up to a sequence counts. */
function showsLoss(record: StreamRecord, info: StreamInfo): boolean {
  const { messages, first_seq: first, last_seq: last } = info.state;
  const isPurgeVisible = !removesAcknowledged(info.config) && (messages === 0 || !overwritesMessages(info.config));
  const live = isPurgeVisible ? SequenceRanges.from(messages > 0 ? [[first, last]] : []) : undefined;
  return lossBetween(record, { info, live, at: currentDate().toISOString(), isRestored: false }) !== undefined;
}
