import type { Change } from "../../repository/log/change.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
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
  /** Undefined for records and index pages. */
  readonly messageBytes: number | undefined;
  /** The time of the oldest record that needs it. */
  firstUsedMs: number;
}

/** Adds up the distinct pieces that the kept backups of one stream need. */
export class StreamSizeCounter {
  readonly #endMs: number;
  readonly #pieces = new Map<string, Piece>();
  #oldestBackupMs = Number.POSITIVE_INFINITY;
  #newestBackupMs = Number.NEGATIVE_INFINITY;
  #lastBackupBeforeWindowMs = Number.NEGATIVE_INFINITY;
  #logBytes = 0;

  /** `endMs`: the time of the repository's last snapshot. */
  constructor(endMs: number) {
    this.#endMs = endMs;
  }

  addBackup(takenAt: string): void {
    const takenMs = Date.parse(takenAt);
    this.#oldestBackupMs = Math.min(this.#oldestBackupMs, takenMs);
    this.#newestBackupMs = Math.max(this.#newestBackupMs, takenMs);
    if (takenMs <= this.#endMs - growthWindowDays * dayMs)
      this.#lastBackupBeforeWindowMs = Math.max(this.#lastBackupBeforeWindowMs, takenMs);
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
    for (const segment of record.segments) add(segment, segment.bytes);
  }

  addChange({ segments }: Pick<Change, "segments">): void {
    for (const { length } of segments) this.#logBytes += length;
  }

  count(): StreamSize {
    // The oldest backup has all earlier messages, so it is never growth.
    const baselineMs = Math.max(this.#oldestBackupMs, this.#lastBackupBeforeWindowMs);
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
    const hasTwoBackups = this.#newestBackupMs > this.#oldestBackupMs;
    const dailyGrowthBytes = hasTwoBackups ? Math.round(addedBytes / days) : undefined;
    return { bytes, storedBytes, logBytes, totalBytes: pieceBytes + logBytes, dailyGrowthBytes };
  }
}
