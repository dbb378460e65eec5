import type { StreamConfig } from "../jetstream/api-types.ts";
import type { Difference } from "../repository/reports/differences.ts";
import type { RestoredPart, RestoredState } from "../repository/restores/restore-records.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { AuditedPurge } from "../repository/snapshots/stream-record.ts";
import type { StreamStart } from "./tail/stream-start.ts";

/**
 * A state's relation to the losses that a restore reverts. Merging a state from `before` a loss closes that loss, even if
 * no message is restored. A state `after` the last of them is no evidence of what the stream had. `unrelated`: the state
 * is read for another reason, such as its time.
 */
export type LossRelation = "before" | "after" | "unrelated";

export const plainState = (entry: StreamEntry): StreamState => ({ entry, relation: "unrelated" });

/** Says how to read a stream as it was at one moment: from which backups, and with which adjustments. */
export interface StreamState {
  /** The backup to read: normally the last one up to the moment. It may be a state from the continuous backup log. */
  readonly entry: StreamEntry;
  readonly relation: LossRelation;
  /** The next backup, which may have more messages from before that time: see docs/design/repository.md, RP-41. */
  readonly next?: StreamEntry | undefined;
  /** Leave out messages that are newer than this. */
  readonly until?: Date | undefined;
  /** Set if no usable backup precedes `until`, so that `entry` is a later one: the server's time at that backup. */
  readonly seenUntil?: string | undefined;
  /** Set if a restore came between the last backup and the moment: what it left. */
  readonly restored?: Pick<RestoredState, "created" | "messages" | "lastSequence"> | undefined;
  /** That restore rolled the stream back, or used another stream's backup. A warning says which state is used. */
  readonly hasGoneBack?: true | undefined;
  /** If `entry` is the first backup since that restore: the state that the restore was probably made from. */
  readonly restoredFrom?: StreamState | undefined;
  /**
   * The first restore after the moment; `at` is by the store's clock. It may have brought messages with old times that
   * the stream did not have at the moment. Those after `sinceMs`, by the server's clock, it did have.
   */
  readonly nextRestore?: { readonly at: string; readonly sinceMs: number } | undefined;
  /** New messages must come after this sequence, because the backup of a mirror or sourcing stream has seen it. */
  readonly continuesAfter?: number | undefined;
  /** A mass deletion has followed this backup of a bucket, up to this sequence. A merge takes those deletions back. */
  readonly deletedUpTo?: number | undefined;
  /** Leave out the messages that this purge cannot have removed, because workers may have finished them since. */
  readonly onlyPurged?: Pick<AuditedPurge, "survivors" | "subjects"> | undefined;
  /** For a state from the log: include the messages that were removed since the backup that it builds on. */
  readonly withRemoved?: true | undefined;
  /** The operator chose this time or its snapshot, and so accepts that later messages are left out; RFC 3339. */
  readonly chosenAt?: string | undefined;
  /** The snapshot's id, if the operator chose the state by that. */
  readonly chosenSnapshot?: string | undefined;
  /** The filters of earlier partial restores of this backup. */
  readonly restoredParts?: readonly RestoredPart[] | undefined;
  /** An earlier backup of this queue has jobs that were purged or finished. `isProven`: the counters show a purge. */
  readonly unclear?: { readonly backup: string; readonly isProven?: boolean | undefined } | undefined;
  /** A limit was lowered after the loss that follows this state, and has removed messages: the last backup before that. */
  readonly beforeLowerLimit?: string | undefined;
  /**
   * Of a bucket: the time of the last backup before the first event of its incident. What later states have for a key was
   * written during the incident, and does not count as the key's previous value.
   */
  readonly baselineAt?: string | undefined;
  /** The state was requested as `latest`. */
  readonly isLatest?: true | undefined;
  /** For a state from the log: omit the latest acknowledgements, because the workers' results may not be backed up yet. */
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
