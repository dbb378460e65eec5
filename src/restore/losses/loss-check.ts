import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import type { ComparedBackup } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { currentDate } from "../../system/context.ts";
import type { EndedStream, LossReview, ReviewedStream } from "../job/loss-review.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { LossReport } from "../plan/loss-report.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { findLosses, type KnownBackups, type Loss } from "./find-losses.ts";
import { type LeftHistory, leftHistory, lossOfHistory } from "./left-history.ts";
import { LossComparer } from "./loss-comparer.ts";
import { type Missing, reportLosses, type StreamFacts } from "./report-losses.ts";

/** How the restored stream relates to the backups in the repository. */
interface RestoreOrigin {
  /** The newest source of the restore. */
  readonly source: BackupSource;
  /** The same source, unless it is a directory. */
  readonly backup: RepositorySource | undefined;
  /** The same source, if it is also from this site and account. */
  readonly localBackup: RepositorySource | undefined;
  readonly isFromOtherAccount: boolean;
}

/**
 * Runs after each stream of a job, and works out which of the stream's losses are resolved. The result is a report for
 * the operator, and a `ComparedBackup` for each loss, which goes into the record of the restore.
 *
 * A record with `missing: 0` closes its loss, and retention may then delete the backup. So a failure here must never
 * look like "nothing is missing".
 */
export class LossCheck implements LossReview {
  readonly #job: RestoreJob;
  readonly #backups: KnownBackups;
  readonly #target: RestoreTarget;
  readonly #startedAt: string;

  /** `backups` and `target` are the repository and the account before the job changed anything. */
  constructor(job: RestoreJob, backups: KnownBackups, target: RestoreTarget) {
    this.#job = job;
    this.#backups = backups;
    this.#target = target;
    this.#startedAt = currentDate(job.context).toISOString();
  }

  /**
   * `isRecorded`: the result is stored in the repository. `ended.done` is set if the stream was created or replaced.
   */
  async of(ended: EndedStream, isRecorded: boolean): Promise<ReviewedStream> {
    const { plan, sources } = ended;
    const origin = this.#findOrigin(ended);
    if (!origin) return { report: undefined, compared: [] };

    const before = this.#streamBeforeRestore(ended);
    const openLosses = await this.#findOpenLosses(ended, origin, before);
    // The older messages that a tail restore has left in the backup, if any.
    const history = await leftHistory(this.#job, ended);
    const comparer = new LossComparer(this.#job, ended, history);
    const losses = await comparer.compareAll(openLosses ?? [], before);
    const leftInSource = await comparer.countLeftInSource(losses);
    const historyLoss = await this.#openHistoryLoss(origin, history, leftInSource);
    const unreadable = await countUnreadable(sources);

    const report = reportLosses({
      ...ended,
      // A merge counts its messages when it plans, before it finds that some are damaged.
      returned: plan.merge ? Math.max(0, ended.returned - unreadable) : ended.returned,
      before,
      losses,
      isRecorded,
      leftInSource,
      tail: history?.tail,
      isHistoryOpen: isRecorded && origin.localBackup !== undefined && historyLoss !== undefined,
      isChecked: openLosses !== undefined && this.#backups.kind !== "unreadable",
      startedAt: this.#startedAt,
      endedAt: currentDate(this.#job.context).toISOString(),
      unreadable,
      source: await this.#describeSource(origin, sources),
      typedName: this.#nameInCommands(plan.stream, origin),
    });
    const records = losses.flatMap((loss) => comparer.toRecord(loss) ?? []);
    if (historyLoss) records.push(historyLoss);
    // The undo of a consumer restores no messages, so it reports only if it has come across a loss.
    const isConsumerUndo = plan.merge?.moved?.isAlone === true;
    const isWorthReporting = !isConsumerUndo || report.onlyInBackup.length > 0;
    return { report: isWorthReporting ? report : undefined, compared: this.#withLossTime(records, report) };
  }

  /** Undefined for a restore under another name, which resolves no loss. */
  #findOrigin({ plan, sources }: EndedStream): RestoreOrigin | undefined {
    const source = sources.at(-1);
    if (!source || this.#job.choices.as !== undefined) return undefined;
    if (source.stream && source.stream !== plan.stream) return undefined;
    const backup = source instanceof RepositorySource ? source : undefined;
    const isFromOtherAccount =
      backup !== undefined && this.#backups.kind === "read" && backup.state.entry.account !== this.#backups.account;
    const isLocal = this.#job.log.ownRepository !== undefined && !isFromOtherAccount;
    return { source, backup, localBackup: isLocal ? backup : undefined, isFromOtherAccount };
  }

  #streamBeforeRestore({ plan, done }: EndedStream): StreamInfo | undefined {
    const wasMissing = done !== undefined && plan.action !== "replace";
    return wasMissing ? undefined : targetStreams(this.#target).byName.get(plan.stream);
  }

  /** Undefined if the repository cannot be read. */
  async #findOpenLosses(
    { plan, done }: EndedStream,
    { localBackup, isFromOtherAccount }: RestoreOrigin,
    before: StreamInfo | undefined,
  ): Promise<readonly Loss[] | undefined> {
    if (isFromOtherAccount) return [];
    const search = { stream: plan.stream, localBackup, before, isRebuilt: done !== undefined };
    return await findLosses(this.#backups, search).catch(ignoring());
  }

  /** The older messages that a tail restore leaves in the backup become an open loss of their own. */
  async #openHistoryLoss(
    { backup }: RestoreOrigin,
    history: LeftHistory | undefined,
    missing: Missing | undefined,
  ): Promise<ComparedBackup | undefined> {
    if (!history || !backup) return undefined;
    return await lossOfHistory(this.#job, backup, { ...history, missing }).catch(ignoring());
  }

  /** After a partial restore the stream no longer shows when the loss happened, so the record has to. */
  #withLossTime(records: readonly ComparedBackup[], { inNoBackup }: LossReport): ComparedBackup[] {
    const lostBy = inNoBackup.length === 1 ? inNoBackup[0]?.until : this.#startedAt;
    return records.map((record) => (record.isPart ? { ...record, lostBy } : record));
  }

  async #describeSource(
    { source, backup, localBackup }: RestoreOrigin,
    [oldest]: readonly BackupSource[],
  ): Promise<StreamFacts["source"]> {
    const directory = backup ? undefined : await source.describe().catch(ignoring());
    return {
      location: source.location,
      state: backup?.state,
      oldest: oldest instanceof RepositorySource ? oldest.state.entry.takenAt : undefined,
      lastTime: directory?.facts.lastTime ?? null,
      canUndo: localBackup !== undefined,
      sites: backup && crossSiteNames(backup.repository),
      isAlone: !backup && this.#backups.kind !== "read",
    };
  }

  /** Credentials for a whole site reach every account, so a suggested command has to name the account. */
  #nameInCommands(stream: string, { backup }: RestoreOrigin): string {
    const hasSiteCredentials = this.#job.session.api.account !== undefined;
    return backup && hasSiteCredentials ? `${backup.state.entry.account}/${stream}` : stream;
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
