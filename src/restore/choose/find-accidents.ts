import { LossesInLog } from "../../backup/loss/losses-in-log.ts";
import type { Session } from "../../jetstream/session.ts";
import { isOtherSite, siteOf } from "../../jetstream/site-of.ts";
import { lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { readTargets, streamMatcher, type Targets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  type MergeReport,
  readMergeReports,
  repairedMerges,
  unfinishedMerges,
} from "../../repository/restores/merge-notes.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { changesSequences, type FoundAccident, inTimeOrder, isNoted } from "./accident.ts";
import { checkQueue, sinceBackup } from "./check-queue.ts";
import { lossesAndLoadFailures, stillOpen } from "./current-losses.ts";
import { reportedAccidents } from "./earlier-accidents.ts";
import { formerPositions } from "./former-positions.ts";
import { type InspectedStream, inspectStream } from "./inspect-stream.ts";
import { latestStates, type MergeSearch } from "./latest-states.ts";
import { type AccidentList, listAccidents } from "./list-accidents.ts";
import type { Search } from "./search.ts";
import { statesWithDamage } from "./states-with-damage.ts";
import { findMaybeNotLoaded } from "./with-load-failures.ts";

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
      unfinishedMerges: unfinishedMerges(reports, restores),
      repairedMerges: repairedMerges(reports, restores),
    };
  }

  static async open(repository: Repository, session: Session): Promise<Accidents> {
    const { target } = repository;
    const [restores, reports] = await Promise.all([readRestores(target), readMergeReports(target)]);
    return new Accidents(repository, session, restores, reports);
  }

  /** The accidents of the selected streams and their consumers. */
  all(isSelected: (stream: string) => boolean = () => true): Promise<AccidentList> {
    return listAccidents(this.#search, isSelected);
  }

  /** The positions that a stream's consumers have lost, and any open loss that has reset the stream's sequences. */
  async ofConsumers(
    lastBackup: StreamEntry,
  ): Promise<{ readonly loss: FoundAccident | undefined; readonly former: readonly FormerConsumer[] }> {
    const info = await fetchLeaderInfo(this.#search.session, lastBackup.stream);
    const loss = (await lossesAndLoadFailures(this.#search, lastBackup, info)).find(changesSequences);
    if (!info || loss?.kind === "unfinished") return { loss, former: [] };
    const keepsSequencesSinceBackup = !loss || loss.backup < lastBackup.takenAt;
    return { loss, former: await formerPositions(this.#search, lastBackup, info, keepsSequencesSinceBackup) };
  }

  /** The open accidents of a stream. If there are none, it also looks for losses too small to raise an alarm. */
  async of(lastBackup: StreamEntry): Promise<readonly FoundAccident[]> {
    return (await this.inspect(lastBackup)).accidents;
  }

  /** Like {@link of}. It also says whether a queue without an accident may have had one. */
  inspect(lastBackup: StreamEntry): Promise<InspectedStream> {
    return inspectStream(this.#search, lastBackup);
  }

  /** The open losses of a stream, without asking a server: see {@link stillOpen}. */
  stillOpen(lastBackup: StreamEntry, { isRebuilt = false } = {}): Promise<readonly FoundAccident[]> {
    return stillOpen(this.#search, lastBackup, { isRebuilt });
  }

  /** The purges that the counters of a live queue prove against its last backup. A swap or a reset rewrites them. */
  async purgesSinceBackup(lastBackup: StreamEntry): Promise<readonly FoundAccident[]> {
    const info = await fetchLeaderInfo(this.#search.session, lastBackup.stream);
    const queue = info && (await checkQueue(this.#search, lastBackup, info, { maxSnapshots: 1, isNamed: false }));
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
    return this.#search.since(lastBackup).length > 0;
  }

  /** The states that a merge of `latest` reads: see {@link latestStates}. */
  latestStates(state: StreamState, options?: MergeSearch): Promise<readonly StreamState[]> {
    return latestStates(this.#search, state, options);
  }

  /**
   * The states that an interrupted merge did not restore, oldest first. Empty unless a repair has ended that merge and
   * its losses are still open.
   */
  async leftByRepair(lastBackup: StreamEntry): Promise<readonly StreamState[]> {
    const note = this.#search.repairedMerges.get(keyOf(lastBackup));
    const remaining = note
      ? (await reportedAccidents(this.#search, lastBackup)).filter((loss) => isNoted(loss, note))
      : [];
    return inTimeOrder(remaining.flatMap(({ states }) => states));
  }

  /** The names of those streams that are missing and may only have failed to load. */
  findMaybeNotLoaded(lastBackups: readonly StreamEntry[]): Promise<readonly string[]> {
    return findMaybeNotLoaded(this.#search, lastBackups);
  }

  /** The streams for which {@link leftByRepair} may find something, as "ACCOUNT/STREAM". */
  get repaired(): ReadonlySet<string> {
    return new Set(this.#search.repairedMerges.keys());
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
