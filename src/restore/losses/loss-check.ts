import { isDeepStrictEqual } from "node:util";
import { ignoring } from "../../errors.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Repository } from "../../repository/repository.ts";
import type { ComparedBackup, RestoredPart, TailOfBackup } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource, repositorySources } from "../../source/repository-source.ts";
import { currentDate } from "../../system/context.ts";
import type { EndedStream, LossReview, ReviewedStream } from "../job/loss-review.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { nanosecondsOf } from "../merge/keys/plan-keys.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { classifyLoss, givenUpByTime } from "./classify-loss.ts";
import { type Comparison, countMissing } from "./count-missing.ts";
import { findLosses, type KnownBackups, type Loss } from "./find-losses.ts";
import { leftHistory, lossOfHistory, startOf, withHistory } from "./left-history.ts";
import { type JudgedLoss, type Missing, reportLosses, type StreamFacts } from "./report-losses.ts";

/** After each stream of a job, compares the server with the last backup before each of its losses. */
export class LossCheck implements LossReview {
  readonly #job: RestoreJob;
  readonly #known: KnownBackups;
  readonly #target: RestoreTarget;
  readonly #startedAt: string;

  /** `target`: the account before any change. */
  constructor(job: RestoreJob, known: KnownBackups, target: RestoreTarget) {
    this.#job = job;
    this.#known = known;
    this.#target = target;
    this.#startedAt = currentDate(job.context).toISOString();
  }

