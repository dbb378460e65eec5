import type { ImportedSet } from "../backup/import/import-backups.ts";
import type { StreamInRun } from "../backup/repository/backup-to-repository.ts";
import type { PlannedStream } from "../backup/repository/plan-backup.ts";
import type { Repack } from "../backup/repository/repack-streams.ts";
import type { CopiedSnapshot } from "../maintenance/copy/copy-snapshots.ts";
import type { RepositoryStats } from "../maintenance/inspect/repository-stats.ts";
import type { ReleasePlan } from "../maintenance/release/release-stream.ts";
import type { LiveStream } from "../maintenance/verify/compare-live.ts";
import type { ExpiredBacklog } from "../repository/losses/expired-backlogs.ts";
import type { StreamNotice } from "../repository/losses/open-findings.ts";
import type { UnreleasedLoss } from "../repository/losses/unreleased-losses.ts";
import type { RestoreRecord } from "../repository/restores/restore-records.ts";
import type { LateShard } from "../repository/runs/late-shards.ts";
import { shardText } from "../repository/snapshots/shard.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { type ErrorJson, errorJson, type FailedJson } from "./error-json.ts";

export type RunResultJson = Pick<PlannedStream, "account" | "stream"> &
  (
    | ({ readonly status: "stored"; readonly messages: number; readonly last_seq: number } & Pick<PlannedStream, "how">)
    | ({ readonly status: "planned"; readonly new_messages: number } & Pick<PlannedStream, "how">)
    | FailedJson
  );

/** What became of one stream in a backup run, or would. */
export function runResultJson(result: StreamInRun | PlannedStream): RunResultJson {
  const { account, stream, status } = result;
  if (status === "failed") return { account, stream, status, error: errorJson(result.error) };
  if (status === "planned") return { account, stream, status, how: result.how, new_messages: result.newMessages };
  const { messages, lastSequence } = result.entry;
  return { account, stream, status, how: result.how, messages, last_seq: lastSequence };
}

/** What a backup has written again, so that its snapshot needs no pack with deleted messages. */
export interface RepackJson extends Omit<Repack, "kept"> {
  /** After --repack: the streams whose earlier backups are kept until they are released, as "ACCOUNT/STREAM". */
  readonly kept: readonly string[];
}

export type CopiedSnapshotJson = {
  readonly snapshot: string;
  /** The name of the configured copy, unless `--to` gave the destination. */
  readonly copy?: string | undefined;
} & (Omit<Exclude<CopiedSnapshot, { readonly status: "failed" }>, "id"> | FailedJson);

/** What became of one snapshot in a copy. */
export function copiedSnapshotJson(result: CopiedSnapshot): CopiedSnapshotJson {
  const { id, status } = result;
  if (status === "failed") return { snapshot: id, status, error: errorJson(result.error) };
  return { snapshot: id, status, streams: result.streams, bytes: result.bytes };
}

interface OfOneSite {
  /** Only if the repository has several sites, or a named one. */
  readonly site?: string | undefined;
}

/** A stream that vanished or lost data, until that is undone or released. */
export interface UnreleasedLossJson extends OfOneSite, Pick<UnreleasedLoss, "account" | "stream"> {
  readonly vanished: boolean;
  /** The time of the last backup before each loss, newest first. */
  readonly backups_before: readonly string[];
}

/** A stream whose loss nobody has released. */
export function unreleasedLossJson({ account, stream, isGone, backups }: UnreleasedLoss): UnreleasedLossJson {
  return { account, stream, vanished: isGone, backups_before: backups };
}

/** A restore or an undo of one stream. */
export interface RestoreRecordJson
  extends OfOneSite,
    Pick<RestoreRecord, "account" | "stream" | "at" | "action" | "returned"> {
  /** Where the messages came from. */
  readonly source: string | null;
  /** The held snapshot with the stream as it was before. */
  readonly safety: string | null;
  /** It went to other servers than those that are backed up. */
  readonly elsewhere: boolean;
}

export function restoreRecordJson(record: RestoreRecord): RestoreRecordJson {
  const { account, stream, at, action, returned, source = null, safety = null, isElsewhere: elsewhere } = record;
  return { account, stream, at, action, returned, source, safety, elsewhere };
}

export interface ReleaseJson extends Pick<UnreleasedLoss, "account" | "stream"> {
  /** The backups that are given up, each with the reason why the stream no longer has its messages. */
  readonly kept: readonly { readonly taken_at: string; readonly messages: number; readonly reason: string }[];
}

/** What `release` gives up of a stream. */
export function releaseJson({ entry: { account, stream }, kept }: ReleasePlan): ReleaseJson {
  return {
    account,
    stream,
    kept: kept.map(({ takenAt, messages, reason }) => ({ taken_at: takenAt, messages, reason })),
  };
}

export interface ImportedSetJson extends Omit<ImportedSet, "addedBytes" | "failures"> {
  readonly added_bytes: number;
  /** Backups that were not imported. */
  readonly failures: readonly { readonly path: string; readonly error: ErrorJson }[];
}

/** What became of one directory in an import. */
export function importedSetJson({ addedBytes, failures, ...set }: ImportedSet): ImportedSetJson {
  const errors = failures.map(({ path, error }) => ({ path, error: errorJson(error) }));
  return { ...set, added_bytes: addedBytes, failures: errors };
}

export interface LiveStreamJson extends Omit<LiveStream, "removed"> {
  /** How many messages only the backup has. */
  readonly removed: number;
}

