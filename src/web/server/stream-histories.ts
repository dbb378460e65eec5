import { detectedLosses } from "../../repository/losses/record-losses.ts";
import { byPlace, type PiecePlace } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import type { ExpiredBackups } from "../../repository/snapshots/expired-backups.ts";
import { mayHaveBackup } from "../../repository/snapshots/kept-backups.ts";
import { isUnreadable, keyOf, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { storedBytesOf } from "../../repository/snapshots/record-index.ts";
import { shardKey } from "../../repository/snapshots/shard-cover.ts";
import type { Snapshot, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { decodeRecord } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { hourMs } from "../../time/duration.ts";
import type { BackupPoint } from "./api.ts";

interface StreamHistory {
  /** Backups that differ from the one before, oldest first. */
  points: BackupPoint[];
  /** The newest snapshot that has the stream. */
  lastSeenIn: string;
  record: PiecePlace | undefined;
  /** What its messages take in the repository; null: not known. */
  bytes: number | null;
}

/** Something that a run did not expect. */
export interface PastSurprise extends Unexpected {
  /** When the run ended. */
  readonly at: string;
  /** Of a loss: the time of the last backup before it. */
  readonly before?: string | undefined;
}

const maxUnexpected = 10_000;
const restMsPerThousand = 2_000;
/**
 * The older snapshots are, the fewer of them are read: one of each such span. Each is a multiple of the one below it.
 */
const spans = [
  { olderThanMs: 30 * 24 * hourMs, everyMs: 7 * 24 * hourMs },
  { olderThanMs: 2 * 24 * hourMs, everyMs: 6 * hourMs },
  { olderThanMs: 6 * hourMs, everyMs: hourMs / 2 },
];

/** How the streams of a repository have grown, as its snapshots tell. */
export class StreamHistories {
  readonly #repository: Repository;
  /** The time of each snapshot that was read, in ms. An id may have another time, from a wrong clock. */
  #read = new Map<string, number>();
  /** The time of the newest one that was read, in ms. */
  #newest = 0;
  /** When the oldest one that was read ended; "": none was read. */
  since = "";
  #streams = new Map<string, StreamHistory>();
  #unexpected: PastSurprise[] = [];
  /** As of the snapshots that were read. */
  #expired: ExpiredBackups | undefined;
  #listAgainAt = 0;
  readonly #clock: Clock;

  constructor(repository: Repository, context: Context = {}) {
    this.#repository = repository;
    this.#clock = clockOf(context);
  }

  /** Of all streams that have a backup. */
  get keys(): readonly string[] {
    return [...this.#streams.keys()];
  }

  /** `key`: "APP/ORDERS". */
  pointsOf(key: string): readonly BackupPoint[] {
    return this.#streams.get(key)?.points ?? [];
  }

  bytesOf(key: string): number | null {
    return this.#streams.get(key)?.bytes ?? null;
  }

  /** What runs did not expect, oldest first. */
  get unexpected(): readonly PastSurprise[] {
    return this.#unexpected;
  }

  /** Reads new snapshots. True: there were some. Throws what the repository throws. */
  async update(signal: AbortSignal): Promise<boolean> {
    if (this.#clock.monotonic() < this.#listAgainAt) return false;
    const all = await this.#repository.snapshots();
    const names = spreadOut(all, this.#clock.now());
    const unread = names.filter(({ id }) => !this.#read.has(id));
    const { backups } = this.#repository.timeline.expiry;
    const haveBackupsExpired = backups !== this.#expired && this.#read.size > 0;
    this.#expired = backups;
    if (unread.length === 0 && !haveBackupsExpired) return this.#rest(all.length, false);
    // An import or a copy has brought older ones, or the time of one was corrected.
    if (haveBackupsExpired || Number(unread[0]?.time) < this.#newest) {
      this.#read = new Map();
      this.#streams = new Map();
      this.#unexpected = [];
      this.#newest = 0;
      this.since = "";
      return await this.update(signal);
    }
    const skip = ({ id, time }: SnapshotName): void => void this.#read.set(id, time.getTime());
    for await (const snapshot of readableSnapshots(this.#repository, unread, skip, isUnreadable)) {
      signal.throwIfAborted();
      this.#add(snapshot);
    }
    this.#thinOut(names);
    await this.#measure(signal);
    return this.#rest(all.length, true);
  }

  /** An open page asks every few seconds, and a bucket lists a thousand names in a request. */
  #rest(snapshots: number, isNew: boolean): boolean {
    this.#listAgainAt = this.#clock.monotonic() + Math.floor(snapshots / 1_000) * restMsPerThousand;
    return isNew;
  }

  #add({ id, finished, streams, unexpected }: Snapshot): void {
    for (const entry of streams) {
      const key = keyOf(entry);
      const known = this.#streams.get(key) ?? { points: [], record: undefined, bytes: null, lastSeenIn: id };
      known.lastSeenIn = id;
      this.#streams.set(key, known);
      const { record, messages, lastSequence, takenAt } = entry;
      if (known.record?.pack === record.pack && known.record.offset === record.offset) continue;
      known.record = record;
      known.bytes = null;
      known.points.push({ at: takenAt, snapshot: id, messages, lastSequence });
    }
    const losses = detectedLosses({ finished, streams, unexpected });
    for (const note of unexpected) {
      const before = losses.get(keyOf(note))?.find(({ kind }) => kind === note.code)?.backupAt;
      this.#unexpected.push({ ...note, at: finished, before });
    }
    this.since ||= finished;
    this.#read.set(id, Date.parse(finished));
    this.#newest = Date.parse(finished);
  }

  /** Keeps what a new process would read: memory must not grow for months, and deleted backups must not be offered. */
  #thinOut(names: readonly SnapshotName[]): void {
    if (this.#read.size === names.length) return;
    const times = this.#read;
    this.#read = new Map(names.map(({ id, time }) => [id, time.getTime()]));
    const timeOf = (id: string | undefined): number => times.get(id ?? "") ?? Number.POSITIVE_INFINITY;
    for (const [key, stream] of this.#streams) {
      const cut = key.lastIndexOf("/");
      const named = { account: key.slice(0, cut), stream: key.slice(cut + 1) };
      let next = 0;
      stream.points = stream.points.flatMap((point, index, all) => {
        // A later snapshot holds the same state if the stream did not change until then.
        const isPassed = (name: SnapshotName): boolean =>
          Number(name.time) < timeOf(point.snapshot) || !mayHaveBackup(this.#repository, name, named);
        while (next < names.length && isPassed(names[next] as SnapshotName)) next++;
        const kept = names[next];
        if (
          !kept ||
          Number(kept.time) > timeOf(stream.lastSeenIn) ||
          Number(kept.time) >= timeOf(all[index + 1]?.snapshot)
        )
          return [];
        return kept.id === point.snapshot ? point : { ...point, snapshot: kept.id, at: kept.time.toISOString() };
      });
      if (stream.points.length === 0) this.#streams.delete(key);
    }
    this.#unexpected = this.#unexpected.slice(-maxUnexpected);
  }

  async #measure(signal: AbortSignal): Promise<void> {
    const open = [...this.#streams.values()].flatMap((stream) => {
      return stream.bytes === null && stream.record ? [{ ...stream.record, stream }] : [];
    });
    for await (const [{ stream }, content] of this.#repository.readPieces(open.sort(byPlace))) {
      signal.throwIfAborted();
      stream.bytes = storedBytesOf(decodeRecord(content).listed);
    }
  }
}

/** The last snapshot of each span and shard. What is left out once is not needed later either. Pure. */
function spreadOut(names: readonly SnapshotName[], now: number): readonly SnapshotName[] {
  const spanOf = ({ id, time, shard }: SnapshotName): string => {
    const end = (everyMs: number): number => (Math.floor(time.getTime() / everyMs) + 1) * everyMs;
    const span = spans.find(({ olderThanMs, everyMs }) => now - end(everyMs) > olderThanMs);
    return span ? `${span.everyMs} ${end(span.everyMs)} ${shardKey({ shard })}` : id;
  };
  const last = new Map(names.map((name) => [spanOf(name), name]));
  return [...last.values()].sort((a, b) => Number(a.time) - Number(b.time));
}
