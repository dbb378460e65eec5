import { randomBytes } from "node:crypto";
import { ignoring, RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import { withLossRecords } from "../losses/record-losses.ts";
import type { AuditEvent } from "../snapshots/audit-event.ts";
import type { Catalogue, PieceWriter } from "../snapshots/catalogue.ts";
import { keyOf, lastRuns, mergeEntries } from "../snapshots/latest-entries.ts";
import { isInShard, randomPart, realShard, type Shard } from "../snapshots/shard.ts";
import { mayHaveLoss, packsOf, type Snapshot, type StreamEntry, snapshotId } from "../snapshots/snapshot.ts";
import type { StreamRecord } from "../snapshots/stream-record.ts";
import { isInFuture } from "../snapshots/times.ts";
import { readCheckpoints } from "./checkpoint.ts";
import { endNote } from "./end-note.ts";
import { pendingName } from "./prune-notes.ts";
import { RunCheckpoints } from "./run-checkpoints.ts";
import {
  countOf,
  newestProgress,
  packsOfProgress,
  packsOfStored,
  progressWhere,
  type RunProgress,
} from "./run-progress.ts";
import { chooseRunTime, type RunTime, type ServerClock } from "./run-time.ts";
import { findTrimmedAway, type StoredBackup } from "./trimmed-pieces.ts";
import { announceSnapshots, removeTruncatedObjects } from "./truncated-objects.ts";
import { isArchived, type UsablePacks, usablePacks } from "./usable-packs.ts";
import { type WriteListener, writeSnapshots } from "./write-snapshots.ts";

/** The sources of a run's last entries. Of several entries of one stream, the run knows only the one with the latest time. */
export interface Predecessors {
  /** Oldest first. */
  readonly snapshots: readonly Snapshot[];
  /** The entries from the checkpoints of other runs. */
  readonly uncommitted: readonly StreamEntry[];
}

/** The state of the repository at the start of a run. */
interface RunStart {
  readonly shard: Shard | undefined;
  readonly time: RunTime;
  readonly checkpoints: RunCheckpoints;
  readonly lastEntries: ReadonlyMap<string, StreamEntry>;
  readonly predecessors: Predecessors;
  /** Partial backups from the checkpoints of other runs. */
  readonly parts: ReadonlyMap<string, StreamRecord>;
  readonly packs: UsablePacks;
  readonly sampleStart: string;
  readonly missing: ReadonlySet<string>;
}

/**
 * The repository's side of one backup run: begin, add pieces to the writers, commit, end. The snapshot is the commit
 * point, and nothing is visible before it is written.
 *
 * Runs, prunes and forgets overlap without a lock. A run first announces its packs in a "pending note", which later
 * prunes respect, and then checks that they are "usable": they exist, and no earlier prune may delete them yet. The note
 * also serves as a checkpoint, from which the next run resumes. See RP-50 to RP-53 in docs/design/repository.md.
 */
export class Run implements AsyncDisposable {
  readonly #repository: Catalogue;
  /** The run knows only the streams of this shard, and its snapshot lists no others. */
  readonly shard: Shard | undefined;
  /** The run's note stops prunes from deleting packs stored during this run. It also holds the run's progress. */
  readonly #checkpoints: RunCheckpoints;
  readonly #lastEntries: ReadonlyMap<string, StreamEntry>;
  readonly predecessors: Predecessors;
  readonly #partialBackups: RunStart["parts"];
  #checkpointWrite: Promise<void> | undefined;
  #hasEnded = false;
  readonly messages: PieceWriter;
  /** Stores compacted messages. They get separate packs, because they are likely to outlive new messages. */
  readonly survivors: PieceWriter;
  readonly records: PieceWriter;
  /** Store the two copies of index pages. They get separate packs, because they outlive records. */
  readonly pages: readonly PieceWriter[];
  readonly #extraWriters: PieceWriter[] = [];

  /** Usually by the store's clock. It is after every snapshot, even if that clock is behind. */
  readonly started: Date;
  /** A warning about clock skew. */
  readonly clockWarning: string | undefined;
  /** Unlike `started` it is never corrected, because prunes compare it with the modification times of packs. */
  readonly #storeTimeAtStart: string;
  readonly #monotonicStart = systemClock.monotonic();
  /** The usable packs of the last backups and of the checkpoints. */
  readonly packs: UsablePacks;
  /**
   * A run checks that a sample of the old packs exists, beginning at this random id. The commit checks the same sample,
   * because it is then too late to store a missing pack again.
   */
  readonly #sampleStart: string;
  readonly isUsable = (pack: string): boolean => this.packs.has(pack);
  /** Packs of the last backups that are stored in an archive tier. A thawed one counts, because it does not stay readable. */
  readonly archived: ReadonlySet<string>;
  /** Packs of the last backups that are missing, or that a prune may delete. The run must treat them as damaged. */
  readonly missing: ReadonlySet<string>;
  #publishedBytes = 0;

  private constructor(
    repository: Catalogue,
    { shard, time, checkpoints, lastEntries, predecessors, parts, packs, sampleStart, missing }: RunStart,
  ) {
    this.#repository = repository;
    this.shard = shard;
    this.#checkpoints = checkpoints;
    this.#lastEntries = lastEntries;
    this.predecessors = predecessors;
    this.#partialBackups = parts;

    this.started = time.started;
    this.clockWarning = time.warning;
    this.#storeTimeAtStart = time.storeTime.toISOString();

    this.packs = packs;
    this.#sampleStart = sampleStart;
    this.missing = missing;
    this.archived = new Set(packsOfEntries(lastEntries.values()).filter((pack) => isArchived(packs.get(pack))));

    this.messages = repository.messageWriter();
    this.survivors = repository.messageWriter();
    this.records = repository.recordWriter();
    this.pages = [repository.recordWriter(), repository.recordWriter()];
  }

  static async begin(repository: Catalogue, serverClock?: ServerClock, requestedShard?: Shard): Promise<Run> {
    const shard = realShard(requestedShard);
    await removeTruncatedObjects(repository, shard);
    const time = await chooseRunTime(repository, serverClock);
    const { started, storeTime } = time;
    // From here on, prunes keep every new pack.
    const note = pendingName(shard);
    await repository.writeNote(note, { packs: [], since: storeTime.toISOString() });

    // The run can build on committed backups, and on the checkpoints of other runs.
    const otherCheckpoints = await readCheckpoints(repository, storeTime, shard, note);
    const snapshots = await lastRuns(repository, { shard, skipsIncluded: true });
    // Once this run has committed, a rollback of the repository would look like retention.
    await repository.witness?.check().catch(ignoring());
    const committed = mergeEntries(snapshots, shard);
    // A checkpoint dated in the future by a wrong clock would hide the backups that came after it.
    const resumable = otherCheckpoints.map(({ progress }) =>
      progressWhere(progress, (backup) => isInShard(backup, shard) && !isInFuture(backup.takenAt, started)),
    );

    const committedPacks = new Set(packsOfEntries(committed.values()));
    const resumablePacks = resumable.flatMap((progress) => [...packsOfProgress(progress)]);
    const sampleStart = randomBytes(4).toString("hex");
    const packs = await usablePacks(repository, new Set([...committedPacks, ...resumablePacks]), {
      now: storeTime,
      from: sampleStart,
      latest: committedPacks,
    });
    const resumableBackups = resumable.flatMap(({ entries, parts }) => [...entries, ...parts]);
    // A pack can exist and still be useless, if a prune has trimmed the needed pieces out of it.
    const trimmedAway = await findTrimmedAway(repository, resumableBackups, shard);

    const inherited = inheritedProgress(resumable, committed, { packs, trimmedAway });
    const lastEntries = new Map(committed);
    for (const entry of inherited.entries) lastEntries.set(keyOf(entry), entry);
    return new Run(repository, {
      shard,
      time,
      checkpoints: new RunCheckpoints(repository, { shard, note, ofOthers: otherCheckpoints, inherited }),
      packs,
      sampleStart,
      missing: new Set(packsOfEntries(lastEntries.values()).filter((pack) => !packs.has(pack))),
      lastEntries,
      predecessors: { snapshots, uncommitted: inherited.entries },
      parts: new Map(inherited.parts.map((part) => [keyOf(part), part])),
    });
  }

  /**
   * The latest entry of each stream, even if its packs are {@link missing}. Without the entry, a stream that has vanished
   * or is not read in this run would leave `latest` and the status, and its loss would go unreported.
   */
  get known(): ReadonlyMap<string, StreamEntry> {
    return this.#lastEntries;
  }

  find(account: string, stream: string): StreamEntry | undefined {
    return this.#lastEntries.get(keyOf({ account, stream }));
  }

  /** Returns a partial backup from another run's checkpoint. The caller must validate it against the server. */
  findPart(account: string, stream: string): StreamRecord | undefined {
    return this.#partialBackups.get(keyOf({ account, stream }));
  }

  /** Creates another message writer, with packs of its own. */
  newWriter(): PieceWriter {
    const writer = this.#repository.messageWriter();
    writer.isLean = this.messages.isLean ?? false;
    this.#extraWriters.push(writer);
    return writer;
  }

  /** Makes the added pieces durable, so that they can be read. */
  async flush(): Promise<void> {
    await this.#finishPacks();
  }

  /** Makes the added pieces durable, and records a checkpoint. `progress` may list only pieces with a location. */
  note(progress: RunProgress): Promise<void> {
    this.#checkpointWrite = this.#finishPacks().then(() =>
      this.#checkpoints.write({ since: this.#storeTimeAtStart }, progress),
    );
    return this.#checkpointWrite;
  }

  /** What the next run would continue from, if this one ended now. */
  get kept(): RunProgress {
    return this.#checkpoints.kept;
  }

  /** Publishes a snapshot with the current time. `events`: evidence for its losses. Throws the errors of `publish`. */
  async commit(
    content: Omit<Snapshot, "id" | "started" | "finished" | "addedBytes">,
    events: readonly AuditEvent[] = [],
  ): Promise<Snapshot> {
    await this.#finishPacks();
    const finished = await this.#chooseFinishTime(content.streams);
    return await this.publish({
      ...content,
      streams: withLossRecords({ ...content, finished: finished.toISOString() }, this.known, events),
      ...(this.shard && { shard: this.shard }),
      id: snapshotId(finished, randomPart(this.shard)),
      previous: this.predecessors.snapshots.at(-1)?.id ?? null,
      started: this.started.toISOString(),
      finished: finished.toISOString(),
    });
  }

  /** A snapshot must not be dated before its start or its entries, even if the store's clock is behind. */
  async #chooseFinishTime(entries: readonly StreamEntry[]): Promise<Date> {
    const storeTime = await this.#repository.store.now();
    const now = storeTime >= this.started ? storeTime : this.#addElapsedTime(this.started);
    // Some stores round their time down to whole seconds.
    const entryTimes = entries.map(({ takenAt }) => takenAt).filter((time) => !isInFuture(time, now));
    return new Date(newestTime([now.toISOString(), ...entryTimes]));
  }

  #addElapsedTime(start: Date): Date {
    return new Date(start.getTime() + systemClock.monotonic() - this.#monotonicStart);
  }

  /**
   * Makes all pieces durable, and then writes the snapshot, whose time may be earlier than this run.
   *
   * Throws PACKS_PRUNED if a prune may have deleted a needed pack, for example while this process slept. Nothing is
   * committed in that case, and the next run stores the data again.
   */
  async publish(content: Omit<Snapshot, "addedBytes">): Promise<Snapshot> {
    await this.#finishPacks();
    const snapshot: Snapshot = { ...content, addedBytes: this.storedBytes - this.#publishedBytes };
    await this.#publishDurable([snapshot], {});
    return snapshot;
  }

  /** Like {@link publish} for several snapshots, oldest first. They appear in any order, and a failure may leave any of them. */
  async publishAll(snapshots: readonly Snapshot[], listener: WriteListener = {}): Promise<void> {
    await this.#finishPacks();
    await this.#publishDurable(snapshots, listener);
  }

  async #publishDurable(snapshots: readonly Snapshot[], listener: WriteListener): Promise<void> {
    const { storedBytes } = this;
    const entries = snapshots.flatMap(({ streams }) => streams);
    const packs = packsOf({ streams: entries });
    // This note protects our packs from prunes that start later. An earlier prune deletes only packs that were already
    // due, and the check below detects those.
    const pending = pendingName(this.shard);
    await this.#repository.writeNote(pending, { packs: [...packs], ...announceSnapshots(snapshots) });
    try {
      await this.#checkPacks(entries, packs);
      await writeSnapshots(this.#repository, snapshots, listener);
    } finally {
      await endNote(this.#repository, pending);
    }
    this.#publishedBytes = storedBytes;
    await this.#checkpoints.commit(snapshots.at(-1)?.streams ?? []);
  }

  get #writers(): readonly PieceWriter[] {
    return [this.messages, this.survivors, ...this.#extraWriters, this.records, ...this.pages];
  }

  /** The size of the run's packs, including unfinished ones. */
  get storedBytes(): number {
    return this.#writers.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  }

  async #finishPacks(): Promise<void> {
    for (const writer of this.#writers) await writer.finish();
  }

  /**
   * Ends the run, whether or not it has committed. Uncommitted `progress` becomes a checkpoint for the next run. If the
   * store fails, the last checkpoint stays instead.
   */
  async end(progress?: Promise<RunProgress | undefined>): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    await this.#checkpointWrite?.catch(() => {});
    const uncommitted = this.#checkpoints.uncommitted(await progress);
    if (countOf(uncommitted) > 0) {
      const ended = this.#addElapsedTime(new Date(this.#storeTimeAtStart)).toISOString();
      await this.#finishPacks()
        .then(() => this.#checkpoints.write({ ended }, uncommitted))
        .catch(() => {});
    }
    // Best effort: a leftover note only delays prunes.
    await this.#checkpoints.removeIfSpent().catch(() => {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }

  /** Checks which of these packs are usable now. Throws the store's errors. */
  async findUsable(packs: ReadonlySet<string>): Promise<UsablePacks> {
    const now = await this.#repository.store.now();
    return await usablePacks(this.#repository, packs, { now, from: this.#sampleStart, shard: this.shard });
  }

  /** If true, prunes trim unused pieces out of packs, so the run need not rewrite a stream to free the space. */
  get hasPerStreamRetention(): boolean {
    return this.#repository.timeline?.expiry.isPerStream ?? false;
  }

  /** Whether a record may pin an earlier backup, which retention may have removed. Throws the store's errors. */
  async canPin(backup: StoredBackup): Promise<boolean> {
    const packs = packsOf({ streams: [backup] });
    const usable = await this.findUsable(packs);
    if (![...packs].every((pack) => usable.has(pack))) return false;
    return (await findTrimmedAway(this.#repository, [{ ...backup, isPinned: true }], this.shard)).size === 0;
  }

  async #checkPacks(entries: readonly StreamEntry[], packs: ReadonlySet<string>): Promise<void> {
    const usable = await this.findUsable(packs);
    // These entries must be carried forward even if their packs were already missing when the run began.
    const isCarriedForward = (entry: StreamEntry): boolean =>
      mayHaveLoss(entry) || this.#lastEntries.get(keyOf(entry))?.takenAt === entry.takenAt;
    const unusable = [...packs].filter((pack) => !usable.has(pack));
    const required = packsOf({
      streams: unusable.length > 0 ? entries.filter((entry) => !isCarriedForward(entry)) : [],
    });
    const prunedPacks = unusable.filter((pack) => !this.missing.has(pack) || required.has(pack));
    prunedPacks.push(...(await findTrimmedAway(this.#repository, entries, this.shard)));
    if (prunedPacks.length === 0) return;
    throw new RelightError(
      "PACKS_PRUNED",
      `a concurrent prune deleted ${countText(prunedPacks.length, "pack")} that this backup needs`,
      {
        context: { packs: prunedPacks },
      },
    );
  }
}

const packsOfEntries = (entries: Iterable<StreamEntry>): readonly string[] => [...packsOf({ streams: [...entries] })];

/** Each stream's newest checkpoint whose packs are all readable and usable. Pure. */
function inheritedProgress(
  candidates: readonly RunProgress[],
  committed: ReadonlyMap<string, StreamEntry>,
  { packs, trimmedAway }: { readonly packs: UsablePacks; readonly trimmedAway: ReadonlySet<string> },
): RunProgress {
  const isReadable = (pack: string): boolean =>
    packs.has(pack) && !isArchived(packs.get(pack)) && !trimmedAway.has(pack);
  const intact = candidates.map((progress) =>
    progressWhere(progress, (backup) => packsOfStored(backup).every(isReadable)),
  );
  return newestProgress(intact, [...committed.values()]);
}