/** How a running stream differs from its last backup. */
export function liveStreamJson(live: LiveStream): LiveStreamJson {
  const { stream, verdict, problems, newer, removed, config, consumers } = live;
  return { stream, verdict, problems, newer, removed: removed.count, config, consumers };
}

export interface StreamEntryJson extends OfOneSite, Pick<StreamEntry, "account" | "stream" | "messages"> {
  readonly last_seq: number;
  readonly taken_at: string;
  /** Since when the account has no such stream. */
  readonly vanished_at: string | null;
  /** When all stored messages were last compared with the server. */
  readonly compared_at: string | null;
  /** How this backup differs from what the server had, as a later backup found. */
  readonly differences: readonly string[];
}

export interface StatsJson extends Pick<RepositoryStats, "packs" | "bytes" | "log"> {
  readonly snapshots: number;
  /** The size that all snapshots would have as full backups. */
  readonly full_bytes: number;
  /** The size of all packs. */
  readonly stored_bytes: number;
  /** What was added in the day, the week and the 30 days before the last snapshot. */
  readonly added_bytes: RepositoryStats["added"];
  /** The size of the packs that no snapshot needs. */
  readonly spare_bytes: number;
  /** What is deleted on the server, as far as the last backups know, and still stored. */
  readonly deleted?: {
    /** The sum of the next two. */
    readonly messages: number;
    /** A snapshot or a followed moment still has them. */
    readonly restorable: number;
    /** None has them, but their bytes are stored in segments that one needs. */
    readonly left_over: number;
    /** The size of what no snapshot lists in packs. It may hold further deleted messages. */
    readonly unlisted_bytes: number;
    /** When the oldest of those packs was written. */
    readonly unlisted_since: string | null;
    /** The part of that which a running or killed run keeps. */
    readonly unfinished_bytes: number;
    /** Streams whose earlier backups are kept until they are released. */
    readonly kept_streams: readonly string[];
    readonly held_snapshots: readonly string[];
  };
  /** The largest first. */
  readonly streams: readonly (Pick<RepositoryStats["streams"][number], "stream" | "messages" | "bytes"> & {
    /** The size of the stream on the server at its last backup. `bytes` counts the stored messages of all backups. */
    readonly last_backup_bytes?: number;
    /** The size of its messages in the packs. */
    readonly stored_bytes: number;
    /** The size of its messages in the followers' log. */
    readonly log_bytes?: number;
    /** Both, plus its records and index pages. */
    readonly total_bytes?: number;
    /** What its backups of the last 7 days have added per day. Missing if the stream has only one backup. */
    readonly daily_growth_bytes?: number | undefined;
    /** How many of its messages are deleted on the server, and still stored. */
    readonly deleted?: number;
  })[];
}

export function statsJson({ snapshots, streams, added, deleted, ...stats }: RepositoryStats): StatsJson {
  return {
    snapshots: snapshots.length,
    packs: stats.packs,
    full_bytes: stats.fullBytes,
    bytes: stats.bytes,
    stored_bytes: stats.storedBytes,
    added_bytes: added,
    spare_bytes: stats.spareBytes,
    deleted: {
      messages: deleted.restorable + deleted.leftOver,
      restorable: deleted.restorable,
      left_over: deleted.leftOver,
      unlisted_bytes: deleted.unlistedBytes,
      unlisted_since: deleted.unlistedSince ?? null,
      unfinished_bytes: deleted.unfinishedBytes,
      kept_streams: deleted.keptStreams,
      held_snapshots: deleted.heldSnapshots,
    },
    ...(stats.log && { log: stats.log }),
    streams: streams.map(({ lastBackupBytes, storedBytes, logBytes, totalBytes, dailyGrowthBytes, ...stream }) => ({
      ...stream,
      last_backup_bytes: lastBackupBytes,
      stored_bytes: storedBytes,
      log_bytes: logBytes,
      total_bytes: totalBytes,
      daily_growth_bytes: dailyGrowthBytes,
    })),
  };
}

export interface LateShardsJson {
  /** Shards that have made no backup in the newest round. Left out if there is none. */
  readonly late_shards?: readonly {
    /** Such as "2/4". */
    readonly shard: string;
    /** When it made its last snapshot. Null: not since the number of shards was chosen. */
    readonly last_backup: string | null;
    /** It is too late to be merely slower than the others. */
    readonly overdue: boolean;
  }[];
}

export function lateShardsJson(late: readonly LateShard[]): LateShardsJson {
  const shards = late.map(({ shard, lastAt, isOverdue }) => {
    return { shard: shardText(shard), last_backup: lastAt?.toISOString() ?? null, overdue: isOverdue };
  });
  return shards.length > 0 ? { late_shards: shards } : {};
}

export interface BacklogsJson {
  /** Consumers that have missed backed-up messages because of a limit. A backup lists only those that it has found first. */
  readonly expired_backlogs?: readonly ExpiredBacklog[] | undefined;
}

export interface FindingsJson {
  /** The warnings about removed and skipped messages that this run has raised or extended. */
  readonly findings?: readonly StreamNotice[] | undefined;
}

export const findingsJson = (findings: readonly StreamNotice[]): FindingsJson =>
  findings.length > 0 ? { findings } : {};

export const backlogsJson = (backlogs: readonly ExpiredBacklog[]): BacklogsJson =>
  backlogs.length > 0 ? { expired_backlogs: backlogs } : {};
