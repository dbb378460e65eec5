import { isDeepStrictEqual } from "node:util";
import { ignoring } from "../../errors.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Repository } from "../../repository/repository.ts";
import type { ComparedBackup, RestoredPart } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource, repositorySources, repositoryStates } from "../../source/repository-source.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { isBackupDamaged } from "../choose/is-backup-damaged.ts";
import type { EndedStream } from "../job/loss-review.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { nanosecondsOf } from "../merge/keys/plan-keys.ts";
import { classifyLoss, givenUpByTime } from "./classify-loss.ts";
import { countLostRevisions, countMissing, type Missing } from "./count-missing.ts";
import type { Loss } from "./find-losses.ts";
import { type LeftHistory, startOf, withHistory } from "./left-history.ts";
import { type LeftInBackup, sumLeft } from "./left-in-backup.ts";
import type { JudgedLoss } from "./report-losses.ts";

export type ComparedLoss = JudgedLoss & Loss;

/** `isRead`: the restore has read the last backup before the loss. */
type LossToCompare = Loss & { readonly isRead: boolean };

/**
 * Decides for each loss of one restored stream whether its messages are restored, were given up by the operator's choice
 * of an earlier point in time, or have to be counted on the server.
 */
export class LossComparer {
  readonly #job: RestoreJob;
  readonly #ended: EndedStream;
  /** Set if only the tail of the backup was restored. */
  readonly #omittedHistory: LeftHistory | undefined;
  /** Limits the restore by subject, sequence or time. */
  readonly #filter: MessageSelection | undefined;
  readonly #left: LeftInBackup | undefined;

  constructor(job: RestoreJob, ended: EndedStream, history?: LeftHistory, left?: LeftInBackup) {
    this.#left = left;
    this.#job = job;
    this.#ended = ended;
    this.#omittedHistory = history;
    this.#filter = job.choices.cut?.select;
  }

