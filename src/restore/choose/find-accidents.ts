import { isDeepStrictEqual } from "node:util";
import { isBucketName } from "../../archive/read/bucket-content.ts";
import { compareStates, type LossKind } from "../../backup/loss/compare-states.ts";
import type { KeyCount } from "../../backup/loss/count-keys.ts";
import { exactState } from "../../backup/repository/live-messages.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import { isOtherSite, siteOf } from "../../jetstream/site-of.ts";
import { followedBeforeLosses, withFollowed } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  isRepaired,
  type MergeNote,
  type MergeReport,
  readMergeReports,
  repairedMerges,
  unfinishedMerges,
} from "../../repository/restores/merge-notes.ts";
import {
  isUndone,
  type RestoreRecord,
  readRestores,
  restoresSince,
} from "../../repository/restores/restore-records.ts";
import { exactEntries, keyOf, readUndamaged, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  backupsBeforeLosses,
  type EarlierStream,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { earlierStreams, type StreamState, statesAt } from "../../source/choose-state.ts";
import { currentDate } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { stateOfNote } from "../journal/repository-journal.ts";
import { findLed, reportedConsumers } from "../swap/find-led.ts";
import { backupsBetween, countLiveKeys, deletionSince, followedAround } from "./deleted-keys.ts";
import { isOvertaken, type LaterStream, laterIn, lossBetween } from "./loss-between.ts";
import { LossesInLog, type Span } from "./losses-in-log.ts";

/** `purged` also stands for deleted messages. `went-back`: the stream lost its last messages, as after a crash. */
type AccidentKind = "purged" | "deleted" | "created-anew" | "went-back";

/** A loss that a merge can undo. */
export interface Accident {
  readonly account: string;
  readonly stream: string;
  /** `unfinished`: a merge was killed, and the stream may be blocked or missing. */
  readonly kind: AccidentKind | "unfinished";
  /** The time of the last backup before it; RFC 3339. */
  readonly backup: string;
  /** How many messages that backup has. */
  readonly messages: number;
  /** Set for a mass deletion in a bucket: how many keys or objects it took. */
  readonly deleted?: number | undefined;
}

/** The words that users and the JSON of an undo have for a loss. */
const accidentKinds: Readonly<Record<LossKind | "unfinished", Accident["kind"]>> = {
  vanished: "deleted",
  "created-anew": "created-anew",
  "went-back": "went-back",
  "messages-lost": "purged",
  unfinished: "unfinished",
};

/** An accident, and what to merge to undo it, oldest first. */
export interface FoundAccident extends Accident {
  readonly states: readonly StreamState[];
}

/** The result of `followedBeforeLosses`. */
type Followed = ReadonlyMap<string, StreamEntry>;

/** How many snapshots are searched for a loss that no backup has reported. */
const searched = 300;
/** The same for each of many streams. */
const searchedForMany = 50;

/** Finds the accidents of one account's streams. It reads no messages. Methods throw the errors of repository and API. */
export class Accidents {
  readonly #repository: Repository;
  readonly #session: Session;
  readonly #restores: readonly RestoreRecord[];
  readonly #since: ReturnType<typeof restoresSince>;
  readonly #unfinished: ReadonlyMap<string, MergeNote>;
  readonly #repaired: ReadonlyMap<string, MergeNote>;
  readonly #log: LossesInLog;

  private constructor(
    repository: Repository,
    session: Session,
    restores: readonly RestoreRecord[],
    reports: readonly MergeReport[],
  ) {
    this.#repository = repository;
    this.#session = session;
    this.#log = new LossesInLog(repository);
    // What counts is where this command runs, whichever servers are backed up.
    const here = restores.filter(({ site }) => !isOtherSite(site, siteOf(session.api)));
    this.#restores = here.map((one) => ({ ...one, isElsewhere: false }));
    this.#since = restoresSince(this.#restores);
    this.#unfinished = unfinishedMerges(reports, restores);
    this.#repaired = repairedMerges(reports, restores);
  }

  static async open(repository: Repository, session: Session): Promise<Accidents> {
    const { target } = repository;
    const [restores, reports] = await Promise.all([readRestores(target), readMergeReports(target)]);
    return new Accidents(repository, session, restores, reports);
  }

  /** The accidents of all streams, each stream's last one first. */
  async all(): Promise<readonly FoundAccident[]> {
    const { api } = this.#session;
    const [account, entries, { streams, missing }] = await Promise.all([
      accountName(api),
      exactEntries(this.#repository).then((last) => withFollowed(this.#repository, last)),
      api.streams(),
    ]);
    const infos = new Map(streams.map((info) => [info.config.name, info]));
    const own = [...entries.values()].filter((one) => one.account === account && !missing.includes(one.stream));
    const followed = await followedBeforeLosses(this.#repository, own);
    const found = readAhead(own, 8, (entry) => this.#of(entry, infos.get(entry.stream), followed));
    return (await Array.fromAsync(found)).flat();
  }

  /**
   * The accidents of a stream that nobody has undone or released, the last one first. If there is none, a smaller loss
   * counts too. `last`: its last backup.
   */
  async of(last: StreamEntry): Promise<readonly FoundAccident[]> {
    const info = await findLed(this.#session, last.stream);
    const found = await this.#of(last, info);
    if (found.length > 0) return found;
    const small = (await this.#sinceBackup(last, info, true)) ?? (await this.#search(last, info));
    return small ? [small] : [];
  }

  /** All that `latest` means for a merge, oldest first: also the last backup before each loss that is not undone. */
  async latestStates(state: StreamState): Promise<readonly StreamState[]> {
    const last = state.entry;
    const earlier = (await this.#reported(last)).toReversed().flatMap(({ states }) => states);
    const states = [
      ...earlier.map((one) => ({ ...one, isBeforeLoss: true })),
      ...(await this.#beforeQueuePurge(last)),
      ...(await this.#lastStates(last)).slice(0, -1),
      last.vanishedAt === null || isUndone(this.#since(last), last) ? state : { ...state, isBeforeLoss: true },
    ];
    return states.sort((a, b) => Date.parse(a.entry.takenAt) - Date.parse(b.entry.takenAt));
  }

  /**
   * What a killed merge was to bring back, if a repair has ended it and nobody has released those losses. Oldest first.
   * `last`: the stream's last backup.
   */
  async leftByRepair(last: StreamEntry): Promise<readonly StreamState[]> {
    const note = this.#repaired.get(keyOf(last));
    const left = note ? (await this.#reported(last)).filter((one) => isNoted(one, note)) : [];
    return inTimeOrder(left.flatMap(({ states }) => states));
  }

  /** The streams for which {@link leftByRepair} may find something, as "ACCOUNT/STREAM". */
  get repaired(): ReadonlySet<string> {
    return new Set(this.#repaired.keys());
  }

  /** No backup reports the purge of a work queue or an interest stream. */
  async #beforeQueuePurge(last: StreamEntry): Promise<readonly StreamState[]> {
    const { retention = "limits" } = (await this.#repository.readRecord(last.record)).config;
    if (retention === "limits") return [];
    const info = last.record.followed && (await findLed(this.#session, last.stream));
    const recent = info && (await this.#sinceBackup(last, info, false));
    const found = isBetweenBackups(recent, last) ? recent : await this.#search(last, info, searchedForMany);
    return found?.kind === "purged" ? found.states : [];
  }

  async #of(last: StreamEntry, info: StreamInfo | undefined, followed?: Followed): Promise<FoundAccident[]> {
    const note = this.#unfinished.get(keyOf(last));
    if (note && !(await isRepaired(this.#repository, note, info)))
      return [accident("unfinished", last, note.backups.map(stateOfNote))];
    const latest = await this.#sinceBackup(last, info, false);
    // A deletion that has gone on since a backup reported it is one accident.
    const isPartOfLatest = (one: FoundAccident): boolean =>
      !!latest?.deleted && !!one.deleted && isSameStart(one, latest);
    const reported = (await this.#reported(last, followed)).filter((one) => !isPartOfLatest(one));
    const found = [...(latest ? [latest] : []), ...reported];
    // Somebody has asked for the losses that a killed merge was undoing, so they come back with the last one.
    const ended = [note, this.#repaired.get(keyOf(last))];
    const count = found.findLastIndex((one) => ended.some((merge) => merge && isNoted(one, merge))) + 1;
    if (count < 2) return found;
    const states = inTimeOrder(found.slice(0, count).flatMap((one) => one.states));
    return [{ ...(found[0] as FoundAccident), states }, ...found.slice(count)];
  }

  async #sinceBackup(
    last: StreamEntry,
    info: StreamInfo | undefined,
    evenSmall: boolean,
  ): Promise<FoundAccident | undefined> {
    if (!info) return accident("vanished", last, await this.#lastStates(last));
    const known = await this.#repository.readRecord(last.record);
    const isQueue = removesAcknowledged(info.config);
    const restored = this.#restores.findLast((one) => keyOf(one) === keyOf(last));
    // A follower has the deletions too, so they are counted from the backup that it builds on.
    const base = isBucketName(last.stream) ? await this.#snapshotOf(last) : undefined;
    const count = base && (await countLiveKeys(this.#session.api, base.record, info));
    const markers = () => (last.stream.startsWith("KV_") ? count?.markers : undefined);
    const later = { ...(await this.#look(last, known, info)), markers };
    // After an append, the stream still lacks the old sequences.
    const isAppended = restored?.action === "append" && isUndone(this.#since(last), last);
    const kind =
      (isAppended ? undefined : lossBetween(known, later, evenSmall)) ?? (restored && lossSince(restored, last, later));
    const mayHaveDeletions = base && count && (!kind || kind === "messages-lost") && !isUndone(this.#since(last), last);
    const keys = mayHaveDeletions && (await this.#deletedKeys(last, base, count, evenSmall));
    if (keys) {
      const during = keys.start === base.entry ? [] : await backupsBetween(this.#repository, keys.start, last.takenAt);
      const followed = last.record.followed ? await followedAround(this.#repository, base.entry, count.moments) : [];
      const states = inTimeOrder([
        { entry: keys.start },
        ...during,
        ...followed,
        { entry: base.entry },
        ...(await this.#lastStates(last)),
      ]);
      const found = accident("messages-lost", keys.start, states);
      return withDeletion(found, { keys: keys.deleted, upTo: info.state.last_seq });
    }
    if (kind) return accident(kind, last, await this.#lastStates(last));
    if (!last.record.followed || !(isQueue || evenSmall) || (restored?.at ?? "") > last.record.followed.since)
      return undefined;
    // The follower has gone on after such a loss, so its last state does not show it.
    return await this.#within({ ...(await this.#snapshotOf(last)), later }, true);
  }

  /** The live stream. `known`: the record of its last backup. */
  async #look(last: StreamEntry, known: StreamRecord, info: StreamInfo): Promise<LaterStream> {
    const now = (): string => currentDate().toISOString();
    const exact = await exactState(this.#session, { info, takenAt: now() }, { known, now });
    // After the messages: each that is gone by then has been delivered by now.
    const consumers = removesAcknowledged(info.config) ? await reportedConsumers(this.#session, info) : [];
    const restored = this.#restores.findLast((one) => keyOf(one) === keyOf(last));
    const isRestored = Date.parse(restored?.after.created ?? "") === Date.parse(info.created);
    return { info: exact?.info ?? info, live: exact?.live, consumers, at: now(), isRestored };
  }

  /** A mass deletion that goes on after the last backup, with the last backup before its beginning. */
  async #deletedKeys(last: StreamEntry, base: Pick<Span, "entry" | "record">, count: KeyCount, isNamed: boolean) {
    const { entry, record } = base;
    // An undo since that backup has ended the fall that it saw.
    const { keyLevel } = record;
    const isOver = keyLevel && this.#since(last).length > 0;
    const found = deletionSince(
      { entry, record: isOver ? { ...record, keyLevel: { ...keyLevel, fall: undefined } } : record },
      count,
      isNamed,
    );
    if (!found) return undefined;
    const { record: place, takenAt } = found.backup;
    // Retention may have deleted that backup.
    const first = takenAt !== entry.takenAt && (await this.#repository.readRecord(place).catch(unlessUnreadable));
    const start = first
      ? { ...entry, record: place, takenAt, messages: first.live.count, lastSequence: first.through }
      : entry;
    return { deleted: found.deleted, start };
  }

  /** The backup that a followed state builds on. */
  async #snapshotOf(last: StreamEntry): Promise<Pick<Span, "entry" | "record">> {
    const { followed, ...place } = last.record;
    const record = await this.#repository.readRecord(place);
    const own = { record: place, messages: record.live.count, lastSequence: record.through };
    return { record, entry: followed ? { ...last, ...own, takenAt: followed.since } : last };
  }

  /** The loss in a span, with the followed states just before it. `isLast`: its log is searched at any age. */
  async #within(span: Span, isLast = false): Promise<FoundAccident | undefined> {
    const { entry, record, later } = span;
    const kind = lossBetween(record, later, true);
    const followed =
      kind && kind !== "messages-lost" ? [] : await this.#log.statesBefore(span, isLast || kind !== undefined);
    // An older state of a queue would bring back what was consumed since.
    const isQueue = removesAcknowledged(record.config);
    const entries = [...(kind && !(isQueue && followed.length > 0) ? [entry] : []), ...followed];
    const newest = entries.at(-1);
    return (
      newest &&
      accident(
        kind ?? "messages-lost",
        newest,
        entries.map((one) => ({ entry: one })),
      )
    );
  }

  /** Until a backup follows a merge, the last backup has only what the stream had before it. */
  async #lastStates(last: StreamEntry): Promise<StreamState[]> {
    const later = this.#restores.filter((one) => keyOf(one) === keyOf(last) && one.at > last.takenAt);
    const times = [...new Set(later.flatMap(({ backups }) => backups))].filter((time) => time < last.takenAt).sort();
    const states = await Array.fromAsync(times, async (time) =>
      (await statesAt(this.#repository, new Date(time), { withSafety: true })).get(keyOf(last)),
    );
    return [...states.filter((state) => state !== undefined), { entry: last }];
  }

  /** The losses that backups have found. */
  async #reported(last: StreamEntry, followed?: Followed): Promise<FoundAccident[]> {
    if (!last.beforeLosses?.length) return [];
    const end = (followed ?? (await followedBeforeLosses(this.#repository, [last]))).get(keyOf(last));
    const record = await this.#repository.readRecord(last.record);
    const { before, created, segments } = record;
    const entries = (await earlierStreams(this.#repository, last)).toReversed();
    const open = backupsBeforeLosses(last, { before }).map(({ record }) => record);
    const found: FoundAccident[] = [];
    let laterCreated = created;
    for (const [at, entry] of entries.entries()) {
      const known = await this.#repository.readRecord(entry.record);
      const hasDiverged = !before[at]?.isContinued;
      const isOther = hasDiverged && known.created !== laterCreated;
      // A backup has found this loss. If the stream went on, it was one of messages.
      const kind = compareStates({}, { isOther, hasDiverged }) ?? "messages-lost";
      const isOpen = open.some((place) => isDeepStrictEqual(place, entry.record));
      if (isOpen && !isUndone(this.#since(last), entry)) {
        // Many small deletions end no chain, but add up to a loss between two backups.
        const span = { entry, record: known, later: laterIn(record), segments };
        const small = kind === "messages-lost" && at === 0 ? await this.#log.statesBefore(span) : [];
        const isEnd = end?.record.pack === entry.record.pack && end.record.offset === entry.record.offset;
        const states = [entry, ...small.filter((one) => one.takenAt !== end?.takenAt), ...(isEnd ? [end] : [])];
        const deletion = before[at]?.deletion;
        const during = [
          ...(deletion?.during ? await backupsBetween(this.#repository, entry, deletion.during) : []),
          ...(await followedAround(this.#repository, entry, deletion?.moments)),
        ];
        const sources = states.map((one) => ({ entry: one }));
        const all = during.length > 0 ? inTimeOrder([...sources, ...during]) : sources;
        found.push(withDeletion(accident(kind, states.at(-1) ?? entry, all), deletion));
      }
      laterCreated = known.created;
    }
    return found;
  }

  /** A backup does not report the purge of a work queue, a small loss, or one that it was told to expect. */
  async #search(
    last: StreamEntry,
    info: StreamInfo | undefined,
    snapshots = searched,
  ): Promise<FoundAccident | undefined> {
    const restored = this.#restores.findLast((one) => keyOf(one) === keyOf(last))?.at ?? "";
    let later = await this.#snapshotOf(last);
    // The look at the stream that follows `later`.
    let next = info && isOvertaken(later.record) ? await this.#look(last, later.record, info) : undefined;
    const names = (await this.#repository.snapshots()).filter(({ shard }) => isInShard(last, shard));
    for (const name of names.slice(-snapshots).reverse()) {
      const entry = (await readUndamaged(this.#repository, name))?.streams.find((one) => keyOf(one) === keyOf(last));
      if (!entry || entry.takenAt >= later.entry.takenAt || isDeepStrictEqual(entry.record, later.entry.record))
        continue;
      if (entry.takenAt < restored) break;
      const record = await this.#repository.readRecord(entry.record);
      const found = await this.#within({
        entry,
        record,
        later: laterIn(later.record),
        segments: later.record.segments,
      });
      const wasConsumed = found && next && isOvertaken(later.record) && !lossBetween(record, next, true);
      if (found && !wasConsumed) return found;
      next = laterIn(later.record);
      later = { entry, record };
    }
    return undefined;
  }
}

/** Whether the backup before a loss is one that a merge has read or saved. */
function isNoted({ backup, states }: FoundAccident, { backups, saved }: MergeNote): boolean {
  const noted = [...backups.map(({ entry }) => entry), ...saved];
  // A run gives an unchanged record a later time, and a followed state a new record.
  const isSame = ({ record }: StreamEntry): boolean =>
    states.some(({ entry }) => entry.record.pack === record.pack && entry.record.offset === record.offset);
  const times = noted.map(({ takenAt }) => takenAt);
  return noted.some(isSame) || (times.some((time) => time <= backup) && times.some((time) => time >= backup));
}

const isSameStart = ({ states: [one] }: FoundAccident, { states: [other] }: FoundAccident): boolean =>
  isDeepStrictEqual(one?.entry.record, other?.entry.record);

/** Each state once, oldest first. Pure. */
export function inTimeOrder(states: readonly StreamState[]): readonly StreamState[] {
  const timeOf = ({ entry, until }: StreamState): string => until?.toISOString() ?? entry.takenAt;
  const byTime = new Map(states.map((state) => [timeOf(state), state]));
  return [...byTime.values()].sort((a, b) => (timeOf(a) < timeOf(b) ? -1 : 1));
}

/** Whether two backups show the loss. What consumers have got since then cannot explain it. */
export const isBetweenBackups = (found: Accident | undefined, last: StreamEntry): boolean =>
  found?.kind === "purged" && found.backup < last.takenAt;

function accident(kind: LossKind | "unfinished", entry: StreamEntry, states: readonly StreamState[]): FoundAccident {
  const { account, stream, takenAt: backup, messages } = (kind === "unfinished" && states.at(-1)?.entry) || entry;
  return { account, stream, kind: accidentKinds[kind], backup, messages, states };
}

/** The deletions lie after the oldest of its states. */
function withDeletion(found: FoundAccident, deletion: EarlierStream["deletion"]): FoundAccident {
  const [first, ...later] = found.states;
  if (!deletion || !first) return found;
  return { ...found, deleted: deletion.keys, states: [{ ...first, deletedUpTo: deletion.upTo }, ...later] };
}

/** A loss after a restore that no backup has followed. */
function lossSince(
  { at, after }: RestoreRecord,
  last: StreamEntry,
  { info, isRestored }: LaterStream,
): LossKind | undefined {
  if (at <= last.takenAt || after.messages === 0) return undefined;
  if (!isRestored) return "created-anew";
  const { retention = "limits" } = info.config;
  return retention === "limits" && info.state.first_seq > after.lastSequence ? "messages-lost" : undefined;
}

/**
 * The last backups of streams, each after those from before its losses. It sends no request, so `session` may be
 * that of any account of the site. Throws the repository's read errors.
 */
export async function withLosses(
  repository: Repository,
  session: Pick<Session, "api">,
  latest: readonly StreamState[],
): Promise<StreamState[]> {
  const accidents = await Accidents.open(repository, session as Session);
  return (await Array.fromAsync(readAhead(latest, 16, (state) => accidents.latestStates(state)))).flat();
}
