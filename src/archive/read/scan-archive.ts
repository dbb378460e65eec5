import type { ArchiveReport, InspectOptions } from "../../formats/archive/archive-inspector.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { LiveReader } from "../../formats/archive/live-reader.ts";
import { problemsSinceStart, stateAtStart } from "../../formats/archive/losses-at-start.ts";
import { systemClock } from "../../system/clock.ts";
import type { Context } from "../../system/context.ts";
import { readFileAhead } from "../../system/files/read-in-turns.ts";
import { ArchiveCheck, type CheckedArchive } from "../check/archive-check.ts";
import { limitedReport } from "../prove-archive.ts";
import type { StoredStream } from "../read-backup.ts";

export interface ScanOptions extends Context {
  /** The report from {@link checkArchive}. */
  readonly report: ArchiveReport;
  readonly messages: (batch: EntryBatch) => void;
  /** Resolves when there is room for more. */
  readonly room?: () => Promise<void>;
  /** Called with the number of compressed bytes read so far. */
  readonly onRead?: (bytes: number) => void;
}

/**
 * Reads the live messages of an archive in ascending order, with little memory.
 * Throws ARCHIVE_DAMAGED, SNAPSHOT_INCOMPLETE, FILE_SYSTEM, CANCELLED.
 */
export async function scanArchive(
  stored: StoredStream,
  { report, signal, messages, room, onRead }: ScanOptions,
): Promise<void> {
  const live = report.format === "v1" ? report.live.ranges : undefined;
  const reader = new LiveReader({ live }, { messages });
  let read = 0;
  for await (const piece of readFileAhead(stored.archive, Math.min(1024 * 1024, Math.max(1, stored.archiveBytes)))) {
    signal?.throwIfAborted();
    reader.push(piece);
    await room?.();
    read += piece.length;
    onRead?.(read);
  }
  reader.end();
}

export interface CheckOptions extends Pick<InspectOptions, "reasons"> {
  /** Called ten times a second with the number of compressed bytes read so far. */
  readonly onRead?: ((bytes: number) => void) | undefined;
}

/**
 * Decodes a whole archive in a worker, and checks every checksum. Throws ARCHIVE_DAMAGED, SNAPSHOT_INCOMPLETE,
 * CANCELLED.
 */
export async function checkArchive(
  stored: StoredStream,
  signal?: AbortSignal,
  { onRead, ...options }: CheckOptions = {},
): Promise<CheckedArchive> {
  const check = ArchiveCheck.start(stored.archive, { streamName: stored.stream || undefined, ...options });
  const cancel = (): void => void check.cancel();
  signal?.addEventListener("abort", cancel, { once: true });
  const stopReporting = onRead && systemClock.every(100, () => onRead(check.encodedBytes));
  try {
    check.available(stored.archiveBytes);
    const checked = await check.finish();
    const report = limitedReport(stored, checked.report);
    return { ...checked, report: { ...report, problems: problemsSinceStart(report, stateAtStart(stored.state)) } };
  } finally {
    stopReporting?.();
    signal?.removeEventListener("abort", cancel);
  }
}
