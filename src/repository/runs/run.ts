import { randomBytes } from "node:crypto";
import { RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { AuditEvent } from "../snapshots/audit-event.ts";
import type { Catalogue, PieceWriter } from "../snapshots/catalogue.ts";
import { keyOf, latestEntries } from "../snapshots/latest-entries.ts";
import { withLossRecords } from "../snapshots/record-losses.ts";
import { isInShard, randomPart, realShard, type Shard } from "../snapshots/shard.ts";
import { hasOpenLoss, packsOf, type Snapshot, type StreamEntry, snapshotId } from "../snapshots/snapshot.ts";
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
import { removeTruncatedObjects } from "./truncated-objects.ts";
import { isArchived, type UsablePacks, usablePacks } from "./usable-packs.ts";

/** The state of the repository at the start of a run. */
interface RunStart {
  readonly shard: Shard | undefined;
  readonly time: RunTime;
  readonly checkpoints: RunCheckpoints;
  readonly known: ReadonlyMap<string, StreamEntry>;
  readonly parts: ReadonlyMap<string, StreamRecord>;
  readonly packs: UsablePacks;
  readonly checkedFrom: string;
  readonly missing: ReadonlySet<string>;
}

/**
 * The repository's side of one backup run: begin, add pieces, commit. A run can safely overlap with other runs, prunes
 * and forgets. See RP-50 to RP-53 in docs/design/repository.md.
 */
export class Run implements AsyncDisposable {
  readonly #repository: Catalogue;
  /** The run knows only the streams of this shard, and its snapshot lists no others. */
  readonly shard: Shard | undefined;
  /** The run's note stops prunes from deleting packs stored during this run. It also holds the run's progress. */
  readonly #checkpoints: RunCheckpoints;
  readonly #known: ReadonlyMap<string, StreamEntry>;
  readonly #parts: RunStart["parts"];
  #noting: Promise<void> | undefined;
  #hasEnded = false;
  readonly messages: PieceWriter;
  /** Stores compacted messages. They get separate packs, because they are likely to outlive new messages. */
  readonly survivors: PieceWriter;
  readonly records: PieceWriter;
  /** Store the two copies of index pages. They get separate packs, because they outlive records. */
  readonly pages: readonly PieceWriter[];
  readonly #further: PieceWriter[] = [];

  /** Usually by the store's clock. It is after every snapshot, even if that clock is behind. */
  readonly started: Date;
  /** What is wrong with the clocks, for people. */
  readonly clockWarning: string | undefined;
  /** The start by the clock that dates packs. */
  readonly #since: string;
  readonly #began = systemClock.monotonic();
  /** The usable ones among the packs that earlier runs have left to this one. */
  readonly packs: UsablePacks;
  /** Each run looks for other old packs. It looks for the same ones twice, because at its end it cannot replace one. */
  readonly #checkedFrom: string;
  readonly isUsable = (pack: string): boolean => this.packs.has(pack);
  /** Packs of the last backups that are stored in an archive tier. A thawed one counts, because it does not stay readable. */
  readonly archived: ReadonlySet<string>;
  /** Packs that are gone, of streams with an open loss. They count as damaged, so that the loss is not forgotten. */
  readonly missing: ReadonlySet<string>;
  #publishedBytes = 0;

  private constructor(
    repository: Catalogue,
    { shard, time, checkpoints, known, parts, packs, checkedFrom, missing }: RunStart,
  ) {
    this.missing = missing;
    this.shard = shard;
    this.#checkedFrom = checkedFrom;
    this.archived = new Set(
      [...packsOf({ streams: [...known.values()] })].filter((pack) => isArchived(packs.get(pack))),
    );
    this.#parts = parts;
    this.packs = packs;
    this.#checkpoints = checkpoints;
    this.#repository = repository;
    this.started = time.started;
    this.clockWarning = time.warning;
    this.#since = time.storeTime.toISOString();
    this.#known = known;
    this.messages = repository.messageWriter();
    this.survivors = repository.messageWriter();
    this.records = repository.recordWriter();
    this.pages = [repository.recordWriter(), repository.recordWriter()];
  }

  static async begin(repository: Catalogue, serverClock?: ServerClock, only?: Shard): Promise<Run> {
    const shard = realShard(only);
    await removeTruncatedObjects(repository, shard);
    const time = await chooseRunTime(repository, serverClock);
    const { started, storeTime } = time;
    const note = pendingName(shard);
    await repository.writeNote(note, { packs: [], since: storeTime.toISOString() });
    const ofOthers = await readCheckpoints(repository, storeTime, shard);
    const committed = await latestEntries(repository, undefined, shard);
    const latest = packsOf({ streams: [...committed.values()] });
    // A killed run with a wrong clock must not hide the backups that came after it.
    const found = ofOthers.map(({ progress }) =>
      progressWhere(progress, (one) => isInShard(one, shard) && !isInFuture(one.takenAt, started)),
    );
    const left = new Set([...latest, ...found.flatMap((progress) => [...packsOfProgress(progress)])]);
    const checkedFrom = randomBytes(4).toString("hex");
    const packs = await usablePacks(repository, left, { now: storeTime, from: checkedFrom, latest });
    const isUsable = (pack: string): boolean => packs.has(pack);
    const stored = found.flatMap(({ entries, parts }) => [...entries, ...parts]);
    const trimmedAway = await findTrimmedAway(repository, stored, shard);
    const { entries, parts } = inheritedProgress(found, committed, { packs, trimmedAway });
    const known = new Map([...committed, ...entries.map((entry) => [keyOf(entry), entry] as const)]);
    const usable = [...known].filter(
      ([, entry]) => hasOpenLoss(entry) || [entry.record.pack, ...entry.packs].every(isUsable),
    );
    const missing = [...packsOf({ streams: usable.map(([, entry]) => entry) })].filter((pack) => !isUsable(pack));
    return new Run(repository, {
      shard,
      time,
      checkpoints: new RunCheckpoints(repository, { shard, note, ofOthers, inherited: { entries, parts } }),
      packs,
      checkedFrom,
      missing: new Set(missing),
      known: new Map(usable),
      parts: new Map(parts.map((part) => [keyOf(part), part])),
    });
  }

  /**
   * The latest entry of each stream. An entry is left out if a prune may delete its packs, so the stream is stored again.
   * An entry with an open loss always stays.
   */
  get known(): ReadonlyMap<string, StreamEntry> {
    return this.#known;
  }

  find(account: string, stream: string): StreamEntry | undefined {
    return this.#known.get(keyOf({ account, stream }));
  }

  /** Returns the part of a stream that another run has stored since the last backup. Only the server can confirm it. */
  findPart(account: string, stream: string): StreamRecord | undefined {
    return this.#parts.get(keyOf({ account, stream }));
  }

  /** A further writer of messages, whose packs it shares with no other. */
  newWriter(): PieceWriter {
    const writer = this.#repository.messageWriter();
    writer.isLean = this.messages.isLean ?? false;
    this.#further.push(writer);
    return writer;
  }

  /** Makes the added pieces durable, so that they can be read. */
  async flush(): Promise<void> {
    await this.#finishPacks();
  }

  /** Makes the added pieces durable, and records a checkpoint. `progress` may list only pieces with a location. */
  note(progress: RunProgress): Promise<void> {
    this.#noting = this.#finishPacks().then(() => this.#checkpoints.write({ since: this.#since }, progress));
    return this.#noting;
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
    const storeTime = await this.#repository.store.now();
    const now =
      storeTime >= this.started ? storeTime : new Date(Number(this.started) + systemClock.monotonic() - this.#began);
    // A store that tells whole seconds may be a little behind the times of the run's own entries.
    const looked = content.streams.map(({ takenAt }) => takenAt).filter((time) => !isInFuture(time, now));
    const finished = new Date(newestTime([now.toISOString(), ...looked]));
    return await this.publish({
      ...content,
      streams: withLossRecords({ ...content, finished: finished.toISOString() }, this.known, events),
      ...(this.shard && { shard: this.shard }),
      id: snapshotId(finished, randomPart(this.shard)),
      started: this.started.toISOString(),
      finished: finished.toISOString(),
    });
  }

  /**
   * Makes all pieces durable, and then writes the snapshot, whose time may be earlier than this run.
   *
   * Throws PACKS_PRUNED if a prune may have deleted a needed pack, for example while this process slept. Nothing is
   * committed in that case, and the next run stores the data again.
   */
  async publish(content: Omit<Snapshot, "addedBytes">): Promise<Snapshot> {
    const stored = await this.#finishPacks();
    const snapshot: Snapshot = { ...content, addedBytes: stored - this.#publishedBytes };
    // This note protects our packs from prunes that start later. An earlier prune deletes only packs that were already
    // due, and the check below detects those.
    const pending = pendingName(this.shard);
    await this.#repository.writeNote(pending, { packs: [...packsOf(snapshot)], snapshot: snapshot.id });
    try {
      await this.#checkPacks(snapshot);
      await this.#repository.writeSnapshot(snapshot);
    } finally {
      await endNote(this.#repository, pending);
    }
    this.#publishedBytes = stored;
    await this.#checkpoints.commit(snapshot.streams);
    return snapshot;
  }

  async #finishPacks(): Promise<number> {
    const writers = [this.messages, this.survivors, ...this.#further, this.records, ...this.pages];
    for (const writer of writers) await writer.finish();
    return writers.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  }

  /**
   * Ends the run, whether or not it has committed. What its snapshot lacks of `progress` is left to the next run. If the
   * store fails, the last checkpoint stays instead.
   */
  async end(progress?: Promise<RunProgress | undefined>): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    await this.#noting?.catch(() => {});
    const rest = this.#checkpoints.uncommitted(await progress);
    if (countOf(rest) > 0) {
      const ended = new Date(Date.parse(this.#since) + systemClock.monotonic() - this.#began).toISOString();
      await this.#finishPacks()
        .then(() => this.#checkpoints.write({ ended }, rest))
        .catch(() => {});
    }
    // Best effort: a leftover note only delays prunes.
    await this.#checkpoints.removeIfSpent().catch(() => {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }

  /** Finds the usable ones among any packs. Throws the store's errors. */
  async findUsable(packs: ReadonlySet<string>): Promise<UsablePacks> {
    const now = await this.#repository.store.now();
    return await usablePacks(this.#repository, packs, { now, from: this.#checkedFrom, shard: this.shard });
  }

  /** Prunes then trim packs, so the run need not move a stream out of a pack because of other pieces in it. */
  get hasPerStreamRetention(): boolean {
    return this.#repository.timeline?.expiry.isPerStream ?? false;
  }

  /** Whether the snapshot may name an earlier backup, which retention may have removed. Throws the store's errors. */
  async canReuse(backup: StoredBackup): Promise<boolean> {
    const packs = packsOf({ streams: [backup] });
    const usable = await this.findUsable(packs);
    if (![...packs].every((pack) => usable.has(pack))) return false;
    return (await findTrimmedAway(this.#repository, [backup], this.shard)).size === 0;
  }

  async #checkPacks(snapshot: Snapshot): Promise<void> {
    const usable = await this.findUsable(packsOf(snapshot));
    const ofOthers = packsOf({ streams: snapshot.streams.filter((entry) => !hasOpenLoss(entry)) });
    const lost = [...packsOf(snapshot)].filter(
      (pack) => !usable.has(pack) && (!this.missing.has(pack) || ofOthers.has(pack)),
    );
    lost.push(...(await findTrimmedAway(this.#repository, snapshot.streams, this.shard)));
    if (lost.length === 0) return;
    throw new RelightError(
      "PACKS_PRUNED",
      `a concurrent prune deleted ${countText(lost.length, "pack")} that this backup needs`,
      {
        context: { packs: lost },
      },
    );
  }
}

/** The newest progress of each stream among that whose packs can be read, and are safe from prunes. Pure. */
function inheritedProgress(
  found: readonly RunProgress[],
  committed: ReadonlyMap<string, StreamEntry>,
  { packs, trimmedAway }: { readonly packs: UsablePacks; readonly trimmedAway: ReadonlySet<string> },
): RunProgress {
  const isReadable = (pack: string): boolean =>
    packs.has(pack) && !isArchived(packs.get(pack)) && !trimmedAway.has(pack);
  const whole = found.map((progress) => progressWhere(progress, (one) => packsOfStored(one).every(isReadable)));
  return newestProgress(whole, [...committed.values()]);
}
