// A "gap" is a place in a stream's history where a backup existed and is gone: retention has removed it, or a copy never
// took it. A deleted snapshot leaves no note, so the evidence comes from what remains. See docs/design/retention.md.
import type { Repository } from "../repository/repository.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { storedBytesOf } from "../repository/snapshots/record-index.ts";
import { type Release, readReleases } from "../repository/snapshots/releases.ts";
import { isInShard } from "../repository/snapshots/shard.ts";
import { packsOf, type Snapshot, type StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../repository/snapshots/stream-record.ts";
import { aheadMsOf, ignoreUnreadableBase } from "./bases-at.ts";

interface Backup {
  readonly entry: StreamEntry;
  readonly record: StreamRecord;
}

/** Answers for many streams from one listing. Its methods throw the repository's read errors. */
export class BackupGaps {
  readonly #repository: Repository;
  readonly #names: readonly SnapshotName[];
  readonly #withExpiredNeighbor: ReadonlySet<string>;
  readonly #snapshots = new Map<string, Promise<Snapshot>>();
  readonly #packTimes = new Map<string, Promise<readonly string[]>>();
  #packs: ReturnType<Repository["packs"]> | undefined;
  #releases: Promise<readonly Release[]> | undefined;

  private constructor(repository: Repository, names: readonly SnapshotName[], withExpired: ReadonlySet<string>) {
    this.#repository = repository;
    this.#names = names;
    this.#withExpiredNeighbor = withExpired;
  }

  /** `withExpiredNeighbor`: the "ACCOUNT/STREAM" of the streams whose gap a remaining snapshot records. */
  static async open(repository: Repository, withExpiredNeighbor: ReadonlySet<string>): Promise<BackupGaps> {
    return new BackupGaps(repository, await repository.snapshots(), withExpiredNeighbor);
  }

  /** Whether a backup between these two is gone. One that saw no new sequence does not count. */
  async hasGapBetween(earlier: Backup, later: Backup): Promise<boolean> {
    const { previous } = later.record;
    if (previous && follows(previous, earlier.record)) return false;
    if (previous && !(await this.#beganBefore(later.entry, earlier.entry))) return true;
    if (await this.hasGapAfter(earlier.entry, later.entry.takenAt)) return true;
    return previous !== null && (await this.#suspectsGap(earlier.entry.takenAt, later, earlier.record.through));
  }

  /** For the last remaining backup of a stream that was deleted later. Its release has the time of the real last one. */
  async hasGapAfter(last: StreamEntry, before?: string): Promise<boolean> {
    if (this.#withExpiredNeighbor.has(keyOf(last))) return true;
    this.#releases ??= readReleases(this.#repository);
    const times = (await this.#releases).filter((release) => keyOf(release) === keyOf(last)).map(({ until }) => until);
    const [nearest] = times.filter((time) => time >= last.takenAt).sort();
    return nearest !== undefined && nearest > last.takenAt && (before === undefined || nearest < before);
  }

  /** Whether the stream was created or restored after a run that precedes `at`, and this is its first backup since. */
  async isFirstOfNewStream(first: Backup, at: Date): Promise<boolean> {
    const { entry, record } = first;
    const { previous, before } = record;
    const [pin] = before;
    if (pin) {
      const pinned = await this.#repository.readRecord(pin.record).catch(ignoreUnreadableBase);
      if (pinned === undefined) return false;
      const pinnedEntry = { ...entry, record: pin.record, takenAt: pin.takenAt };
      return !(await this.hasGapBetween({ entry: pinnedEntry, record: pinned }, first));
    }
    const lastRun = this.#namesOf(entry).findLast(({ time }) => time <= at);
    if (previous || lastRun === undefined) return false;
    const { started } = await this.#read(lastRun);
    if (Date.parse(record.created) + aheadMsOf(record) < Date.parse(started)) return false;
    return previous === null || !(await this.#suspectsGap(lastRun.time.toISOString(), first, 0));
  }

  /** Whether the time is between a backup and the end of the run that took it. */
  async isDuringRunOf(entry: StreamEntry, at: Date): Promise<boolean> {
    if (at.toISOString() < entry.takenAt) return false;
    const run = await this.#findRunOf(entry);
    return run !== undefined && at.toISOString() <= run.finished;
  }

  /** A run that began before a backup was taken cannot name that backup as its predecessor. */
  async #beganBefore(later: StreamEntry, earlier: StreamEntry): Promise<boolean> {
    // A followed state lies after its backup, which the run may well have known.
    if (earlier.record.followed) return false;
    const run = await this.#findRunOf(later);
    return run !== undefined && run.started < earlier.takenAt;
  }

  /**
   * For overlapping runs, and records without `previous`, which releases up to 1.3.0 wrote. A run that is gone may
   * have left traces in the next one. If the stream has turned over completely it left none, and only the rhythm of the
   * snapshots can tell.
   */
  async #suspectsGap(since: string, { entry, record }: Backup, coveredSequence: number): Promise<boolean> {
    const names = this.#namesOf(entry);
    const times = names.map(({ time }) => time.getTime());
    if (hasLongInterval(times, Date.parse(since), Date.parse(entry.takenAt))) return true;
    const newSegments = record.segments.filter(({ first }) => first > coveredSequence);
    // A run stores only what the stream has, so a segment with removed messages is from an earlier run.
    const hasRemovedMessages = ({ first, last, messages }: Segment): boolean =>
      record.live.countUpTo(last) - record.live.countUpTo(first - 1) < messages;
    if (record.exactThrough === undefined && newSegments.some(hasRemovedMessages)) return true;
    const run = await this.#findRunOf(entry);
    if (run === undefined) return false;
    const lastListed = names.findLast(({ time }) => time.toISOString() < run.finished);
    const isOfUnlistedRun = (time: string | undefined): boolean =>
      time !== undefined && (lastListed?.time.toISOString() ?? since) < time && time < run.started;
    const hasBytesOfOtherRun = storedBytesOf(newSegments) > run.addedBytes;
    if (hasBytesOfOtherRun || isOfUnlistedRun(record.takenAt) || isOfUnlistedRun(entry.compared?.since)) return true;
    if (lastListed === undefined) return false;
    const packTimes = this.#packTimes.get(run.id) ?? this.#listNewPackTimes(run, lastListed);
    this.#packTimes.set(run.id, packTimes);
    return (await packTimes).some(isOfUnlistedRun);
  }

  /** When the packs were written that `run` needs for any stream, and `earlier` does not. */
  async #listNewPackTimes(run: Snapshot, earlier: SnapshotName): Promise<readonly string[]> {
    const neededPacks = packsOf(run);
    const oldPacks = packsOf(await this.#read(earlier));
    const isNew = (pack: string): boolean => neededPacks.has(pack) && !oldPacks.has(pack);
    this.#packs ??= this.#repository.packs();
    const packs = await this.#packs;
    // Some stores round down to whole seconds, which must not date a pack before its own run. Only the whole listing
    // shows this: on any store, a single pack can be written exactly on a second.
    const roundingMs = packs.every(({ modified }) => modified.getMilliseconds() === 0) ? 999 : 0;
    const untrimmed = packs.filter(({ id, objects }) => isNew(id) && objects === undefined);
    return untrimmed.map(({ modified }) => new Date(modified.getTime() + roundingMs).toISOString());
  }

  /** Undefined if that snapshot is gone, and the backup remains as a repeat or a pin. */
  async #findRunOf(entry: StreamEntry): Promise<Snapshot | undefined> {
    const name = this.#namesOf(entry).find(({ time }) => time.toISOString() >= entry.takenAt);
    const snapshot = name && (await this.#read(name));
    return snapshot && snapshot.started <= entry.takenAt ? snapshot : undefined;
  }

  #namesOf(entry: StreamEntry): readonly SnapshotName[] {
    return this.#names.filter(({ shard }) => isInShard(entry, shard));
  }

  #read(name: SnapshotName): Promise<Snapshot> {
    const snapshot = this.#snapshots.get(name.id) ?? this.#repository.readSnapshot(name);
    this.#snapshots.set(name.id, snapshot);
    return snapshot;
  }
}

/** `earlier` may be a state from the log, which goes beyond its backup. */
const follows = ({ created, through }: NonNullable<StreamRecord["previous"]>, earlier: StreamRecord): boolean =>
  created === earlier.created && (earlier.followed ? through <= earlier.through : through === earlier.through);

/** One missing snapshot doubles an interval. */
const longIntervalFactor = 1.75;
/** Retention thins out the newest snapshots last, so so many of their intervals show the schedule. */
const sampledIntervals = 9;
const defaultIntervalMs = 5 * 60_000;

/** Whether snapshots from `fromMs` to `toMs` are much further apart than the newest ones. `times` ascend. Pure. */
export function hasLongInterval(times: readonly number[], fromMs: number, toMs: number): boolean {
  const intervals = times.slice(1).map((endMs, index) => ({ startMs: times[index] as number, endMs }));
  const { inside = [], outside = [] } = Object.groupBy(intervals, ({ startMs }) =>
    startMs >= fromMs && startMs < toMs ? "inside" : "outside",
  );
  const lengths = outside.slice(-sampledIntervals).map(({ startMs, endMs }) => endMs - startMs);
  const usualMs = lengths.sort((a, b) => a - b)[(lengths.length - 1) >> 1] ?? defaultIntervalMs;
  // A backup that only a pin keeps has no snapshot at the start of its interval.
  const firstMs = (times.find((time) => time >= fromMs) ?? toMs) - fromMs;
  return [firstMs, ...inside.map(({ startMs, endMs }) => endMs - startMs)].some(
    (length) => length > longIntervalFactor * usualMs,
  );
}
