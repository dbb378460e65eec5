import { countText } from "../../count-text.ts";
import type { Repository } from "../../repository/repository.ts";
import { isOtherBranch } from "../../repository/stream-record.ts";
import type { StreamState } from "./choose-state.ts";

/** Warns if the backups cannot reproduce a stream exactly at the requested moment. */
export async function momentWarnings(
  repository: Repository,
  { entry, next, until }: StreamState,
): Promise<readonly string[]> {
  const [beforeLoss] = entry.beforeLosses ?? [];
  if (until === undefined && beforeLoss !== undefined) {
    return [`the stream had lost messages before this backup; to restore those instead, pass --at ${beforeLoss}`];
  }
  if (until === undefined) return [];
  if (until.toISOString() < entry.takenAt) {
    return [`the oldest backup is from ${entry.takenAt}: messages that were deleted before it are missing`];
  }
  const [record, later] = [
    await repository.readRecord(entry.record),
    next && (await repository.readRecord(next.record)),
  ];
  if (later === undefined || isOtherBranch(record, later)) {
    return [`the last backup is from ${entry.takenAt}: messages that came after it are missing`];
  }
  const missed = later.through - record.through - later.live.above(record.through).count;
  if (missed <= 0) return [];
  return [
    `up to ${countText(missed, "message")} may be missing: they came after the backup of ${entry.takenAt}, and were deleted before the next one`,
  ];
}
