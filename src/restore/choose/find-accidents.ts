import { isBucketName } from "../../archive/read/bucket-content.ts";
import { LossesInLog } from "../../backup/loss/losses-in-log.ts";
import { possibleLoadFailures } from "../../backup/loss/possible-load-failures.ts";
import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import { findLoadFailures } from "../../jetstream/accounts/load-failures.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import { isOtherSite, siteOf } from "../../jetstream/site-of.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import { followedBeforeLosses, withFollowed } from "../../repository/log/latest-followed.ts";
import { type ConsumerAccident, consumerAccidents } from "../../repository/losses/consumer-accident.ts";
import { isAlarming, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { readTargets, streamMatcher, type Targets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  isMergeRepaired,
  type MergeNote,
  type MergeReport,
  readMergeReports,
  repairedMerges,
  unfinishedMerges,
} from "../../repository/restores/merge-notes.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { exactEntries, isDamage, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { asPresent, type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { stateOfNote } from "../journal/repository-journal.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import {
  accident,
  changesSequences,
  type FoundAccident,
  inTimeOrder,
  isNoted,
  isSameStart,
  markAfterLoss,
  withBaseline,
} from "./accident.ts";
import { accidentSinceBackup, deletionAccident, hiddenRollback } from "./accident-since-backup.ts";
import {
  combineIncident,
  combineInterrupted,
  combineRollbackOfBucket,
  withLoweredLimit,
  withoutReported,
  withPurges,
  withRemoval,
} from "./combine-accidents.ts";
import { type Followed, reportedAccidents, restartAccident } from "./earlier-accidents.ts";
import { formerPositions } from "./former-positions.ts";
import { findQueuePurges, type QueueFindings, type QueueSearch, type UnprovenRemoval } from "./queue-purges.ts";
import { removalAccidents } from "./removal-accidents.ts";
import { withRestoredParts } from "./restored-parts.ts";
import { baseTimeOf, lastStates, type Search } from "./search.ts";
import { statesWithDamage } from "./states-with-damage.ts";
import { unreportedAccident } from "./unreported-accident.ts";

/** Whether the live stream continues its last backup, so that their counters can be compared. */
const continuesBackup = (lastBackup: StreamEntry, losses: readonly FoundAccident[]): boolean =>
  !losses.some(
    (loss) => loss.kind === "unfinished" || (changesSequences(loss) && loss.backup >= baseTimeOf(lastBackup)),
  );

const sinceBackup = (lastBackup: StreamEntry, accidents: readonly FoundAccident[]): readonly FoundAccident[] =>
  accidents.filter(({ backup }) => backup >= baseTimeOf(lastBackup));

const precedesOpenLoss = (backup: StreamEntry, { statusOf }: Search): boolean =>
  statusOf(backup).losses.some((loss) => isAlarming(loss) && loss.backupAt === backup.takenAt);

const withoutEarlierUndos = (search: Search): Search => ({
  ...search,
  statusOf: lossStatusFinder(search.restores.map((restore) => ({ ...restore, undoes: [] }))),
});

/** Puts the loss since the last backup first. A mass deletion that has continued since it was reported is one accident. */
function withLatest(latest: FoundAccident | undefined, earlier: readonly FoundAccident[]): FoundAccident[] {
  if (!latest) return [...earlier];
  const isPartOfLatest = (loss: FoundAccident): boolean =>
    Boolean(latest.deleted && loss.deleted && isSameStart(loss, latest));
  return [latest, ...earlier.filter((loss) => !isPartOfLatest(loss))];
}

const newestFirst = (accidents: readonly (FoundAccident | undefined)[]): FoundAccident[] =>
  accidents.filter((found) => found !== undefined).sort((a, b) => b.backup.localeCompare(a.backup));

export interface MergeSearch {
  /** Sends no request, and so may miss the purge of a queue. */
  readonly isOffline?: boolean;
  /** Also looks for a mass deletion or a rollback in a live bucket that no backup has seen yet. */
  readonly inspectsBuckets?: boolean;
  /** Leaves out the losses that raise no alarm: the unreported purge of a queue, and the restart of a memory stream. */
  readonly isAlarmingOnly?: boolean;
}

/** The search depth for unreported losses: deep for a stream that the operator has named, shallow in a listing. */
const deepSearch: QueueSearch = { maxSnapshots: 300, isNamed: true };
const shallowSearch: QueueSearch = { maxSnapshots: 50, isNamed: false };

/**
 * Finds the accidents in one account. An accident is a loss that a merge can undo, such as a purge, a deletion or a
 * lowered limit. It is reported if a backup has recorded it, and open until it is undone or released. Others are found
 * by comparing backups with each other and with the live stream.
 *
 * An interrupted merge is an accident too. It is unfinished, or repaired if its stream accepts messages again without
 * a restore, as after a manual fix. A queue is a stream that removes acknowledged messages, which can hide a purge.
 *
 * Accidents are listed newest first. Methods throw the errors of the repository and the API.
 */
export class Accidents {
  readonly #search: Search;
  readonly #unfinishedMerges: ReadonlyMap<string, MergeNote>;
  readonly #repairedMerges: ReadonlyMap<string, MergeNote>;

  private constructor(
    repository: Repository,
    session: Session,
    restores: readonly RestoreRecord[],
    reports: readonly MergeReport[],
  ) {
    // Only restores onto the connected servers count, even if the backups are taken from other servers.
    const onTheseServers = restores.filter(({ site }) => !isOtherSite(site, siteOf(session.api)));
    const localRestores = onTheseServers.map((restore) => ({ ...restore, isElsewhere: false }));
    let targets: Promise<Targets | undefined> | undefined;
    const expectsPurges = async (stream: StreamEntry): Promise<boolean> => {
      targets ??= readTargets(repository);
      return streamMatcher((await targets)?.expectPurges ?? [])(stream);
    };
    this.#search = {
      repository,
      session,
      restores: localRestores,
      since: restoresSince(localRestores),
      statusOf: lossStatusFinder(localRestores),
      log: new LossesInLog(repository),
      expectsPurges,
    };
    this.#unfinishedMerges = unfinishedMerges(reports, restores);
    this.#repairedMerges = repairedMerges(reports, restores);
  }

  static async open(repository: Repository, session: Session): Promise<Accidents> {
    const { target } = repository;
    const [restores, reports] = await Promise.all([readRestores(target), readMergeReports(target)]);
    return new Accidents(repository, session, restores, reports);
  }

  /** The accidents of the selected streams and their consumers. */
  async all(isSelected: (stream: string) => boolean = () => true): Promise<{
    readonly streams: readonly FoundAccident[];
    readonly consumers: readonly ConsumerAccident[];
    /** The streams that do not respond, and so could not be checked. */
    readonly unchecked: readonly string[];
    /** The streams that could not be checked because their backups are damaged, or the server has corrupted them. */
    readonly damaged: readonly { readonly stream: string; readonly error: RelightError }[];
    /** How many queues without an accident lack messages that may have been finished or purged. */
    readonly unverifiedQueues: number;
  }> {
    const { api } = this.#search.session;
    const [account, entries, { streams: liveStreams, missing: unresponsive }] = await Promise.all([
      accountName(api),
      exactEntries(this.#search.repository).then((exact) => withFollowed(this.#search.repository, exact)),
      api.streams(),
    ]);
    const infos = new Map(liveStreams.map((info) => [info.config.name, info]));
    const lastBackups = [...entries.values()].filter(
      (entry) => entry.account === account && isSelected(entry.stream) && !unresponsive.includes(entry.stream),
    );
    const continuousBackups = await followedBeforeLosses(this.#search.repository, lastBackups);
    const damages = new Map<string, RelightError>();
    const inspect = (entry: StreamEntry) =>
      this.#inspectForListing(entry, infos.get(entry.stream), continuousBackups).catch((error: unknown) => {
        if (!isDamage(error) && !isRelightError(error, "MIRROR_CORRUPT")) throw error;
        damages.set(entry.stream, error);
        return [];
      });
    const findings = (await Array.fromAsync(readAhead(lastBackups, 8, inspect))).flat();
    const absent = lastBackups.filter(({ stream }) => !infos.has(stream) && !damages.has(stream));
    const accidents = await this.#withLoadFailures(
      findings.flatMap(({ ofStream }) => ofStream),
      absent,
    );
    return {
      streams: accidents,
      consumers: findings.flatMap(({ ofConsumers }) => ofConsumers),
      unchecked: unresponsive.filter(isSelected),
      damaged: Array.from(damages, ([stream, error]) => ({ stream, error })),
      unverifiedQueues: findings.filter(({ isUnverified }) => isUnverified).length,
    };
  }

  /** The positions that a stream's consumers have lost, and any open loss that has reset the stream's sequences. */
  async ofConsumers(
    lastBackup: StreamEntry,
  ): Promise<{ readonly loss: FoundAccident | undefined; readonly former: readonly FormerConsumer[] }> {
    const info = await fetchLeaderInfo(this.#search.session, lastBackup.stream);
    const loss = (await this.#lossesAndLoadFailures(lastBackup, info)).find(changesSequences);
    if (!info || loss?.kind === "unfinished") return { loss, former: [] };
    const keepsSequencesSinceBackup = !loss || loss.backup < lastBackup.takenAt;
    return { loss, former: await formerPositions(this.#search, lastBackup, info, keepsSequencesSinceBackup) };
  }

  /** The open accidents of a stream. If there are none, it also looks for losses too small to raise an alarm. */
  async of(lastBackup: StreamEntry): Promise<readonly FoundAccident[]> {
    return (await this.inspect(lastBackup)).accidents;
  }

  /** Like {@link of}. If a queue has no accident, `unproven` says whether it may have had one. */
  async inspect(
    lastBackup: StreamEntry,
  ): Promise<{ readonly accidents: readonly FoundAccident[]; readonly unproven?: UnprovenRemoval | undefined }> {
    const info = await fetchLeaderInfo(this.#search.session, lastBackup.stream);
    const losses = await this.#lossesAndLoadFailures(lastBackup, info);
    const { unexplained, lowered, isLoweredNeeded } = await removalAccidents(this.#search, lastBackup, info, {
      losses,
    });
    if (losses.length > 0) {
      const purges = await this.#purgesBeside(losses, lastBackup, info);
      // Open losses come first: the command in an alarm must undo that loss, and not an intentional limit.
      return {
        accidents: withRemoval(withLoweredLimit(withPurges(losses, purges), lowered), unexplained),
      };
    }
    const { purges, unproven } = await this.#checkQueue(lastBackup, info, unexplained ? shallowSearch : deepSearch);
    // The same holds for the command in a warning.
    const warned = newestFirst([unexplained, isLoweredNeeded ? lowered : undefined]);
    const minorLoss = purges.length + warned.length > 0 ? undefined : await this.#lossWithoutAlarm(lastBackup, info);
    const others = newestFirst([minorLoss, isLoweredNeeded ? undefined : lowered]);
    const accidents = [...combineIncident(purges), ...warned, ...others];
    return accidents.length === 0 ? { accidents, unproven } : { accidents };
  }

  /**
   * The open losses of a stream, without asking a server. `isRebuilt`: the stream has just been created or replaced,
   * which discards what earlier restores have recovered.
   */
  async stillOpen(lastBackup: StreamEntry, { isRebuilt = false } = {}): Promise<readonly FoundAccident[]> {
    const search = isRebuilt ? withoutEarlierUndos(this.#search) : this.#search;
    const kind = wasMissing(lastBackup) ? "vanished" : "messages-lost";
    const latestLoss = precedesOpenLoss(lastBackup, search)
      ? [accident(kind, lastBackup, [{ entry: lastBackup }])]
      : [];
    const losses = [...latestLoss, ...(await reportedAccidents(search, lastBackup))];
    return losses.map((loss) => withRestoredParts(loss, search.restores));
  }

  /** The purges that the counters of a live queue prove against its last backup. A swap or a reset rewrites them. */
  async purgesSinceBackup(lastBackup: StreamEntry): Promise<readonly FoundAccident[]> {
    const info = await fetchLeaderInfo(this.#search.session, lastBackup.stream);
    const queue = info && (await this.#checkQueue(lastBackup, info, { maxSnapshots: 1, isNamed: false }));
    return sinceBackup(lastBackup, queue?.purges ?? []);
  }

  /** The losses after `lastBackup` that a later backup has recorded. */
  async recordedSince(lastBackup: StreamEntry, laterBackup: StreamEntry): Promise<readonly FoundAccident[]> {
    return sinceBackup(lastBackup, await reportedAccidents(this.#search, laterBackup));
  }

  /** All restores of a stream onto these servers, oldest first. */
  restoresOf(lastBackup: StreamEntry): readonly RestoreRecord[] {
    return this.#search.restores.filter((restore) => keyOf(restore) === keyOf(lastBackup));
  }

  /** Whether a restore has changed a stream after its last backup. */
  wasRestoredAfter(lastBackup: StreamEntry): boolean {
    return this.#restoresSince(lastBackup).length > 0;
  }

  /**
   * The states that a merge of `latest` reads, oldest first: the latest backup, the last backup before each open loss,
   * and that before a queue's latest confirmed purge.
   */
  async latestStates(state: StreamState, options: MergeSearch = {}): Promise<readonly StreamState[]> {
    const { isOffline = false, inspectsBuckets = false, isAlarmingOnly = false } = options;
    const lastBackup = state.entry;
    const keyLoss = inspectsBuckets ? await this.#keyLossSinceBackup(lastBackup) : undefined;
    const open = withLatest(keyLoss, await this.stillOpen(lastBackup));
    const { config, lowered } = await this.#search.repository.readRecord(lastBackup.record);
    const mayJoinLimit = lowered !== undefined && open.length > 0;
    const needsLiveState = (removesAcknowledged(config) || mayJoinLimit) && !isOffline;
    const info = needsLiveState ? await fetchLeaderInfo(this.#search.session, lastBackup.stream) : undefined;
    // Only an undo raises a limit, but one that is raised again is undone with the loss before it.
    const limit = mayJoinLimit
      ? (await removalAccidents(this.#search, lastBackup, info, { losses: open })).lowered
      : undefined;
    const losses = withLoweredLimit(open, limit).filter((loss) => loss !== limit);
    const queue = isAlarmingOnly ? undefined : await this.#checkQueue(lastBackup, info, shallowSearch);
    const [newestPurge, earlierPurge] = combineIncident(withoutReported(queue?.purges ?? [], losses));
    const toUndo = newestPurge ? [...losses.toReversed(), newestPurge] : losses.toReversed();
    // As in an undo, alarming losses come first.
    const restart =
      !isAlarmingOnly && toUndo.length === 0 ? await restartAccident(this.#search, lastBackup) : undefined;
    if (restart) toUndo.push(restart);
    const statesBeforeLosses = toUndo.flatMap(({ states }) => states);
    const [incident] = combineIncident(toUndo.toReversed());
    const states = withBaseline(await this.#withLastBackup(statesBeforeLosses, state), incident);

    // The report must mention a purge that this merge does not undo.
    const possiblePurge = statesBeforeLosses.length === 0 ? queue?.unproven : undefined;
    const remainingPurge = earlierPurge ?? possiblePurge;
    if (!remainingPurge?.backup) return states;
    const unclear = { backup: remainingPurge.backup, isProven: earlierPurge !== undefined };
    return states.map((toMerge) => ({ ...toMerge, unclear }));
  }

  /**
   * The mass deletion or rollback that a live bucket shows against its last backup. A merge must know of it: otherwise it
   * takes the delete markers for ordinary writes, and its record then hides the loss from the next backup.
   */
  async #keyLossSinceBackup(lastBackup: StreamEntry): Promise<FoundAccident | undefined> {
    if (!isBucketName(lastBackup.stream)) return undefined;
    const inspect = async (): Promise<FoundAccident | undefined> => {
      const info = await fetchLeaderInfo(this.#search.session, lastBackup.stream);
      const includeSmallLosses = false;
      return info && (await accidentSinceBackup(this.#search, lastBackup, info, includeSmallLosses));
    };
    // One unreadable bucket must not stop the merge of other streams. Its plan reads it again, and reports the error.
    const loss = await inspect().catch(ignoring());
    return loss?.deleted || loss?.kind === "went-back" ? loss : undefined;
  }

  /** Oldest first. The last backup may itself precede a loss, and must then appear only once. */
  async #withLastBackup(statesBeforeLosses: readonly StreamState[], lastState: StreamState): Promise<StreamState[]> {
    const lastBackup = lastState.entry;
    const duplicate = statesBeforeLosses.find(({ entry }) => entry.takenAt === lastBackup.takenAt);
    const earlierStates = statesBeforeLosses.filter((state) => state !== duplicate);
    const isLostSince = this.#search.statusOf(lastBackup).losses[0]?.backupAt === lastBackup.takenAt;
    const precedesLoss = duplicate !== undefined || isLostSince;
    // If a merge has followed the last backup, the messages that it restored are only in older backups.
    const mergedSinceBackup = (await lastStates(this.#search, lastBackup)).slice(0, -1);
    const last: StreamState = { ...lastState, ...duplicate, ...(precedesLoss && { relation: "before" }) };
    const states = [...earlierStates, ...mergedSinceBackup, last];
    return markAfterLoss(states.sort((a, b) => Date.parse(a.entry.takenAt) - Date.parse(b.entry.takenAt)));
  }

  /**
   * The states that an interrupted merge did not restore, oldest first. Empty unless a repair has ended that merge and
   * its losses are still open.
   */
  async leftByRepair(lastBackup: StreamEntry): Promise<readonly StreamState[]> {
    const note = this.#repairedMerges.get(keyOf(lastBackup));
    const remaining = note
      ? (await reportedAccidents(this.#search, lastBackup)).filter((loss) => isNoted(loss, note))
      : [];
    return inTimeOrder(remaining.flatMap(({ states }) => states));
  }

  /** The names of those streams that are missing and may only have failed to load, as an undo would warn. */
  async findMaybeNotLoaded(lastBackups: readonly StreamEntry[]): Promise<readonly string[]> {
    const { streams, missing: unresponsive } = await this.#search.session.api.streams();
    const existing = new Set([...streams.map(({ config }) => config.name), ...unresponsive]);
    const absent = lastBackups.filter(({ stream }) => !existing.has(stream));
    const deletions = await Array.fromAsync(readAhead(absent, 8, (entry) => deletionAccident(this.#search, entry)));
    const accidents = await this.#withLoadFailures(deletions, absent);
    return accidents.filter(({ mayHaveFailedToLoad }) => mayHaveFailedToLoad).map(({ stream }) => stream);
  }

  /** The streams for which {@link leftByRepair} may find something, as "ACCOUNT/STREAM". */
  get repaired(): ReadonlySet<string> {
    return new Set(this.#repairedMerges.keys());
  }

  /**
   * Reclassifies deletions of streams that may only have failed to load. `absent`: the missing streams' last backups.
   */
  async #withLoadFailures(
    accidents: readonly FoundAccident[],
    absent: readonly StreamEntry[],
  ): Promise<readonly FoundAccident[]> {
    const { repository, session } = this.#search;
    const absentNames = absent.map(({ stream }) => stream);
    const { streams: failed, location, isComplete } = await findLoadFailures({}, session, absentNames);
    const server = findStreamServer(session.api);
    // A stream that was restored after its recorded loss has disappeared again, at an unknown time.
    const unexplained = absent.map((lastBackup) =>
      this.wasRestoredAfter(lastBackup) ? asPresent(lastBackup) : lastBackup,
    );
    const doubtful = await possibleLoadFailures(repository, isComplete ? [] : unexplained, () => server);
    return accidents.map((loss, index) => {
      const isNewestOfStream = accidents[index - 1]?.stream !== loss.stream;
      if (!isNewestOfStream || loss.kind !== "deleted") return loss;
      if (failed.has(loss.stream)) return { ...loss, kind: "failed-to-load", server: location?.server };
      return doubtful.has(keyOf(loss)) && !loss.audit ? { ...loss, mayHaveFailedToLoad: true } : loss;
    });
  }

  /** The unrecorded purges of a queue that has open losses. */
  async #purgesBeside(
    losses: readonly FoundAccident[],
    lastBackup: StreamEntry,
    info: StreamInfo | undefined,
  ): Promise<readonly FoundAccident[]> {
    if (!continuesBackup(lastBackup, losses)) return [];
    const { purges } = await this.#checkQueue(lastBackup, info, shallowSearch);
    return losses.some(changesSequences) ? sinceBackup(lastBackup, purges) : purges;
  }

  /** Only its counters show the purge of a work queue or an interest stream that no backup has recorded. */
  async #checkQueue(
    lastBackup: StreamEntry,
    info: StreamInfo | undefined,
    options: QueueSearch,
  ): Promise<QueueFindings> {
    const { config } = info ?? (await this.#search.repository.readRecord(lastBackup.record));
    return removesAcknowledged(config)
      ? await findQueuePurges(this.#search, lastBackup, info, options)
      : { purges: [] };
  }

  async #inspectForListing(lastBackup: StreamEntry, info: StreamInfo | undefined, continuousBackups: Followed) {
    const losses = await this.#currentLosses(lastBackup, info, continuousBackups);
    const hasOtherPurge = losses.some(({ kind, isCountedPurge }) => kind === "purged" && !isCountedPurge);
    const mayHavePurge = info !== undefined && !hasOtherPurge && continuesBackup(lastBackup, losses);
    const queue = mayHavePurge ? await this.#checkQueue(lastBackup, info, shallowSearch) : undefined;
    // Backups have recorded the earlier purges. One that an earlier release has left out counts as unverified.
    const purges = sinceBackup(lastBackup, queue?.purges ?? []);
    const { unexplained, lowered } = await removalAccidents(this.#search, lastBackup, info, { losses, isListed: true });
    const ofConsumers = await this.#consumerAccidents(lastBackup, info, losses);
    const restart = await restartAccident(this.#search, lastBackup);
    const restarts = restart && !losses.some((loss) => isSameStart(loss, restart)) ? [restart] : [];
    const ofStream = [...withRemoval(withLoweredLimit(withPurges(losses, purges), lowered), unexplained), ...restarts];
    const isUnverified = ofStream.length === 0 && Boolean(queue?.unproven ?? queue?.purges.length);
    return { ofStream, ofConsumers, isUnverified };
  }

  /** Empty if the stream is missing or its sequences were reset, because its undo repositions the consumers too. */
  async #consumerAccidents(lastBackup: StreamEntry, info: StreamInfo | undefined, losses: readonly FoundAccident[]) {
    const keepsSequences = info !== undefined && !losses.some(changesSequences);
    const lostPositions = keepsSequences ? await formerPositions(this.#search, lastBackup, info, keepsSequences) : [];
    return consumerAccidents(lastBackup, lostPositions);
  }

  async #lossWithoutAlarm(lastBackup: StreamEntry, info: StreamInfo | undefined): Promise<FoundAccident | undefined> {
    const includeSmallLosses = true;
    return (
      (await restartAccident(this.#search, lastBackup)) ??
      (await accidentSinceBackup(this.#search, lastBackup, info, includeSmallLosses)) ??
      (await unreportedAccident(this.#search, lastBackup, deepSearch.maxSnapshots))
    );
  }

  async #lossesAndLoadFailures(
    lastBackup: StreamEntry,
    info: StreamInfo | undefined,
  ): Promise<readonly FoundAccident[]> {
    return await this.#withLoadFailures(await this.#currentLosses(lastBackup, info), info ? [] : [lastBackup]);
  }

  /** An interrupted merge, or else the loss since the last backup followed by the reported ones. */
  async #currentLosses(
    lastBackup: StreamEntry,
    info: StreamInfo | undefined,
    continuousBackups?: Followed,
  ): Promise<FoundAccident[]> {
    const unfinishedMerge = this.#unfinishedMerges.get(keyOf(lastBackup));
    if (unfinishedMerge && !(await isMergeRepaired(this.#search.repository, unfinishedMerge, info)))
      return [accident("unfinished", lastBackup, unfinishedMerge.backups.map(stateOfNote))];

    const latest = await this.#lossSinceBackup(lastBackup, info);
    const losses = withLatest(latest, await reportedAccidents(this.#search, lastBackup, continuousBackups));
    const annotated = info ? losses.map((loss) => withRestoredParts(loss, this.#search.restores)) : losses;
    const combined = combineInterrupted(annotated, [unfinishedMerge, this.#repairedMerges.get(keyOf(lastBackup))]);
    if (!info || !isBucketName(lastBackup.stream)) return combined;
    // In a crash loop, the last backup is from after the first restart.
    const restart = latest && losses.length === 1 ? await restartAccident(this.#search, lastBackup) : undefined;
    if (restart) return combineIncident([...combined, restart]).filter((loss) => loss !== restart);
    return combineIncident(combineRollbackOfBucket(combined));
  }

  async #lossSinceBackup(lastBackup: StreamEntry, info: StreamInfo | undefined): Promise<FoundAccident | undefined> {
    const includeSmallLosses = false;
    const shownByCounters = await accidentSinceBackup(this.#search, lastBackup, info, includeSmallLosses);
    if (shownByCounters) return shownByCounters;
    // A partial restore may have omitted too few messages for the counters to show it.
    const isPartlyRestored = info && precedesOpenLoss(lastBackup, this.#search);
    if (isPartlyRestored) return accident("messages-lost", lastBackup, [{ entry: lastBackup }]);
    return info && (await hiddenRollback(this.#search, lastBackup, info));
  }

  #restoresSince(backup: StreamEntry) {
    return this.#search.since(backup);
  }
}

/**
 * {@link Accidents.latestStates} for many streams. With `isOffline` it sends no request, so `session` may belong to
 * any account of the site. Throws the errors of the repository and the API.
 */
export async function withLosses(
  repository: Repository,
  session: Pick<Session, "api">,
  latest: readonly StreamState[],
  options: MergeSearch = {},
): Promise<StreamState[]> {
  const accidents = await Accidents.open(repository, session as Session);
  const statesOf = (state: StreamState): Promise<readonly StreamState[]> =>
    accidents.latestStates(state, options).catch((error: unknown) => statesWithDamage(repository, state, error));
  return (await Array.fromAsync(readAhead(latest, 16, statesOf))).flat();
}
