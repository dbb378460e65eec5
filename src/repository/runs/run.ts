import { randomBytes } from "node:crypto";
import { RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { Catalogue, PieceWriter } from "../snapshots/catalogue.ts";
import { isUnreadable, keyOf, latestEntries } from "../snapshots/latest-entries.ts";
import { isInShard, randomPart, realShard, type Shard } from "../snapshots/shard.ts";
import { hasOpenLoss, packsOf, type Snapshot, type StreamEntry, snapshotId } from "../snapshots/snapshot.ts";
import {
  decodeRecord,
  encodeRecord,
  packsOfRecord,
  type Segment,
  type StreamRecord,
} from "../snapshots/stream-record.ts";
import { isInFuture } from "../snapshots/times.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import { endNote } from "./end-note.ts";
import { isNoteFor, pendingMs, pendingName, pendingPrefix } from "./prune-notes.ts";
import { chooseRunTime, type RunTime, type ServerClock } from "./run-time.ts";
import { removeTruncatedObjects } from "./truncated-objects.ts";
import { isArchived, type UsablePacks, usablePacks } from "./usable-packs.ts";

/** The state of the repository at the start of a run. */
interface RunStart {
  readonly shard: Shard | undefined;
  readonly time: RunTime;
  readonly working: string;
  readonly known: ReadonlyMap<string, StreamEntry>;
  readonly interrupted: { readonly parts: ReadonlyMap<string, StreamRecord>; readonly abandoned: readonly string[] };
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
  /** The note that stops prunes from deleting packs stored during this run. It also holds the run's progress. */
  #working: string;
  readonly #known: ReadonlyMap<string, StreamEntry>;
  readonly #interrupted: RunStart["interrupted"];
  /** The note has progress that no snapshot has yet, so the next run needs it. */
  #isResumable = false;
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
    { shard, time, working, known, interrupted, packs, checkedFrom, missing }: RunStart,
  ) {
    this.missing = missing;
    this.shard = shard;
    this.#checkedFrom = checkedFrom;
    this.archived = new Set(
      [...packsOf({ streams: [...known.values()] })].filter((pack) => isArchived(packs.get(pack))),
    );
    this.#interrupted = interrupted;
    this.packs = packs;
    this.#working = working;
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
    const working = pendingName(shard);
    await repository.writeNote(working, { packs: [], since: storeTime.toISOString() });
    const interrupted = await readProgress(repository, storeTime, shard);
    const known = await latestEntries(repository, undefined, shard);
    const latest = packsOf({ streams: [...known.values()] });
    for (const entry of interrupted.entries) {
      // A killed run with a wrong clock must not hide the backups that came after it.
      if (isInFuture(entry.takenAt, started)) continue;
      if ((known.get(keyOf(entry))?.takenAt ?? "") < entry.takenAt) known.set(keyOf(entry), entry);
    }
    const left = new Set([...packsOf({ streams: [...known.values()] }), ...interrupted.parts.flatMap(packsOfRecord)]);
    const checkedFrom = randomBytes(4).toString("hex");
    const packs = await usablePacks(repository, left, { now: storeTime, from: checkedFrom, latest });
    const isUsable = (pack: string): boolean => packs.has(pack);
    const usable = [...known].filter(
      ([, entry]) => hasOpenLoss(entry) || [entry.record.pack, ...entry.packs].every(isUsable),
    );
    const missing = [...packsOf({ streams: usable.map(([, entry]) => entry) })].filter((pack) => !isUsable(pack));
    const parts = [...interrupted.parts]
      .filter((part) => packsOfRecord(part).every(isUsable))
      .sort((a, b) => a.through - b.through)
      .map((part) => [keyOf(part), part] as const);
    const { abandoned } = interrupted;
    return new Run(repository, {
      shard,
      time,
      working,
      packs,
      checkedFrom,
      missing: new Set(missing),
      known: new Map(usable),
      interrupted: { parts: new Map(parts), abandoned },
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

  /** Returns the part of a stream that an unfinished run has stored. */
  findPart(account: string, stream: string): StreamRecord | undefined {
    return this.#interrupted.parts.get(keyOf({ account, stream }));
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
  async note(progress: RunProgress): Promise<void> {
    await this.#finishPacks();
    const next = pendingName(this.shard);
    const content = { packs: [], since: this.#since, ...encodeProgress(progress) };
    await this.#repository.writeNote(next, content);
    const last = this.#working;
    this.#working = next;
    this.#isResumable = true;
    await endNote(this.#repository, last);
  }

  /** Publishes a snapshot with the current time. Throws the errors of `publish`. */
  async commit(content: Omit<Snapshot, "id" | "started" | "finished" | "addedBytes">): Promise<Snapshot> {
    await this.#finishPacks();
    const storeTime = await this.#repository.store.now();
    const now =
      storeTime >= this.started ? storeTime : new Date(Number(this.started) + systemClock.monotonic() - this.#began);
    // A store that tells whole seconds may be a little behind the times of the run's own entries.
    const looked = content.streams.map(({ takenAt }) => takenAt).filter((time) => !isInFuture(time, now));
    const finished = new Date(newestTime([now.toISOString(), ...looked]));
    return await this.publish({
      ...content,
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
    this.#isResumable = false;
    // Best effort: a leftover note of a killed run only delays prunes.
    for (const name of this.#interrupted.abandoned) await endNote(this.#repository, name).catch(() => {});
    return snapshot;
  }

  async #finishPacks(): Promise<number> {
    const writers = [this.messages, this.survivors, ...this.#further, this.records, ...this.pages];
    for (const writer of writers) await writer.finish();
    return writers.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  }

  /** Ends the run, whether or not it has committed. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isResumable) return;
    // Best effort: a leftover note only delays prunes.
    await endNote(this.#repository, this.#working).catch(() => {});
  }

  /** Finds the usable ones among any packs. Throws the store's errors. */
  async findUsable(packs: ReadonlySet<string>): Promise<UsablePacks> {
    const now = await this.#repository.store.now();
    return await usablePacks(this.#repository, packs, { now, from: this.#checkedFrom, shard: this.shard });
  }

  async #checkPacks(snapshot: Snapshot): Promise<void> {
    const usable = await this.findUsable(packsOf(snapshot));
    const ofOthers = packsOf({ streams: snapshot.streams.filter((entry) => !hasOpenLoss(entry)) });
    const lost = [...packsOf(snapshot)].filter(
      (pack) => !usable.has(pack) && (!this.missing.has(pack) || ofOthers.has(pack)),
    );
    if (lost.length === 0) return;
    throw new RelightError("PACKS_PRUNED", `${lost.length} packs were pruned while the backup ran`, {
      context: { packs: lost },
    });
  }
}

/** What a run has stored so far. If it is killed, the next run continues from there. */
interface RunProgress {
  /** Streams that are finished. */
  readonly entries: readonly StreamEntry[];
  /** Large streams that are being stored, as if they ended with the last stored message. */
  readonly parts: readonly StreamRecord[];
}

interface StoredProgress {
  readonly since?: string;
  readonly entries?: readonly StreamEntry[];
  readonly parts?: readonly string[];
}

const encodeProgress = ({ entries, parts }: RunProgress): StoredProgress => ({
  entries,
  parts: parts.map((part) => Buffer.from(encodeRecord(part)).toString("base64")),
});

/** A note of this age is abandoned: an active run writes notes more often. */
const abandonedMs = 24 * 3_600_000;

/** Reads the progress of all unfinished runs, both killed and active. */
async function readProgress(
  catalogue: Catalogue,
  now: Date,
  shard: Shard | undefined,
): Promise<RunProgress & { /** Notes of killed runs. */ readonly abandoned: readonly string[] }> {
  const entries: StreamEntry[] = [];
  const parts: StreamRecord[] = [];
  const abandoned: string[] = [];
  for (const { name, modified } of withoutWithdrawn(await listOwn(catalogue.store, pendingPrefix))) {
    if (!isNoteFor(name, shard)) continue;
    try {
      const stored = (await catalogue.readNote(name)) as StoredProgress;
      // A note without `since` belongs to a run that is about to write its snapshot, so it is kept longer.
      const lastsMs = stored.since ? abandonedMs : pendingMs;
      if (Math.abs(now.getTime() - modified.getTime()) > lastsMs) abandoned.push(name);
      for (const entry of stored.entries ?? []) if (isInShard(entry, shard)) entries.push(entry);
      for (const part of stored.parts ?? []) {
        // A checkpoint has no index pages.
        const { listed, ...record } = decodeRecord(Buffer.from(part, "base64"));
        if (isInShard(record, shard)) parts.push({ ...record, segments: listed as readonly Segment[] });
      }
    } catch (error) {
      // That run has ended since, or its work is done again.
      if (!isUnreadable(error)) throw error;
    }
  }
  return { entries, parts, abandoned };
}
