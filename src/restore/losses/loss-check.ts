import { ignoring } from "../../errors.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { noTime } from "../../jetstream/config-fields.ts";
import type { Repository } from "../../repository/repository.ts";
import type { ComparedBackup } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { isSetAside, RepositorySource, repositoryStates } from "../../source/repository-source.ts";
import { currentDate } from "../../system/context.ts";
import type { EndedStream, LossReview, ReviewedStream } from "../job/loss-review.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { emptyReport, joinReports, type LossReport, lacksWantedData, uncheckedReport } from "../plan/loss-report.ts";
import type { RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import type { Missing } from "./count-missing.ts";
import {
  findLosses,
  findReleasedDeletion,
  findTargetLosses,
  type KnownBackups,
  type Loss,
  massDeletionFinder,
} from "./find-losses.ts";
import { type LeftHistory, leftHistory, lossOfHistory } from "./left-history.ts";
import { countLeftInBackup, type LeftInBackup, sumLeft } from "./left-in-backup.ts";
import { type ComparedLoss, LossComparer } from "./loss-comparer.ts";
import { QueueLosses } from "./queue-losses.ts";
import { hadLoss, reportLosses, type StreamFacts, withTargetLosses } from "./report-losses.ts";

/** How the restored stream relates to the backups in the repository. */
interface RestoreOrigin {
  readonly newestSource: BackupSource;
  /** `newestSource`, unless it is a directory. */
  readonly repositoryBackup: RepositorySource | undefined;
  /** It is a repository backup of this site and account. */
  readonly isLocal: boolean;
  readonly isFromOtherAccount: boolean;
}

/** What a restored stream still lacks. */
interface Comparison {
  readonly streamBeforeRestore: StreamInfo | undefined;
  /** False if the repository cannot be read, so that `priorLosses` may be incomplete. */
  readonly isChecked: boolean;
  /** The losses that were open before the restore, each with what is still missing. */
  readonly priorLosses: readonly ComparedLoss[];
  /** What a partial restore has omitted from its own backup, unless one of `priorLosses` counts that. */
  readonly omitted: Missing | undefined;
  /** What the stream lacks of the backups that were read. Undefined: none was read, or the comparison has failed. */
  readonly left: LeftInBackup | undefined;
  /** Set if only the tail was restored. */
  readonly tail: LeftHistory["tail"] | undefined;
  /** The history that a tail restore has omitted is recorded as a new loss. */
  readonly isHistoryNewLoss: boolean;
  /** The stored form of the prior losses and the new one. */
  readonly records: readonly ComparedBackup[];
}

/**
 * Runs after each stream of a job, and works out which of the stream's losses are resolved. The result is a report for
 * the operator, and a `ComparedBackup` for each loss, which is the record that the repository stores.
 *
 * A record with `missing: 0` closes its loss, and retention may then delete the backup. So a failure here must never
 * look like "nothing is missing".
 */
export class LossCheck implements LossReview {
  readonly #job: RestoreJob;
  readonly #backups: KnownBackups;
  readonly #target: RestoreTarget;
  readonly #startedAt: string;
  readonly #queueLosses: QueueLosses | undefined;

  /** `backups` and `target` are the repository and the account before the job changed anything. */
  constructor(job: RestoreJob, backups: KnownBackups, target: RestoreTarget) {
    this.#job = job;
    this.#backups = backups;
    this.#target = target;
    this.#startedAt = currentDate(job.context).toISOString();
    this.#queueLosses = backups.kind === "read" ? new QueueLosses(backups) : undefined;
  }

  async beforeCountersChange(plan: RestorePlan): Promise<void> {
    await this.#queueLosses?.saveEvidence(plan);
  }

  /** `isRecorded`: the caller will store the records in the repository. */
  async of(ended: EndedStream, isRecorded: boolean): Promise<ReviewedStream> {
    const origin = this.#findOrigin(ended);
    const reviewed = origin ? await this.#review(ended, origin, isRecorded) : { report: undefined, compared: [] };
    const isOfOtherStream = !origin || (origin.repositoryBackup !== undefined && !origin.isLocal);
    return isOfOtherStream && isRecorded ? await this.#reviewTarget(ended, reviewed) : reviewed;
  }

  /**
   * The next backup takes the record of a restore as the explanation of any change. So a restore from another site,
   * account or name must record what the target lacks of its own backups, or it would hide that loss.
   */
  async #reviewTarget(ended: EndedStream, reviewed: ReviewedStream): Promise<ReviewedStream> {
    const backups = this.#backups;
    if (backups.kind === "sources") return reviewed;
    const { plan, sources, done, returned, resumesReplacement } = ended;
    const { stream } = plan;
    const before = this.#streamBeforeRestore(ended);
    const findUnrecorded = before && this.#queueLosses?.finderFor({ ...ended, sources: [] });
    const search = { stream, before, isRebuilt: done !== undefined, resumesReplacement, findUnrecorded };
    const found = backups.kind === "read" ? await findTargetLosses(backups, search).catch(ignoring()) : undefined;
    const isReportedUnchecked = backups.kind === "unreadable" && reviewed.report !== undefined;
    if (found?.length === 0 || isReportedUnchecked) return reviewed;
    const report = reviewed.report ?? { ...emptyReport, back: [{ stream, count: returned, unit: "message" }] };
    if (!found || backups.kind !== "read")
      return { ...reviewed, report: joinReports([report, uncheckedReport(stream, suggested`relight status`)]) };

    // Without sources, no loss counts as restored, or as given up by a time in the other stream's history.
    const comparer = new LossComparer(this.#job, { ...ended, sources: [] });
    const losses = await comparer.compareAll(found, before);
    const newestSource = sources.at(-1);
    const facts = {
      plan,
      before,
      losses,
      startedAt: this.#startedAt,
      typedName: this.#job.session.api.account === undefined ? stream : `${backups.account}/${stream}`,
      site: newestSource instanceof RepositorySource ? crossSiteNames(newestSource.repository)?.to : undefined,
    };
    const comparedInTarget = losses.flatMap((loss) => comparer.toRecord(loss) ?? []);
    return { ...reviewed, report: withTargetLosses(report, facts), comparedInTarget };
  }

  async #review(ended: EndedStream, origin: RestoreOrigin, isRecorded: boolean): Promise<ReviewedStream> {
    const comparison = await this.#compare(ended, origin);
    const report = await this.#buildReport(ended, origin, comparison, isRecorded);

    // The undo of a consumer is about no loss, so it reports only if it has come across a loss.
    const isWorthReporting = !this.#isConsumerUndo(ended) || report.onlyInBackup.length > 0;
    // The delivery of a backlog must not close another loss, even if max_age has passed for its messages.
    const records = this.#job.choices.missed ? [] : comparison.records;
    const { isChecked, left } = comparison;
    const mayLackMessages = left === undefined || sumLeft(left) > 0 || Boolean(ended.plan.merge?.consumed);
    return {
      report: isWorthReporting ? report : undefined,
      compared: this.#withLossTime(records, report),
      // No record of a comparison keeps a loss open that is of another site or account, or that could not be read.
      isIncomplete: (!origin.isLocal && lacksWantedData(report)) || (!isChecked && mayLackMessages),
    };
  }

  #isConsumerUndo({ plan }: EndedStream): boolean {
    return plan.merge?.moved?.isAlone === true || this.#job.choices.missed !== undefined;
  }

  /** Whether the request is for all that the stream has lost, and not for a part, a point in time or a consumer. */
  #wantsAll(ended: EndedStream): boolean {
    const hasChosenTime = repositoryStates(ended.sources).some(({ chosenAt }) => chosenAt !== undefined);
    return !hasChosenTime && !this.#selectsPart(ended);
  }

  /** A snapshot selects the backup that a merge reads. Unlike a time, it does not ask for an earlier state. */
  #mergesWholeSnapshot(ended: EndedStream): boolean {
    const hasChosenSnapshot = repositoryStates(ended.sources).some(({ chosenSnapshot }) => chosenSnapshot);
    return this.#job.choices.ifExists === "merge" && hasChosenSnapshot && !this.#selectsPart(ended);
  }

  #selectsPart(ended: EndedStream): boolean {
    const { cut, start, bucket, ifExists } = this.#job.choices;
    const isSkipped = ifExists === "skip" && !ended.done;
    const isFiltered = Boolean(cut?.select || start || bucket?.keys?.length || bucket?.to);
    return isFiltered || isSkipped || this.#isConsumerUndo(ended);
  }

  async #compare(ended: EndedStream, origin: RestoreOrigin): Promise<Comparison> {
    const streamBeforeRestore = this.#streamBeforeRestore(ended);
    const searchResult = await this.#findPriorLosses(ended, origin, streamBeforeRestore);
    const history = await leftHistory(this.#job, ended);
    const lossCount = searchResult?.length ?? 0;
    // The keys of an intact bucket are rewritten and purged all day, which is no loss of its history.
    const isIntactBucket = ended.plan.keys && !hadLoss({ ...ended, before: streamBeforeRestore }, lossCount);
    const left = isIntactBucket ? undefined : await countLeftInBackup(this.#job, ended);
    const comparer = new LossComparer(this.#job, ended, history, left);
    const priorLosses = await comparer.compareAll(searchResult ?? [], streamBeforeRestore);
    const records = priorLosses.flatMap((loss) => comparer.toRecord(loss) ?? []);

    const omitted = await comparer.countOmitted(priorLosses);
    const historyRecord = await this.#buildHistoryRecord(ended, origin, history, omitted);
    if (historyRecord) records.push(historyRecord);
    return {
      streamBeforeRestore,
      isChecked: searchResult !== undefined && this.#backups.kind !== "unreadable",
      priorLosses,
      omitted,
      left,
      tail: history?.tail,
      isHistoryNewLoss: historyRecord !== undefined,
      records,
    };
  }

  async #buildReport(
    ended: EndedStream,
    origin: RestoreOrigin,
    comparison: Comparison,
    isRecorded: boolean,
  ): Promise<LossReport> {
    const { plan, sources, returned: restoredCount } = ended;
    const unreadable = await countUnreadable(sources);
    // It is only reported. A stored comparison could reopen the loss.
    const { repositoryBackup, isLocal } = origin;
    const releasedDeletion =
      repositoryBackup && isLocal && !comparison.streamBeforeRestore
        ? await findReleasedDeletion(this.#backups, repositoryBackup.state).catch(ignoring())
        : undefined;
    return reportLosses({
      ...ended,
      // A merge counts its messages when it plans, before it finds that some are damaged.
      returned: plan.merge ? Math.max(0, restoredCount - unreadable) : restoredCount,
      before: comparison.streamBeforeRestore,
      losses: releasedDeletion ? [releasedDeletion] : comparison.priorLosses,
      isRecorded,
      leftInSource: comparison.omitted,
      left: comparison.left,
      wantsAll: this.#wantsAll(ended),
      wantsWholeStream: this.#mergesWholeSnapshot(ended),
      undoesRemoval: this.#job.choices.removals !== undefined,
      tail: comparison.tail,
      isHistoryOpen: isRecorded && origin.isLocal && comparison.isHistoryNewLoss,
      isChecked: comparison.isChecked,
      startedAt: this.#startedAt,
      endedAt: currentDate(this.#job.context).toISOString(),
      unreadable,
      source: await this.#describeSource(origin, sources),
      typedName: this.#nameInCommands(plan.stream, origin),
    });
  }

  /** Undefined for a restore under another name. */
  #findOrigin({ plan, sources }: EndedStream): RestoreOrigin | undefined {
    const newestSource = sources.at(-1);
    if (!newestSource || this.#job.choices.as !== undefined) return undefined;
    if (newestSource.stream && newestSource.stream !== plan.stream) return undefined;
    const repositoryBackup = newestSource instanceof RepositorySource ? newestSource : undefined;
    const isFromOtherAccount =
      repositoryBackup !== undefined &&
      this.#backups.kind === "read" &&
      repositoryBackup.state.entry.account !== this.#backups.account;
    const isLocal = repositoryBackup !== undefined && this.#job.log.ownRepository !== undefined && !isFromOtherAccount;
    return { newestSource, repositoryBackup, isLocal, isFromOtherAccount };
  }

  #streamBeforeRestore({ plan, done }: EndedStream): StreamInfo | undefined {
    const wasCreatedOrReplaced = done !== undefined;
    const wasMissing = wasCreatedOrReplaced && plan.action !== "replace";
    return wasMissing ? undefined : targetStreams(this.#target).byName.get(plan.stream);
  }

  /** Undefined if the repository cannot be read. */
  async #findPriorLosses(
    ended: EndedStream,
    { repositoryBackup: localBackup, isLocal }: RestoreOrigin,
    before: StreamInfo | undefined,
  ): Promise<readonly Loss[] | undefined> {
    if (localBackup && !isLocal) return [];
    const { plan, done, resumesReplacement } = ended;
    const hasDiverged = plan.merge?.found === "went-back";
    const search = {
      stream: plan.stream,
      localBackup,
      before,
      isRebuilt: done !== undefined,
      hasDiverged,
      resumesReplacement,
      findUnrecorded: before && (this.#queueLosses?.finderFor(ended) ?? massDeletionFinder(ended.sources)),
    };
    return await findLosses(this.#backups, search).catch(ignoring());
  }

  async #buildHistoryRecord(
    { done }: EndedStream,
    { repositoryBackup, isLocal }: RestoreOrigin,
    history: LeftHistory | undefined,
    missing: Missing | undefined,
  ): Promise<ComparedBackup | undefined> {
    if (!history || !repositoryBackup) return undefined;
    const safetySnapshot = isLocal ? done?.safetySnapshot : undefined;
    return await lossOfHistory(this.#job, repositoryBackup, { ...history, missing }, safetySnapshot).catch(ignoring());
  }

  /** After a partial restore the stream no longer shows when the loss happened, so the record has to. */
  #withLossTime(records: readonly ComparedBackup[], { inNoBackup: gaps }: LossReport): ComparedBackup[] {
    // A gap is a period that no backup covers, and ends when its loss had happened at the latest. Several gaps cannot be
    // matched to the records, so the start of the restore serves as an upper bound for all of them.
    const lostBy = gaps.length === 1 ? gaps[0]?.until : this.#startedAt;
    return records.map((record) => (record.isPart ? { ...record, lostBy } : record));
  }

  async #describeSource(
    { newestSource, repositoryBackup, isLocal, isFromOtherAccount }: RestoreOrigin,
    sources: readonly BackupSource[],
  ): Promise<StreamFacts["source"]> {
    const [oldest] = sources;
    const directory = repositoryBackup ? undefined : await newestSource.describe().catch(ignoring());
    const lastTime = directory?.facts.lastTime ?? null;
    return {
      location: newestSource.location,
      state: repositoryBackup?.state,
      oldest: oldest instanceof RepositorySource ? oldest.state.entry.takenAt : undefined,
      // A server reports the year 1 as the last time of a stream that has never had a message.
      lastTime: lastTime === noTime ? null : lastTime,
      canUndo: isLocal,
      isSetAside: isSetAside(newestSource),
      isLostInOtherAccount:
        isFromOtherAccount && repositoryStates(sources).some(({ relation }) => relation === "before"),
      sites: repositoryBackup && crossSiteNames(repositoryBackup.repository),
      isAlone: !repositoryBackup && this.#backups.kind !== "read",
    };
  }

  /** A plain name means the connected account's stream, and credentials for a whole site reach every account. */
  #nameInCommands(stream: string, { repositoryBackup, isFromOtherAccount }: RestoreOrigin): string {
    const needsAccount = isFromOtherAccount || this.#job.session.api.account !== undefined;
    return repositoryBackup && needsAccount ? `${repositoryBackup.state.entry.account}/${stream}` : stream;
  }
}

/** How many damaged messages the restore has skipped. Backups overlap, so their counts are not added up. */
async function countUnreadable(sources: readonly BackupSource[]): Promise<number> {
  const backups = sources.filter((source) => source instanceof RepositorySource);
  const counts = await Promise.all(backups.map((backup) => backup.countLostMessages().catch(() => 0)));
  return Math.max(0, ...counts);
}

function crossSiteNames({ site, target }: Repository): StreamFacts["source"]["sites"] {
  if (!site || !target.site || target.site.number === site.number) return undefined;
  return { from: site.name, to: target.site.name };
}
