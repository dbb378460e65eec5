import type { StreamServer } from "../../jetstream/stream-server.ts";
import { clockMarginMs } from "../../repository/losses/record-losses.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";

export interface LastState {
  readonly entry: StreamEntry;
  readonly record: Pick<StreamRecord, "created" | "serverTime">;
  /** The restores of the stream since that backup. */
  readonly restores: readonly Pick<RestoreRecord, "at">[];
}

/**
 * Whether an audit event reports the deletion of the stream that was backed up. Events of an earlier stream with that
 * name do not count, nor do those that a restore has undone. Pure.
 */
export function hasDeletionEvent({ entry, record, restores }: LastState, events: readonly AuditEvent[]): boolean {
  const existedAtMs = Math.max(Date.parse(record.created), Date.parse(record.serverTime ?? record.created));
  const hasUnfinishedRestore = entry.isSafety && restores.length === 0;
  return events.some(({ kind, at, receivedAt, client }) => {
    // A leaf link hides the client, so Relight itself may have deleted the stream during a replacement.
    // That event can arrive after the replacement's record.
    const mayBeByRestore = client.leaf !== undefined;
    if (mayBeByRestore && hasUnfinishedRestore) return false;
    const marginMs = mayBeByRestore ? clockMarginMs : 0;
    const isAfterRestores = restores.every((restore) => Date.parse(receivedAt) > Date.parse(restore.at) + marginMs);
    const isAfterBackup =
      Date.parse(at) >= existedAtMs && Date.parse(receivedAt) >= Date.parse(entry.takenAt) - clockMarginMs;
    return kind === "delete" && isAfterBackup && isAfterRestores;
  });
}

/**
 * The events that a run would have needed when it recorded this stream as lost: they had arrived, but were not stored
 * yet. A loss whose record already names its event was reported on purpose. Pure.
 */
export function lateEvents(entry: StreamEntry, events: readonly AuditEvent[]): readonly AuditEvent[] {
  const loss = entry.losses?.findLast(({ kind, backupAt }) => kind === "vanished" && backupAt === entry.takenAt);
  if (!loss || loss.audit || entry.beforeLosses) return [];
  return events.filter(({ receivedAt }) => receivedAt <= loss.detectedAt);
}

/** Another stream of the account that the cluster has kept since the missing stream's last backup. */
export interface Survivor {
  /** It was created after the missing stream, so the cluster's metadata has not been rolled back to before that. */
  readonly isNewer: boolean;
  /** A restore gives a stream another Raft group. */
  readonly hasSameRaftGroup: boolean;
}

export interface ServerContinuity {
  /** Undefined if the account is reached only through another server. */
  readonly server: StreamServer | undefined;
  /** That process was running at the stream's last backup. */
  readonly isSameProcess: boolean;
  readonly survivors: readonly Survivor[];
}

/**
 * Whether only a deletion explains that the stream is gone. A running standalone server drops a stream only on request.
 * So does a cluster, as long as it has its metadata: it keeps listing the streams of a wiped server. The survivors show
 * that it has the metadata, and the other conditions that this is not a restored or rolled back copy. Pure.
 */
export function rulesOutDataLoss({ server, isSameProcess, survivors }: ServerContinuity): boolean {
  if (server && !server.isClustered) return isSameProcess;
  if (isSameProcess) return survivors.length > 0;
  return survivors.some(({ isNewer }) => isNewer) && survivors.some(({ hasSameRaftGroup }) => hasSameRaftGroup);
}