  async of(ended: EndedStream, isRecorded: boolean): Promise<ReviewedStream> {
    const { plan, sources } = ended;
    const { stream } = plan;
    const { log, session } = this.#job;
    const source = sources.at(-1);
    const isCopy = this.#job.choices.as !== undefined || (source?.stream || stream) !== stream;
    if (!source || isCopy) return { report: undefined, compared: [] };
    const wasMissing = ended.done && plan.action !== "replace";
    const before = wasMissing ? undefined : targetStreams(this.#target).byName.get(stream);
    const newest = source instanceof RepositorySource ? source : undefined;
    const isOfOtherAccount =
      newest && this.#known.kind === "read" && newest.state.entry.account !== this.#known.account;
    const own = log.ownRepository && !isOfOtherAccount ? newest : undefined;
    const search = { stream, own, before, isRebuilt: ended.done !== undefined };
    const losses = isOfOtherAccount ? [] : await findLosses(this.#known, search).catch(ignoring());
    const history = await leftHistory(this.#job, ended);
    const judged = await this.#judge(ended, losses ?? [], before, history?.missing);
    // Without a loss, a cut still leaves messages in the backup that was read.
    const isCutUnjudged = this.#isPart(ended) && !judged.some(({ isRead, isOfTail }) => isRead || isOfTail);
    const leftInSource = isCutUnjudged
      ? (history?.missing ?? (await this.#count(this.#comparison(ended, withHistory(sources), true))))
      : undefined;
    const newLoss =
      history &&
      newest &&
      (await lossOfHistory(this.#job, newest, { ...history, missing: leftInSource }).catch(ignoring()));
    const counts = sources.map((one) => (one instanceof RepositorySource ? one.countLostMessages().catch(() => 0) : 0));
    const unreadable = Math.max(0, ...(await Promise.all(counts)));
    const report = reportLosses({
      ...ended,
      // A merge has counted before it met the damage.
      returned: plan.merge ? Math.max(0, ended.returned - unreadable) : ended.returned,
      before,
      losses: judged,
      isRecorded,
      leftInSource,
      tail: history?.tail,
      isHistoryOpen: isRecorded && own !== undefined && newLoss !== undefined,
      isChecked: losses !== undefined && this.#known.kind !== "unreadable",
      startedAt: this.#startedAt,
      endedAt: currentDate(this.#job.context).toISOString(),
      unreadable,
      source: {
        location: source.location,
        state: newest?.state,
        oldest: sources[0] instanceof RepositorySource ? sources[0].state.entry.takenAt : undefined,
        lastTime: newest ? null : ((await source.describe().catch(ignoring()))?.facts.lastTime ?? null),
        canUndo: own !== undefined,
        sites: newest && sitesOf(newest.repository),
        isAlone: !newest && this.#known.kind !== "read",
      },
      // The flags of a site lead to every account, so a command has to name it.
      typedName: newest && session.api.account !== undefined ? `${newest.state.entry.account}/${stream}` : stream,
    });
    // The undo of a consumer brings no message back, so only a loss that it has come across is worth a report.
    const isNews = !plan.merge?.moved?.isAlone || report.onlyInBackup.length > 0;
    const compared = [
      ...judged.flatMap((one) => this.#recordOf(one, sources, history?.tail)),
      ...(newLoss ? [newLoss] : []),
    ];
    const lostBy = report.inNoBackup.length === 1 ? report.inNoBackup[0]?.until : this.#startedAt;
    return {
      report: isNews ? report : undefined,
      compared: compared.map((one) => (one.isPart ? { ...one, lostBy } : one)),
    };
  }

  async #judge(
    ended: EndedStream,
    losses: readonly Loss[],
    before: StreamInfo | undefined,
    history: Missing | undefined,
  ): Promise<Judged[]> {
    const { plan, sources } = ended;
    const { before: endTime, lastSequence } = this.#job.choices.cut?.select ?? {};
    // A stream that exists and is skipped has got nothing of its backup.
    const read = (ended.done ?? plan.merge ?? plan.keys) && !plan.merge?.moved?.isAlone ? sources : [];
    const cases = losses.map((loss) => ({ ...loss, isRead: read.some((source) => isBackupOf(loss, source)) }));
    const chosenAt = plan.action === "skip" && !ended.done ? undefined : chosenAtOf(sources);
    const goesBack = !before || ended.done !== undefined || Boolean(plan.keys?.to);
    const givenUp = givenUpByTime({ losses: cases, chosenAt, goesBack });
    const isPart = this.#isPart(ended);
    return await Array.fromAsync(cases, async (loss) => {
      const { isRead } = loss;
      const isAfterChosenEnd = givenUp.includes(loss.backup) || (isRead && (endTime ?? lastSequence) !== undefined);
      const verdict = classifyLoss({ isRead, isAfterChosenEnd, isPart });
      if (verdict !== "compare") return { ...loss, verdict };
      // A tail of an earlier moment leaves out the history of the last backup too.
      const isOfTail = startOf(sources) > 0 && (isAfterChosenEnd || isBackupOf(loss, sources[0] as BackupSource));
      if (isOfTail && history?.count) return { ...loss, verdict, missing: history, isOfTail };
      const backups = repositorySources(loss.repository, loss.states);
      const comparison = this.#comparison(ended, backups, isRead, isAfterChosenEnd);
      // A later backup has the tail that was restored earlier, and its own loss counts what is missing of that.
      const ofHistory = !isRead && cases.length > 1 && loss.earlierTail;
      const select = ofHistory ? { lastSequence: ofHistory.firstSequence - 1 } : comparison.select;
      const missing = await this.#count({ ...comparison, select });
      await Promise.all(backups.map((one) => one.close()));
      return { ...loss, verdict, missing, isOfTail };
    });
  }

  #comparison(
    { plan, sources }: EndedStream,
    backups: readonly BackupSource[],
    isRead: boolean,
    isAfterChosenEnd = false,
  ): Comparison {
    const { cut: { select: cut } = {} } = this.#job.choices;
    // A time that was chosen for some keys gives up nothing of the others.
    const chosenAt = isAfterChosenEnd && !plan.keys ? chosenAtOf(sources) : undefined;
    const endTime = cut?.before ?? (chosenAt === undefined ? undefined : nanosecondsOf(new Date(chosenAt)));
    const select = isAfterChosenEnd ? { before: endTime, lastSequence: cut?.lastSequence } : undefined;
    const earlier = backups.flatMap((one) => (one instanceof RepositorySource ? (one.state.restoredParts ?? []) : []));
    const hidesParts = removesAcknowledged(plan.config) || plan.merge?.way === "append";
    const parts = [...(plan.merge ? earlier : []), ...(isRead && cut ? [partOf(cut)] : [])];
    return { stream: plan.stream, backups, select, parts: hidesParts ? parts : [] };
  }

  /** Missing evidence is no match, so what cannot be compared counts as missing. */
  async #count(comparison: Comparison): Promise<Missing> {
    const { context, session } = this.#job;
    return (await countMissing(context, session, comparison).catch(ignoring())) ?? { count: null, unit: "message" };
  }

  #isPart({ hasFailures, sources }: EndedStream): boolean {
    const { cut, bucket } = this.#job.choices;
    const { before: _time, lastSequence: _sequence, ...others } = cut?.select ?? {};
    const isSelective = Object.values(others).some((value) => value !== undefined) || Boolean(bucket?.keys?.length);
    return isSelective || startOf(sources) > 0 || isSalvaged(sources) || hasFailures === true;
  }

  /** A backup that came back whole is named by the record anyway. */
  #recordOf(
    { backup, states, verdict, missing, isRead, isOfTail }: Judged,
    sources: readonly BackupSource[],
    tail: TailOfBackup | undefined,
  ): ComparedBackup | [] {
    if (verdict === "back" && !this.#job.choices.cut) return [];
    const times = states.flatMap(({ entry }) => [entry.record.followed?.since ?? [], entry.takenAt].flat());
    const { select: cut } = this.#job.choices.cut ?? {};
    const select = startOf(sources) > 0 ? { ...cut, firstSequence: startOf(sources) } : cut;
    const count = missing ? missing.count : 0;
    return {
      backups: [...new Set(times.filter((time) => time <= backup))],
      missing: count,
      ...(count !== 0 && isRead && { isPart: true, part: select && partOf(select) }),
      ...(count !== 0 && isOfTail && tail && { isPart: true, tail }),
    };
  }
}

type Judged = JudgedLoss & Loss;

/** Whether a source has every message of the last backup before a loss. Runs give an unchanged record later times. */
function isBackupOf({ backup, states }: Loss, source: BackupSource): boolean {
  const last = states.findLast(({ entry }) => entry.takenAt <= backup)?.entry;
  const entry = source instanceof RepositorySource && !source.state.seenUntil ? source.state.entry : undefined;
  return entry !== undefined && (entry.takenAt === backup || isDeepStrictEqual(entry.record, last?.record));
}

const sitesOf = ({ site, target }: Repository): StreamFacts["source"]["sites"] =>
  site && target.site && target.site.number !== site.number ? { from: site.name, to: target.site.name } : undefined;

const isSalvaged = (sources: readonly BackupSource[]): boolean =>
  sources.some((one) => one instanceof RepositorySource && one.hasLostMessages);

function chosenAtOf(sources: readonly BackupSource[]): string | undefined {
  return sources.map((one) => (one instanceof RepositorySource ? one.state.chosenAt : undefined)).find(Boolean);
}

const partOf = ({ subjects, firstSequence, lastSequence, before }: MessageSelection): RestoredPart => ({
  subjects,
  firstSequence,
  lastSequence,
  before: before?.toString(),
});
