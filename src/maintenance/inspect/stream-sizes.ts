import type { Change } from "../../repository/log/change.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import { metadataPieceOf } from "../../repository/snapshots/metadata-piece.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";

export const growthWindowDays = 7;

export interface StreamSize {
  /** The uncompressed size of the messages in all snapshots. Each message counts once. */
  readonly bytes: number;
  /** The size of those messages in the repository. */
  readonly storedBytes: number;
  /** The size of the stream's messages in the followers' log. */
  readonly logBytes: number;
  /** `storedBytes` and `logBytes`, plus the stream's records and index pages. */
  readonly totalBytes: number;
  /** What its recent backups have added per day. Nothing is subtracted for backups that have expired. Undefined with only one backup. */
  readonly dailyGrowthBytes: number | undefined;
}

interface Piece {
  readonly length: number;
  /** Undefined for records, index pages and metadata pieces. */
  readonly messageBytes: number | undefined;
  /** The time of the oldest record that needs it. */
  firstUsedMs: number;
}

/** Adds up the distinct pieces that the kept backups of one stream need. */
export class StreamSizeCounter {
  readonly #endMs: number;
  readonly #pieces = new Map<string, Piece>();
  /** Times are compared as text, because parsing millions of them takes seconds. */
  readonly #windowStart: string;
  #oldestBackup = "";
  #newestBackup = "";
  #lastBackupBeforeWindow = "";
  #logBytes = 0;

  /** `endMs`: the time of the repository's last snapshot. */
  constructor(endMs: number) {
    this.#endMs = endMs;
    this.#windowStart = new Date(endMs - growthWindowDays * dayMs).toISOString();
  }

  addBackup(takenAt: string): void {
    if (takenAt > this.#newestBackup) this.#newestBackup = takenAt;
    if (this.#oldestBackup === "" || takenAt < this.#oldestBackup) this.#oldestBackup = takenAt;
    if (takenAt <= this.#windowStart && takenAt > this.#lastBackupBeforeWindow) this.#lastBackupBeforeWindow = takenAt;
  }

  /** Whether the pieces that this record is the first to need count as growth. Call it after all `addBackup`. */
  isRecent({ takenAt }: Pick<StreamRecord, "takenAt">): boolean {
    return Date.parse(takenAt) > this.#baselineMs;
  }

  /** The oldest backup has all earlier messages, so it is never growth. */
  get #baselineMs(): number {
    return Date.parse(this.#lastBackupBeforeWindow || this.#oldestBackup);
  }

  addRecord(place: PiecePlace, record: Pick<StreamRecord, "takenAt" | "segments" | "pages">): void {
    const usedMs = Date.parse(record.takenAt);
    const add = (piece: PiecePlace, messageBytes?: number): void => {
      const known = this.#pieces.get(pieceLocationKey(piece));
      if (known) known.firstUsedMs = Math.min(known.firstUsedMs, usedMs);
      else this.#pieces.set(pieceLocationKey(piece), { length: piece.length, messageBytes, firstUsedMs: usedMs });
    };
    add(place);
    for (const copy of (record.pages ?? []).flatMap(({ copies }) => copies)) add(copy);
    for (const segment of record.segments) {
      add(segment, segment.bytes);
      const metadata = metadataPieceOf(segment);
      if (metadata) add(metadata);
    }
  }

  addChange({ segments }: Pick<Change, "segments">): void {
    for (const { length } of segments) this.#logBytes += length;
  }

  count(): StreamSize {
    const baselineMs = this.#baselineMs;
    let bytes = 0;
    let storedBytes = 0;
    let pieceBytes = 0;
    let addedBytes = 0;
    for (const { length, messageBytes, firstUsedMs } of this.#pieces.values()) {
      bytes += messageBytes ?? 0;
      pieceBytes += length;
      if (messageBytes !== undefined) storedBytes += length;
      if (firstUsedMs > baselineMs) addedBytes += length;
    }
    const days = Math.max(1, (this.#endMs - baselineMs) / dayMs);
    const logBytes = this.#logBytes;
    const hasTwoBackups = this.#newestBackup > this.#oldestBackup;
    const dailyGrowthBytes = hasTwoBackups ? Math.round(addedBytes / days) : undefined;
    return { bytes, storedBytes, logBytes, totalBytes: pieceBytes + logBytes, dailyGrowthBytes };
  }
}
