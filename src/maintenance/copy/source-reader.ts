import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { smallRequestConcurrency } from "../../repository/store/store.ts";
import { inTurns } from "../../system/in-parallel.ts";
import { type CopiedPieces, segmentKey } from "./copied-pieces.ts";

export interface SourceReaderOptions {
  /** The snapshots in the order in which they will be requested. */
  readonly names: readonly SnapshotName[];
  readonly copied: CopiedPieces;
  /** Removes the entries that are not copied. */
  readonly filter: (snapshot: Snapshot) => Snapshot;
  /** False in a dry run, which reads no messages. */
  readonly readsSegments: boolean;
}

/** A snapshot that is read ahead, and the cache entries that were made for it. */
interface Prefetch {
  readonly snapshot: Promise<Snapshot>;
  readonly keys: string[];
  bytes: number;
  isReleased: boolean;
}

/** The window of snapshots is limited by their number, and by their {@link snapshotWeight}. */
const maxWindow = { snapshots: 64, weight: 32_000 };
/** The memory for prefetched records and segments. */
const maxCachedBytes = 16 * 1024 * 1024;
/** A larger segment is limited by bandwidth, not by latency, so prefetching it would only take memory. */
const maxSegmentBytes = 1024 * 1024;

/** A measure of the memory that a decoded snapshot takes. Pure. */
export const snapshotWeight = ({ streams }: Snapshot): number =>
  streams.reduce((weight, { packs }) => weight + 1 + packs.length, 1);

/** An estimate. Segment lists in index pages are not part of the record's length, so they are judged by the packs. */
const recordBytes = ({ record, packs }: StreamEntry): number => 8 * record.length + 2048 * packs.length;

/**
 * Reads the source of a copy, and prefetches the next snapshots with the records and small segments that the target
 * lacks. Otherwise each backup would cost three serial round trips. A failed prefetch is thrown to whoever needs it.
 */
export class SourceReader implements Pick<Repository, "readRecord" | "readPiece">, Disposable {
  readonly #source: Repository;
  readonly #options: SourceReaderOptions;
  readonly #unread: Iterator<SnapshotName, undefined>;
  /** It begins with the snapshot that is being copied. */
  readonly #window = new Map<SnapshotName, Prefetch>();
  #windowSize = 1;
  readonly #records = new Map<string, Promise<StreamRecord | undefined>>();
  readonly #segments = new Map<string, Promise<Uint8Array | undefined>>();
  #cachedBytes = 0;
  readonly #inTurn = inTurns(smallRequestConcurrency);

  constructor(source: Repository, options: SourceReaderOptions) {
    this.#source = source;
    this.#options = options;
    this.#unread = options.names.values();
  }

  /** Call it once for each name, in order. It frees what was read for earlier ones. Throws the source's errors. */
  async readSnapshot(name: SnapshotName): Promise<Snapshot> {
    for (const earlier of this.#window.keys()) {
      if (earlier === name) break;
      this.#release(earlier);
    }
    this.#fillWindow();
    const snapshot = await (this.#window.get(name) as Prefetch).snapshot;
    this.#windowSize = Math.min(maxWindow.snapshots, Math.ceil(maxWindow.weight / snapshotWeight(snapshot)));
    return snapshot;
  }

  async readRecord(place: PiecePlace): Promise<StreamRecord> {
    return (await this.#records.get(pieceLocationKey(place))) ?? (await this.#source.readRecord(place));
  }

  async readPiece(place: PiecePlace): Promise<Uint8Array> {
    return (await this.#segments.get(pieceLocationKey(place))) ?? (await this.#source.readPiece(place));
  }

  /** Cancels the prefetches that have not begun. */
  [Symbol.dispose](): void {
    for (const name of this.#window.keys()) this.#release(name);
  }

  #fillWindow(): void {
    while (this.#window.size < this.#windowSize) {
      const { value: name } = this.#unread.next();
      if (name === undefined) return;
      const snapshot = this.#source.readSnapshot(name).then(this.#options.filter);
      const prefetch: Prefetch = { snapshot, keys: [], bytes: 0, isReleased: false };
      this.#window.set(name, prefetch);
      snapshot.then(({ streams }) => this.#prefetchRecords(prefetch, streams)).catch(() => {});
    }
  }

  #prefetchRecords(prefetch: Prefetch, entries: readonly StreamEntry[]): void {
    for (const entry of entries) {
      const key = pieceLocationKey(entry.record);
      if (this.#options.copied.backups.has(key) || this.#records.has(key)) continue;
      const reading = this.#start(prefetch, key, recordBytes(entry), async () => {
        const record = await this.#source.readRecord(entry.record);
        if (this.#options.readsSegments) this.#prefetchSegments(prefetch, record);
        return record;
      });
      if (!reading) return;
      this.#records.set(key, reading);
    }
  }

  #prefetchSegments(prefetch: Prefetch, record: StreamRecord): void {
    for (const segment of record.segments) {
      if (segment.bytes > maxSegmentBytes || this.#options.copied.segments.has(segmentKey(record, segment))) continue;
      const key = pieceLocationKey(segment);
      if (this.#segments.has(key)) continue;
      // zstd returns its output in a buffer of at least 16 KiB.
      const bytes = Math.max(segment.bytes, 16 * 1024);
      const reading = this.#start(prefetch, key, bytes, () => this.#source.readPiece(segment));
      if (!reading) return;
      this.#segments.set(key, reading);
    }
  }

  /** Returns undefined if the cache is full. The promise gives undefined if the read was cancelled. */
  #start<Content>(
    prefetch: Prefetch,
    key: string,
    bytes: number,
    read: () => Promise<Content>,
  ): Promise<Content | undefined> | undefined {
    if (prefetch.isReleased || this.#cachedBytes + bytes > maxCachedBytes) return undefined;
    this.#cachedBytes += bytes;
    prefetch.bytes += bytes;
    prefetch.keys.push(key);
    const reading = this.#inTurn(async () => (prefetch.isReleased ? undefined : await read()));
    reading.catch(() => {});
    return reading;
  }

  #release(name: SnapshotName): void {
    const prefetch = this.#window.get(name) as Prefetch;
    this.#window.delete(name);
    prefetch.isReleased = true;
    this.#cachedBytes -= prefetch.bytes;
    for (const key of prefetch.keys) {
      this.#records.delete(key);
      this.#segments.delete(key);
    }
  }
}