  async compareAll(openLosses: readonly Loss[], streamBeforeRestore: StreamInfo | undefined): Promise<ComparedLoss[]> {
    const losses = await Array.fromAsync(openLosses, async (loss) => {
      const isRead = this.#hasReadBackupOf(loss);
      const entry = isRead ? undefined : loss.states.at(-1)?.entry;
      const isDamaged = entry && (await isBackupDamaged(this.#job, loss.repository, entry));
      const previousAt = entry && (await findPreviousPinTime(loss.repository, entry));
      return { ...loss, isRead, previousAt, ...(isDamaged && { isDamaged }) };
    });
    const givenUpBackupTimes = this.#findGivenUpBackupTimes(losses, streamBeforeRestore);
    const filterHasEnd = this.#filter?.before !== undefined || this.#filter?.lastSequence !== undefined;
    const isPart = this.#isPartialRestore();
    const leftCount = this.#left ? sumLeft(this.#left) : 0;
    // The merge has counted these jobs as finished, but the loss may have taken them.
    const hasSkippedJobs = Boolean(this.#ended.plan.merge?.consumed);
    // Each backup has its own history of a bucket, and needs its own command.
    const splitsRevisions = Boolean(this.#left?.revisions) && losses.filter(({ isRead }) => isRead).length > 1;
    return await Array.fromAsync(losses, async (loss): Promise<ComparedLoss> => {
      const isAfterChosenEnd = givenUpBackupTimes.includes(loss.backup) || (loss.isRead && filterHasEnd);
      const isCounted = loss.isRead && this.#hasReadAllStates(loss) && this.#left !== undefined && !hasSkippedJobs;
      const verdict = classifyLoss({ isCounted, leftCount, isAfterChosenEnd, isPart });
      if (verdict === "incomplete" && splitsRevisions)
        return { ...loss, verdict: "compare", missing: await this.#countRevisions(loss) };
      if (verdict === "incomplete") return { ...loss, verdict, missing: { count: leftCount, unit: "message" } };
      if (verdict !== "compare") return { ...loss, verdict };
      return {
        ...loss,
        verdict,
        ...(await this.#compare(loss, { isAfterChosenEnd, isOnlyLoss: losses.length === 1 })),
      };
    });
  }

  /** The losses that a chosen point in time gives up, each identified by the time of the last backup before it. */
  #findGivenUpBackupTimes(
    losses: readonly LossToCompare[],
    streamBeforeRestore: StreamInfo | undefined,
  ): readonly string[] {
    const { plan, sources, done } = this.#ended;
    const wasCreatedOrReplaced = done !== undefined;
    const wasSkipped = plan.action === "skip" && !wasCreatedOrReplaced;
    if (wasSkipped) return [];
    const isBucketReverted = Boolean(plan.keys?.to);
    // Any other merge only adds what the stream had at the chosen time.
    const revertsWholeStream = !streamBeforeRestore || wasCreatedOrReplaced || isBucketReverted;
    return givenUpByTime({ losses, chosenAt: findChosenTime(sources), goesBack: revertsWholeStream });
  }

  /** What a partial restore has omitted from its own backup. Undefined if one of the losses accounts for that already. */
  async countOmitted(losses: readonly ComparedLoss[]): Promise<Missing | undefined> {
    const isCountedByLoss = losses.some(({ isRead, isOfTail }) => isRead || isOfTail);
    if (!this.#isPartialRestore() || isCountedByLoss) return undefined;
    return this.#omittedHistory?.missing ?? (await this.#count(withHistory(this.#ended.sources), { isRead: true }));
  }

  /** Undefined for a backup that was restored in full, because the record of the restore lists that anyway. */
  toRecord({
    backup: lastBackupTime,
    states,
    verdict,
    missing,
    isRead,
    isOfTail,
  }: ComparedLoss): ComparedBackup | undefined {
    if (verdict === "back" && !this.#job.choices.cut) return undefined;
    // A record names backups by their times. A state from a continuous backup also names its base backup.
    const times = states.flatMap(({ entry }) => [entry.record.followed?.since ?? [], entry.takenAt].flat());
    const backupTimes = [...new Set(times.filter((time) => time <= lastBackupTime))];
    if (!missing || missing.count === 0) return { backups: backupTimes, missing: 0 };

    // The next undo of a queue must not restore the jobs that workers have finished since this one.
    const minFirstSequence = Math.max(startOf(this.#ended.sources), verdict === "incomplete" ? 1 : 0);
    const part = this.#restoredPart(minFirstSequence);
    const tail = this.#omittedHistory?.tail;
    const isOnlyDamageMissing = isRead && this.#hasSkippedDamage() && !this.#hasOmittedReadableData();
    return {
      backups: backupTimes,
      missing: missing.count,
      ...(isRead && { isPart: true, part }),
      ...(isOnlyDamageMissing && { isSalvaged: true }),
      ...(isOfTail && tail && { isPart: true, tail }),
    };
  }

  /** Counts the messages of a loss that are still missing. `isOfTail`: this restore left out that backup's history. */
  async #compare(
    loss: LossToCompare,
    { isAfterChosenEnd, isOnlyLoss }: { readonly isAfterChosenEnd: boolean; readonly isOnlyLoss: boolean },
  ): Promise<Pick<ComparedLoss, "missing" | "isOfTail">> {
    const { sources } = this.#ended;
    const { isRead, earlierTail } = loss;
    const isTailRestore = startOf(sources) > 0;
    // The tail may be from the loss's own backup, or from an earlier point in time.
    const isOfTail = isTailRestore && (isAfterChosenEnd || coversBackupOf(loss, sources[0] as BackupSource));
    const missingHistory = this.#omittedHistory?.missing;
    if (isOfTail && missingHistory?.count) return { missing: missingHistory, isOfTail };

    // A tail that an earlier run restored is in a later backup, whose own loss counts it.
    const countsOnlyHistory = earlierTail && !isRead && !isOnlyLoss;
    let select: MessageSelection | undefined;
    if (countsOnlyHistory) select = { lastSequence: earlierTail.firstSequence - 1 };
    else if (isAfterChosenEnd) select = this.#upToChosenEnd();
    const backups = repositorySources(loss.repository, loss.states);
    const missing = await this.#count(backups, { isRead, select });
    await Promise.all(backups.map((backup) => backup.close()));
    return { missing, isOfTail };
  }

  async #countRevisions({ repository, states }: Loss): Promise<Missing> {
    const { context, session } = this.#job;
    const backups = repositorySources(repository, states);
    const comparison = { stream: this.#ended.plan.stream, backups, select: undefined, parts: [] };
    const count = await countLostRevisions(context, session, comparison).catch(ignoring());
    await Promise.all(backups.map((backup) => backup.close()));
    return { count: count ?? null, unit: "message", isRevisions: true };
  }

  /** A comparison that fails gives a count of null, which keeps the loss open. */
  async #count(
    backups: readonly BackupSource[],
    { isRead, select }: { readonly isRead: boolean; readonly select?: MessageSelection | undefined },
  ): Promise<Missing> {
    const { context, session } = this.#job;
    const parts = this.#hiddenParts(backups, isRead);
    const comparison = { stream: this.#ended.plan.stream, backups, select, parts };
    const missing = await countMissing(context, session, comparison).catch(ignoring());
    return missing ?? { count: null, unit: "message" };
  }

  /** Restored parts that a comparison cannot see: a queue deletes finished jobs. */
  #hiddenParts(backups: readonly BackupSource[], isRead: boolean): readonly RestoredPart[] {
    const { config, merge } = this.#ended.plan;
    if (!removesAcknowledged(config)) return [];
    // Only a merge keeps what earlier restores have written.
    const earlierParts = merge ? repositoryStates(backups).flatMap(({ restoredParts = [] }) => restoredParts) : [];
    const part = isRead && this.#filter && this.#restoredPart();
    return part ? [...earlierParts, part] : earlierParts;
  }

  /**
   * The selection of which this restore has stored every message: its filter, without what had no room. Undefined if
   * it has neither a filter nor a start, or if it may have left out other messages.
   */
  #restoredPart(minFirstSequence = 0): RestoredPart | undefined {
    const { missing = 0, lastSequence: lastWithoutRoom = 0 } = this.#left ?? {};
    if (missing > 0 || this.#ended.plan.merge?.consumed) return undefined;
    const afterLeft = lastWithoutRoom > 0 ? lastWithoutRoom + 1 : 0;
    const firstSequence = Math.max(minFirstSequence, afterLeft, this.#filter?.firstSequence ?? 0);
    const selection = firstSequence > 0 ? { ...this.#filter, firstSequence } : this.#filter;
    return selection && toRestoredPart(selection);
  }

  #upToChosenEnd(): MessageSelection {
    const { plan, sources } = this.#ended;
    // A time that was chosen for some keys gives up nothing of the other keys.
    const chosenAt = plan.keys ? undefined : findChosenTime(sources);
    const chosenNs = chosenAt === undefined ? undefined : nanosecondsOf(new Date(chosenAt));
    return { before: this.#filter?.before ?? chosenNs, lastSequence: this.#filter?.lastSequence };
  }

  /** Neither a skipped stream nor the undo of a consumer restores a whole backup. */
  #hasReadBackupOf(loss: Loss): boolean {
    const { plan, sources, done } = this.#ended;
    const isConsumerUndo = plan.merge?.moved?.isAlone === true || this.#job.choices.missed !== undefined;
    const hasUsedSources = Boolean(done ?? plan.merge ?? plan.keys) && !isConsumerUndo;
    return hasUsedSources && sources.some((source) => coversBackupOf(loss, source));
  }

  /** Each followed state of a loss can have messages that the others lack. */
  #hasReadAllStates({ states }: Loss): boolean {
    const read = repositoryStates(this.#ended.sources);
    const isRead = ({ entry }: StreamState): boolean =>
      read.some((state) => isDeepStrictEqual(state.entry.record, entry.record));
    return states.length === 1 || states.every(isRead);
  }

  /** Whether the restore has left out anything other than the messages after a chosen end. */
  #isPartialRestore(): boolean {
    return this.#hasSkippedDamage() || this.#hasOmittedReadableData();
  }

  #hasSkippedDamage(): boolean {
    return this.#ended.sources.some((source) => source instanceof RepositorySource && source.hasLostMessages);
  }

  #hasOmittedReadableData(): boolean {
    const { hasFailures = false, sources } = this.#ended;
    const { before: _endTime, lastSequence: _endSequence, ...filters } = this.#filter ?? {};
    const isFiltered = Object.values(filters).some((filter) => filter !== undefined);
    const selectsKeys = Boolean(this.#job.choices.bucket?.keys?.length);
    const isTail = startOf(sources) > 0;
    return isFiltered || selectsKeys || isTail || hasFailures;
  }
}

/** Whether a source has every message of the last backup before a loss. */
function coversBackupOf({ backup: lastBackupTime, states }: Loss, source: BackupSource): boolean {
  if (!(source instanceof RepositorySource) || source.state.seenUntil) return false;
  const { takenAt, record } = source.state.entry;
  // The backups of an unchanged stream share one stream record, but each has its own time.
  const lastRecord = states.findLast(({ entry }) => entry.takenAt <= lastBackupTime)?.entry.record;
  return takenAt === lastBackupTime || isDeepStrictEqual(record, lastRecord);
}

/** An unreadable record may have any pin, so its own time stands in. */
async function findPreviousPinTime(repository: Repository, entry: StreamEntry): Promise<string | undefined> {
  const record = await repository.readRecord(entry.record).catch(ignoring());
  if (!record) return entry.takenAt;
  const [pin] = record.before;
  return pin && (pin.restoredAt ?? pin.pinnedAt ?? pin.takenAt);
}

const findChosenTime = (sources: readonly BackupSource[]): string | undefined =>
  repositoryStates(sources).find(({ chosenAt }) => chosenAt)?.chosenAt;

const toRestoredPart = ({ subjects, firstSequence, lastSequence, before }: MessageSelection): RestoredPart => ({
  subjects,
  firstSequence,
  lastSequence,
  before: before?.toString(),
});
