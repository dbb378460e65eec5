import type { ProvenArchive, ProveOptions } from "../archive/prove-archive.ts";
import type { ReadOptions, StreamIndex } from "../archive/read/message-source.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { ArchiveFacts } from "../formats/directory/archive-facts.ts";
import type { StreamEnd } from "../formats/edit/stream-editor.ts";
import type { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { SequencePair, StreamConfig } from "../jetstream/api-types.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../repository/snapshots/stream-record.ts";
import type { Tail } from "./tail/stream-start.ts";

/**
 * The backup of one stream, wherever it is kept. Every method may be called again, and gives the same stream. No
 * method writes a message of a repository to disk.
 */
export interface BackupSource {
  /** The stream's name. Empty if it is known only after `describe`. */
  readonly stream: string;
  /** For people: a path, or a repository's address with the stream and the time. */
  readonly location: string;
  /** Set if the source has every message of this repository backup. Unset once a read has skipped damaged messages. */
  readonly whole?: Pick<StreamEntry, "account" | "stream" | "takenAt"> | undefined;

  /** Describes the stream. It reads only the messages that it cannot do without, and may not notice damage. */
  describe(signal?: AbortSignal): Promise<BackupDescription>;

  /** The consumers with their whole state. */
  consumers(signal?: AbortSignal): Promise<readonly ArchivedConsumer[]>;

  /**
   * Passes the selected messages to `take` in ascending order, and yields after each part. A batch is valid only during
   * the call, and `take` may change its rows. Throws at the first damage: what was passed before is then useless.
   */
  read(take: (batch: EntryBatch) => void, options: ReadOptions): AsyncGenerator<void, StreamEnd>;

  /** Undefined if every lookup is a scan. */
  index?(): Promise<StreamIndex | undefined>;

  /** Describes the newest backup of the same stream. Undefined: that is this one or is damaged, or the source knows no others. */
  newest?(signal?: AbortSignal): Promise<BackupDescription | undefined>;

  /** Frees memory and temporary files. The source can still be used afterwards. */
  close(): Promise<void>;
}

/** All that a restore is planned from. */
export interface BackupDescription {
  readonly config: StreamConfig;
  /** When the stream was created; RFC 3339. */
  readonly created: string | undefined;
  /** The cluster that had the stream. Undefined for a single server, or if the backup does not record it. */
  readonly cluster?: string | undefined;
  /** The version of the server that was backed up. */
  readonly serverVersion?: string | undefined;
  /** What the backup says of itself. Only reading it shows whether that is true. */
  readonly facts: ArchiveFacts;
  /** The sequences of the messages, if they are known. */
  readonly live?: SequenceRanges | undefined;
  /** The largest recorded size of a message with its subject. That message may have been deleted since. */
  readonly largestStored?: number | undefined;
  /** How many bytes `read` reports for all messages. */
  readonly storedBytes: number;
  /** The last sequence that is certainly older than a time in nanoseconds since 1970, or 0. */
  readonly lastBefore?: ((time: bigint) => number) | undefined;
  /** No message was stored later, by the server's clock; nanoseconds since 1970. */
  readonly storedBy?: bigint | undefined;
  /** How the stream may differ from what the server had, as sentences. */
  readonly warnings: readonly string[];
  /** The one of `warnings` that says that the backup follows a loss. */
  readonly earlierLoss?: string | undefined;
  /** Consumers that the backup does not have exactly where they were. */
  readonly inexact: readonly ConsumerOutcome[];
  /** By consumer, its last delivery when the backup read it, if the backup records that. */
  readonly lastDelivered?: ReadonlyMap<string, SequencePair> | undefined;
  /** The consumers that had pending messages whose redelivery times and delivery counts the backup lacks. */
  readonly lostTimers?: readonly string[] | undefined;
  /** The lost positions of the consumers that had skipped messages by then. */
  readonly skipping?: readonly FormerConsumer[] | undefined;
  /** Of a merge: those that it brings back from before the stream's sequences were reset. */
  readonly restoredSkipping?: readonly FormerConsumer[] | undefined;
  /** Set if the operator chose where the restore starts. The other fields then describe only the messages from there on. */
  readonly tail?: Tail | undefined;
  /** Set if the backup is an archive that a server may get unchanged. */
  readonly archive?: WholeArchive | undefined;
}

export interface WholeArchive {
  readonly path: string;
  /** Consumers of the description that the file lacks. */
  readonly unarchived: readonly string[];
  /** Verifies every byte, and returns the true facts. Throws ARCHIVE_DAMAGED, BACKUP_INVALID, CANCELLED. */
  verify(options: ProveOptions): Promise<ProvenArchive>;
}

/** Where a consumer is after a restore, compared with where it was. */
export interface ConsumerOutcome {
  readonly name: string;
  readonly outcome: "exact" | "behind" | "ahead" | "missing" | "no-state";
  readonly text: string;
}
