import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { History } from "../../source/merge/history.ts";
import type { SavedPlace } from "../replace/safety-backup.ts";

/** A live stream in a safe place. */
export interface SavedStream {
  /** Every message of it was read back. */
  readonly history: History;
  readonly place: SavedPlace;
}

/** A merge that has begun. */
export interface BegunMerge {
  /** The configuration that the stream gets in the end. */
  readonly config: StreamConfig;
  readonly backups: readonly BackupSource[];
}

/** What the next run finds of a merge that did not end. */
export interface UnfinishedMerge extends BegunMerge {
  /** RFC 3339. */
  readonly since: string;
  /** The live streams that it saved, and may have deleted; oldest first. */
  readonly saved: readonly BackupSource[];
  /** The creation time of the merged stream, if that was noted as complete. */
  readonly complete?: string | undefined;
}

/**
 * Keeps all that a merge deletes, and a note of it, so that another process can finish the merge. Each method has made
 * its effect durable when it returns, and throws the errors of the place where it keeps things.
 */
export interface MergeSafety {
  unfinished(stream: string): Promise<UnfinishedMerge | undefined>;
  /** Whether a restore has made this stream. A cluster gives it a new creation time. */
  isRestored(info: StreamInfo): boolean;
  /** The last sequence that the stream had at the end of its last restore; 0 if that is not known. */
  restoredUpTo?(stream: string): number;
  /** Notes the merges of a run, and saves the live streams as far as that shortens {@link save}. */
  begin(merges: readonly BegunMerge[], live: readonly StreamInfo[]): Promise<void>;
  /** Saves a stream that takes no messages, and adds it to its note. */
  save(info: StreamInfo, merge: BegunMerge): Promise<SavedStream>;
  /** Notes that this is the merged stream. A queue whose consumers have emptied it no longer shows that. */
  complete?(info: StreamInfo, merge: BegunMerge): Promise<void>;
  /** The `takenAt` of each snapshot in the note of a merge, oldest first. Call it before {@link end}. */
  savedTimes?(stream: string): readonly string[];
  /** The stream is complete, or as it was before the merge: its note is not needed any more. */
  end(stream: string): Promise<void>;
  /** Removes the notes that are not needed any more. Never throws. */
  close(): Promise<void>;
}
