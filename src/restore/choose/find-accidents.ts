import { possibleLoadFailures } from "../../backup/loss/possible-load-failures.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import { findLoadFailures } from "../../jetstream/accounts/load-failures.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import { isOtherSite, siteOf } from "../../jetstream/site-of.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import { marginMs } from "../../repository/log/change.ts";
import { followedBeforeLosses, withFollowed } from "../../repository/log/latest-followed.ts";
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
import { openLosses } from "../../repository/restores/open-losses.ts";
import {
  isUndone,
  type RestoreRecord,
  readRestores,
  restoresSince,
} from "../../repository/restores/restore-records.ts";
import { exactEntries, keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { stateOfNote } from "../journal/repository-journal.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { accident, type FoundAccident, inTimeOrder, isLaterLimit, isNoted, isSameStart } from "./accident.ts";
import { accidentSinceBackup } from "./accident-since-backup.ts";
import { type ConsumerAccident, consumerAccidents } from "./consumer-accident.ts";
import { type Followed, reportedAccidents } from "./earlier-accidents.ts";
import { formerPositions } from "./former-positions.ts";
import { limitAccident } from "./limit-accident.ts";
import { LossesInLog } from "./losses-in-log.ts";
import { findQueuePurges, type QueueFindings, type QueueSearch, type UnprovenRemoval } from "./queue-purges.ts";
import { restartAccident } from "./restart-accident.ts";
import { withRestoredParts } from "./restored-parts.ts";
import { lastStates, type Search } from "./search.ts";
import { unreportedAccident } from "./unreported-accident.ts";

const changesSequences = ({ kind }: FoundAccident): boolean => kind !== "purged";

/** How far the search for unreported losses goes, for a stream that the operator has named and for each of many. */
const namedSearch: QueueSearch = { maxSnapshots: 300, isNamed: true };
const bulkSearch: QueueSearch = { maxSnapshots: 50, isNamed: false };

/** Finds the accidents of one account's streams. Methods throw the errors of repository and API. */
export class Accidents {
  readonly #search: Search;
  readonly #unfinished: ReadonlyMap<string, MergeNote>;
  readonly #repaired: ReadonlyMap<string, MergeNote>;

  private constructor(
    repository: Repository,
    session: Session,
    restores: readonly RestoreRecord[],
    reports: readonly MergeReport[],
  ) {
    // What counts is where this command runs, whichever servers are backed up.
    const here = restores.filter(({ site }) => !isOtherSite(site, siteOf(session.api)));
    const own = here.map((one) => ({ ...one, isElsewhere: false }));
    let targets: Promise<Targets | undefined> | undefined;
    const expectsPurges = async (stream: StreamEntry): Promise<boolean> => {
      targets ??= readTargets(repository);
      return streamMatcher((await targets)?.expectPurges ?? [])(stream);
    };
    this.#search = {
      repository,
      session,
      restores: own,
      since: restoresSince(own),
      log: new LossesInLog(repository),
      expectsPurges,
    };
    this.#unfinished = unfinishedMerges(reports, restores);
    this.#repaired = repairedMerges(reports, restores);
  }

  static async open(repository: Repository, session: Session): Promise<Accidents> {
    const { target } = repository;
    const [restores, reports] = await Promise.all([readRestores(target), readMergeReports(target)]);
    return new Accidents(repository, session, restores, reports);
  }

  /** The accidents of all streams that are meant, each stream's last one first, and those of their consumers. */
  async all(isMeant: (stream: string) => boolean = () => true): Promise<{
    readonly streams: readonly FoundAccident[];
    readonly consumers: readonly ConsumerAccident[];
    /** The streams that do not respond, and so could not be checked. */
    readonly unchecked: readonly string[];
    /** How many queues without an accident lack messages that may have been finished or purged. */
    readonly unverifiedQueues: number;
  }> {
    const { api } = this.#search.session;
    const [account, entries, { streams, missing }] = await Promise.all([
      accountName(api),
      exactEntries(this.#search.repository).then((last) => withFollowed(this.#search.repository, last)),
      api.streams(),
    ]);
    const infos = new Map(streams.map((info) => [info.config.name, info]));
    const own = [...entries.values()].filter(
      (one) => one.account === account && isMeant(one.stream) && !missing.includes(one.stream),
    );
    const followed = await followedBeforeLosses(this.#search.repository, own);
    const found = readAhead(own, 8, async (entry) => {
      const info = infos.get(entry.stream);
      const losses = await this.#of(entry, info, followed);
      const queue = info && losses.length === 0 ? await this.#checkQueue(entry, info, bulkSearch) : undefined;
      const lowered = await limitAccident(this.#search, entry, info, { isListed: true });
      // The undo of a stream that has lost its sequences places its consumers too.
      const former =
        info && !losses.some(changesSequences) ? await formerPositions(this.#search, entry, info, true) : [];
      const restart = info && losses.length === 0 ? await restartAccident(this.#search, entry) : undefined;
      const streams = withLimit([...(queue?.purges ?? losses), ...(restart ? [restart] : [])], lowered);
      const isUnverified = streams.length === 0 && queue?.unproven !== undefined;
      return { streams, consumers: consumerAccidents(entry, former), isUnverified };
    });
    const all = await Array.fromAsync(found);
    const absent = own.filter(({ stream }) => !infos.has(stream));
    const accidents = await this.#withLoadFailures(
      all.flatMap(({ streams }) => streams),
      absent,
    );
    return {
      streams: accidents,
      consumers: all.flatMap(({ consumers }) => consumers),
      unchecked: missing.filter(isMeant),
      unverifiedQueues: all.filter(({ isUnverified }) => isUnverified).length,
    };
  }

  /**
   * The positions that the consumers of a stream have lost, and an open loss that has taken the stream's sequences.
   * `last`: its last backup.
   */
  async ofConsumers(
    last: StreamEntry,
  ): Promise<{ readonly loss: FoundAccident | undefined; readonly former: readonly FormerConsumer[] }> {
    const info = await fetchLeaderInfo(this.#search.session, last.stream);
    const loss = (await this.#withLoadFailures(await this.#of(last, info), info ? [] : [last])).find(changesSequences);
    const isReadable = info && loss?.kind !== "unfinished";
    const isContinued = !loss || loss.backup < last.takenAt;
    return { loss, former: isReadable ? await formerPositions(this.#search, last, info, isContinued) : [] };
  }

  /**
   * The accidents of a stream that nobody has undone or released, the last one first. If there is none, a smaller loss
   * counts too. `last`: its last backup.
   */
  async of(last: StreamEntry): Promise<readonly FoundAccident[]> {
    return (await this.inspect(last)).accidents;
  }

  /** Like {@link of}. If a queue has no accident, `unproven` says whether it may have had one. */
  async inspect(
    last: StreamEntry,
  ): Promise<{ readonly accidents: readonly FoundAccident[]; readonly unproven?: UnprovenRemoval | undefined }> {
    const info = await fetchLeaderInfo(this.#search.session, last.stream);
    const found = await this.#withLoadFailures(await this.#of(last, info), info ? [] : [last]);
    const lowered = await limitAccident(this.#search, last, info);
    if (found.length > 0) {
      const { purges = [] } = found.some(changesSequences) ? {} : await this.#checkQueue(last, info, bulkSearch);
      // The command in an alarm must undo that loss, and not a limit that may be meant.
      return { accidents: withLimit([...found, ...withoutReported(purges, found)], lowered) };
    }
    const { purges, unproven } = await this.#checkQueue(last, info, namedSearch);
    const small =
      purges.length > 0
        ? undefined
        : ((await restartAccident(this.#search, last)) ??
          (await accidentSinceBackup(this.#search, last, info, true)) ??
          (await unreportedAccident(this.#search, last, namedSearch.maxSnapshots)));
    const accidents = [...purges, small, lowered].filter((one) => one !== undefined);
    return accidents.length > 0
      ? { accidents: accidents.sort((a, b) => b.backup.localeCompare(a.backup)) }
      : { accidents, unproven };
  }

  /**
   * The losses of a stream that are open, the last one first. It asks no server. `isRebuilt`: a creation or a replacement
   * has just taken away what earlier restores brought back.
   */
  async stillOpen(last: StreamEntry, { isRebuilt = false } = {}): Promise<readonly FoundAccident[]> {
    const { since } = this.#search;
    const search: Search = isRebuilt
      ? { ...this.#search, since: (entry) => since(entry).map((one) => ({ ...one, undoes: [] })) }
      : this.#search;
    const isLastOpen = openLosses(last, search.since(last)).includes(last.takenAt);
    const own = isLastOpen ? [accident(last.vanishedAt ? "vanished" : "messages-lost", last, [{ entry: last }])] : [];
    return [...own, ...(await reportedAccidents(search, last))].map((one) => withRestoredParts(one, search.restores));
  }

  /** All restores of a stream onto these servers, oldest first. */
  restoresOf(last: StreamEntry): readonly RestoreRecord[] {
    return this.#search.restores.filter((one) => keyOf(one) === keyOf(last));
  }

  /** Whether a restore has changed a stream after its last backup. */
  wasRestoredAfter(last: StreamEntry): boolean {
    return this.#search.since(last).length > 0;
  }

  /**
   * All that `latest` means for a merge, oldest first: also the last backup before each loss that is not undone, and
   * before the last proven purge of a queue. `isOffline`: it sends no request, and so may miss a purge.
   */
  async latestStates(state: StreamState, { isOffline = false } = {}): Promise<readonly StreamState[]> {
    const last = state.entry;
    const losses = await this.stillOpen(last);
    const { config } = await this.#search.repository.readRecord(last.record);
    const isQueue = removesAcknowledged(config) && !isOffline;
    const info = isQueue ? await fetchLeaderInfo(this.#search.session, last.stream) : undefined;
    const { purges, unproven } = await this.#checkQueue(last, info, bulkSearch);
    const [purge, earlierPurge] = withoutReported(purges, losses);
    const open = [...losses.toReversed(), ...(purge ? [purge] : [])].flatMap(({ states }) => states);
    const own = open.find(({ entry }) => entry.takenAt === last.takenAt);
    const isLost = own !== undefined || (last.vanishedAt !== null && !isUndone(this.#search.since(last), last));
    const unclearBackup = (earlierPurge ?? (open.length === 0 ? unproven : undefined))?.backup;
    const states = [
      ...open.flatMap((one) => (one === own ? [] : { ...one, isBeforeLoss: true })),
      ...(await lastStates(this.#search, last)).slice(0, -1),
      { ...state, ...own, ...(isLost && { isBeforeLoss: true }) },
    ];
    return states
      .map((one) => (unclearBackup ? { ...one, unclear: { backup: unclearBackup } } : one))
      .sort((a, b) => Date.parse(a.entry.takenAt) - Date.parse(b.entry.takenAt));
  }

  /**
   * What a killed merge was to bring back, if a repair has ended it and nobody has released those losses. Oldest first.
   * `last`: the stream's last backup.
   */
  async leftByRepair(last: StreamEntry): Promise<readonly StreamState[]> {
    const note = this.#repaired.get(keyOf(last));
    const left = note ? (await reportedAccidents(this.#search, last)).filter((one) => isNoted(one, note)) : [];
    return inTimeOrder(left.flatMap(({ states }) => states));
  }

  /** The streams for which {@link leftByRepair} may find something, as "ACCOUNT/STREAM". */
  get repaired(): ReadonlySet<string> {
    return new Set(this.#repaired.keys());
  }

  /** Corrects the deletions of streams that have, or may have, only failed to load. `absent`: their last backups. */
  async #withLoadFailures(
    accidents: readonly FoundAccident[],
    absent: readonly StreamEntry[],
  ): Promise<readonly FoundAccident[]> {
    const { repository, session } = this.#search;
    const {
      streams: failed,
      location,
      isComplete,
    } = await findLoadFailures(
      {},
      session,
      absent.map(({ stream }) => stream),
    );
    const server = findStreamServer(session.api);
    // A stream that was restored after its recorded loss has disappeared again, at an unknown time.
    const unexplained = absent.map((last) => (this.wasRestoredAfter(last) ? { ...last, vanishedAt: null } : last));
    const doubtful = await possibleLoadFailures(repository, isComplete ? [] : unexplained, () => server);
    return accidents.map((found, index) => {
      const isLatest = accidents[index - 1]?.stream !== found.stream;
      if (!isLatest || found.kind !== "deleted") return found;
      if (failed.has(found.stream)) return { ...found, kind: "failed-to-load", server: location?.server };
      return doubtful.has(keyOf(found)) && !found.audit ? { ...found, mayHaveFailedToLoad: true } : found;
    });
  }

  /** Without an audit event, no backup reports the purge of a work queue or an interest stream. */
  async #checkQueue(last: StreamEntry, info: StreamInfo | undefined, options: QueueSearch): Promise<QueueFindings> {
    const { config } = info ?? (await this.#search.repository.readRecord(last.record));
    return removesAcknowledged(config) ? await findQueuePurges(this.#search, last, info, options) : { purges: [] };
  }

  async #of(last: StreamEntry, info: StreamInfo | undefined, followed?: Followed): Promise<FoundAccident[]> {
    const note = this.#unfinished.get(keyOf(last));
    if (note && !(await isMergeRepaired(this.#search.repository, note, info)))
      return [accident("unfinished", last, note.backups.map(stateOfNote))];
    // What a restore has left out may be too little for the states to show.
    const isLeftOut = info && openLosses(last, this.#search.since(last)).includes(last.takenAt);
    const latest =
      (await accidentSinceBackup(this.#search, last, info, false)) ??
      (isLeftOut ? accident("messages-lost", last, [{ entry: last }]) : undefined);
    // A deletion that has gone on since a backup reported it is one accident.
    const isPartOfLatest = (one: FoundAccident): boolean =>
      !!latest?.deleted && !!one.deleted && isSameStart(one, latest);
    const reported = (await reportedAccidents(this.#search, last, followed)).filter((one) => !isPartOfLatest(one));
    const all = [...(latest ? [latest] : []), ...reported];
    const found = info ? all.map((one) => withRestoredParts(one, this.#search.restores)) : all;
    // Somebody has asked for the losses that a killed merge was undoing, so they come back with the last one.
    const ended = [note, this.#repaired.get(keyOf(last))];
    const count = found.findLastIndex((one) => ended.some((merge) => merge && isNoted(one, merge))) + 1;
    if (count < 2) return found;
    const states = inTimeOrder(found.slice(0, count).flatMap((one) => one.states));
    return [{ ...(found[0] as FoundAccident), states }, ...found.slice(count)];
  }
}

/** The counters also prove a purge that an audit event has reported, though maybe after a neighbouring followed state. */
function withoutReported(
  purges: readonly FoundAccident[],
  reported: readonly FoundAccident[],
): readonly FoundAccident[] {
  const isSamePurge = (purge: FoundAccident, loss: FoundAccident): boolean =>
    isSameStart(purge, loss) ||
    loss.states.some(({ entry }) => Math.abs(Date.parse(purge.backup) - Date.parse(entry.takenAt)) <= marginMs);
  return purges.filter((purge) => !reported.some((loss) => isSamePurge(purge, loss)));
}

/**
 * A lowered limit comes after the others, unless it is what a killed undo was about. One that a person has raised again
 * is undone together with the loss before it, whose messages could otherwise take its sequences.
 */
function withLimit(found: readonly FoundAccident[], lowered: FoundAccident | undefined): readonly FoundAccident[] {
  const [first, ...others] = found;
  if (!lowered) return found;
  const isContinued = first?.kind === "unfinished" && isSameStart(first, lowered);
  if (isContinued) return [{ ...first, limits: lowered.limits }, ...others];
  const isRaisedAgain = Object.keys(lowered.limits ?? {}).length === 0;
  if (!first || first.kind === "unfinished" || !isRaisedAgain || !isLaterLimit(lowered, found))
    return [...found, lowered];
  return [{ ...first, states: inTimeOrder([...lowered.states, ...first.states]) }, ...others];
}

/**
 * The last backups of streams, each after those from before its losses. With `isOffline` it sends no request, so
 * `session` may be that of any account of the site. Throws the errors of the repository and the API.
 */
export async function withLosses(
  repository: Repository,
  session: Pick<Session, "api">,
  latest: readonly StreamState[],
  options: { readonly isOffline?: boolean } = {},
): Promise<StreamState[]> {
  const accidents = await Accidents.open(repository, session as Session);
  return (await Array.fromAsync(readAhead(latest, 16, (state) => accidents.latestStates(state, options)))).flat();
}
