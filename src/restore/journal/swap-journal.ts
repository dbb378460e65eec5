import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { ConsumerMoves } from "../../repository/restores/consumer-move.ts";
import type { MergeEffect } from "../../repository/restores/merge-notes.ts";
import type { RestoredState } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { RestoredInstead } from "./pending/pending-restore.ts";
import type { SavedStream } from "./safety/saved-stream.ts";

/** A swap that has begun. */
export interface BegunSwap {
  /** The configuration that the stream gets in the end. */
  readonly config: StreamConfig;
  /** The consumers that a merged stream gets. A restore that is cut off can leave a stream without them. */
  readonly consumers?: readonly string[] | undefined;
  /** The choice of a merge, which holds for the run that finishes it. */
  readonly keepOrder?: boolean | undefined;
  /** The deleted stream no longer shows which consumers were to be put back. Only a repository keeps it. */
  readonly moved?: ConsumerMoves | undefined;
  /** For the record of the merge. Only a repository keeps it. */
  readonly effect?: MergeEffect | undefined;
  readonly backups: readonly BackupSource[];
  /** Set for a replacement: what the stream gets instead of its messages. */
  readonly instead?: RestoredInstead | undefined;
}

/** What the journal has of a merge that has not ended. */
export interface UnfinishedMerge extends BegunSwap {
  /** RFC 3339. */
  readonly since: string;
  /** The live streams that it saved, and may have deleted; oldest first. */
  readonly saved: readonly BackupSource[];
  /** The creation time of the merged stream, if that was noted as complete. */
  readonly complete?: string | undefined;
  /** Another process has finished it, while this one was at it too. */
  readonly isFinishedElsewhere?: boolean | undefined;
}

/**
 * Remembers what a swap has saved before it deletes it, so that another process can go on. It is stored in the repository,
 * or else on this host. Each method has made its effect durable when it returns, and throws the errors of its place.
 */
export interface SwapJournal {
  /** What earlier runs and this one have noted. */
  unfinished(stream: string): Promise<UnfinishedMerge | undefined>;
  /** Reads again, and says whether another process has written about the stream since the last call. Never throws. */
  hasNews(stream: string): Promise<boolean>;
  /** The stream as its last restore has left it, if that is known. */
  lastRestore(stream: string): LastRestore | undefined;
  begin(swaps: readonly BegunSwap[]): Promise<void>;
  noteSaved(swap: BegunSwap, saved: SavedStream): Promise<void>;
  /** Notes that this is the new stream. A queue whose consumers have emptied it no longer shows that. */
  noteComplete(swap: BegunSwap, info: StreamInfo): Promise<void>;
  /** The `takenAt` of each snapshot that the entry names, oldest first. Call it before {@link end}. */
  savedTimes(stream: string): readonly string[];
  /** A hint that brings the old stream back. Undefined: the same command goes on. */
  wayBack(stream: string): string | undefined;
  /** The stream is as this run has found it, so what this run has noted is not needed. */
  withdraw(stream: string): Promise<void>;
  /** The stream is complete, so no run's notes of it are needed. */
  end(stream: string): Promise<void>;
  /** Removes the notes that are not needed any more. Never throws. */
  close(): Promise<void>;
}

export interface LastRestore extends RestoredState {
  /** When the restore was recorded; RFC 3339. */
  readonly at?: string | undefined;
  /** The merges since a restore last created or replaced it. `backups`: the times of those that each has restored in full. */
  readonly merges?: readonly { readonly at: string; readonly backups: readonly string[] }[] | undefined;
}
