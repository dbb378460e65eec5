import type { ImportedSet } from "../backup/import/import-backups.ts";
import type { StreamInRun } from "../backup/repository/backup-to-repository.ts";
import type { PlannedStream } from "../backup/repository/plan-backup.ts";
import type { CopiedSnapshot } from "../maintenance/copy/copy-snapshots.ts";
import type { ReleasePlan } from "../maintenance/release/release-stream.ts";
import type { LiveStream } from "../maintenance/verify/compare-live.ts";
import type { UnreleasedLoss } from "../repository/unreleased-losses.ts";
import { errorJson } from "./error-json.ts";

/** What became of one stream in a backup run, or would. */
export function runResultJson(result: StreamInRun | PlannedStream): object {
  const { account, stream, status } = result;
  if (status === "failed") return { account, stream, status, error: errorJson(result.error) };
  if (status === "planned") return { account, stream, status, how: result.how, new_messages: result.newMessages };
  const { messages, lastSequence } = result.entry;
  return { account, stream, status, how: result.how, messages, last_seq: lastSequence };
}

/** What became of one snapshot in a copy. */
export function copiedSnapshotJson(result: CopiedSnapshot): object {
  const { id, status } = result;
  if (status === "failed") return { snapshot: id, status, error: errorJson(result.error) };
  return { snapshot: id, status, streams: result.streams, bytes: result.bytes };
}

/** A stream whose loss nobody has released. */
export function unreleasedLossJson({ account, stream, isGone, backups }: UnreleasedLoss): object {
  return { account, stream, vanished: isGone, backups_before: backups };
}

/** What `release` gives up of a stream. */
export function releaseJson({ entry: { account, stream }, kept }: ReleasePlan): object {
  return {
    account,
    stream,
    kept: kept.map(({ takenAt, messages, reason }) => ({ taken_at: takenAt, messages, reason })),
  };
}

/** What became of one directory in an import. */
export function importedSetJson({ addedBytes, failures, ...set }: ImportedSet): object {
  const errors = failures.map(({ path, error }) => ({ path, error: errorJson(error) }));
  return { ...set, added_bytes: addedBytes, failures: errors };
}

/** How a running stream differs from its last backup. */
export function liveStreamJson({ stream, verdict, problems, newer, removed, config, consumers }: LiveStream): object {
  return { stream, verdict, problems, newer, removed: removed.count, config, consumers };
}
