import type { StreamConfig } from "../jetstream/api-types.ts";
import type { Difference } from "../repository/reports/differences.ts";
import type { RestoredPart, RestoredState } from "../repository/restores/restore-records.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { AuditedPurge } from "../repository/snapshots/stream-record.ts";
import type { StreamStart } from "./tail/stream-start.ts";

/** A stream as it was at one moment. */
export interface StreamState {
  readonly entry: StreamEntry;
  /** The next backup, which may have more messages from before that time: see docs/design/repository.md, RP-41. */
  readonly next?: StreamEntry | undefined;
  /** Leave out messages that are newer than this. */
  readonly until?: Date | undefined;
  /** Set if no backup is older than `until` by the server's clock: how late the oldest one has seen the stream. */
  readonly seenUntil?: string | undefined;
  /** Set if a restore came between the last backup and the moment: what it left. */
  readonly restored?: Pick<RestoredState, "created" | "messages" | "lastSequence"> | undefined;
  /** That restore has brought something else than the last backup. A warning says what the state is then. */
  readonly hasGoneBack?: true | undefined;
  /** If `entry` is the first backup since that restore: the state that the restore was probably made from. */
  readonly restoredFrom?: StreamState | undefined;
  /**
   * The first restore after the moment; `at` is by the store's clock. It may have brought messages with old times that
   * the stream did not have at the moment. Those after `sinceMs`, by the server's clock, it did have.
   */
  readonly nextRestore?: { readonly at: string; readonly sinceMs: number } | undefined;
  /** New messages must come after this sequence, because the backup of a copy has seen it. */
  readonly continuesAfter?: number | undefined;
  /** A mass deletion has followed this backup of a bucket, up to this sequence. A merge takes those deletions back. */
  readonly deletedUpTo?: number | undefined;
  /** Leave out the messages that this purge cannot have removed, because workers may have finished them since. */
  readonly onlyPurged?: Pick<AuditedPurge, "survivors" | "subjects"> | undefined;
  /** A reported loss has followed this state, and is open. Its merge ends that loss, also if nothing comes back. */
  readonly isBeforeLoss?: boolean | undefined;
  /** A person has named this time, or the snapshot of it; RFC 3339. That gives up what came later. */
  readonly chosenAt?: string | undefined;
  /** Set if earlier restores have brought back only a part of it: the cuts that they had. */
  readonly restoredParts?: readonly RestoredPart[] | undefined;
  /** An earlier backup of this queue has jobs that were purged or finished, and nothing tells which. */
  readonly unclear?: { readonly backup: string } | undefined;
  /** A limit was lowered after the loss that follows this state, and has removed messages: the last backup before that. */
  readonly beforeLowerLimit?: string | undefined;
  /** It was asked for as the newest one, and not as an earlier one. */
  readonly isLatest?: true | undefined;
  /** A restore of this followed state leaves out the acknowledgements whose results the log may lack. */
  readonly coveredAcksOnly?: boolean | undefined;
  /** Set if a person has asked for a tail or a start. Older messages are then left out. */
  readonly start?: StreamStart | undefined;
  /** Use this configuration instead of the backup's. */
  readonly config?: StreamConfig | undefined;
  /** What a later comparison with the server found in these backups. */
  readonly differences?: readonly Difference[] | undefined;
  /** What the log or the backups lack for this moment, as sentences. */
  readonly warnings?: readonly string[] | undefined;
}
