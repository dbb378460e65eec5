import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { PurgedJobs } from "../../repository/snapshots/loss-record.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

/** The two counters of a stream at one point in time. */
export interface Counts {
  readonly messages: number;
  readonly lastSequence: number;
}

/**
 * An event is stored within seconds, so a backup this much later has seen it. The bound matters if an older release has
 * dropped `auditedUntil`.
 */
const maxEventDelayMs = 15 * 60_000;

/** The purges among a stream's events that its last backup has not checked, oldest first. Pure. */
export function uncheckedPurges(
  { takenAt, auditedUntil = "" }: Pick<StreamEntry, "takenAt" | "auditedUntil">,
  events: readonly AuditEvent[],
): readonly AuditEvent[] {
  const isUnchecked = ({ kind, receivedAt }: AuditEvent): boolean =>
    kind === "purge" && receivedAt > auditedUntil && Date.parse(receivedAt) > Date.parse(takenAt) - maxEventDelayMs;
  return events.filter(isUnchecked).sort((a, b) => a.at.localeCompare(b.at));
}

/**
 * Whether the operator has already restored the stream because of this purge. A restore that ends an earlier loss was
 * about that one, and a restore of backups from after the purge has returned none of its messages. Pure.
 */
export function isHandledByRestore(
  { receivedAt }: AuditEvent,
  { beforeLosses = [] }: Pick<StreamEntry, "beforeLosses">,
  restores: readonly RestoreRecord[],
): boolean {
  return restores.some(({ at, action, backups, returned, undoes, isElsewhere }) => {
    if (at <= receivedAt || isElsewhere) return false;
    if (backups.length > 0 && backups.every((takenAt) => takenAt > receivedAt)) return false;
    if (action === "create" || action === "replace") return true;
    return returned > 0 && !undoes.some((time) => beforeLosses.includes(time));
  });
}

/**
 * How many messages of other losses were merged after a purge. They return under old sequences, and so offset the purged
 * ones in the stream's counters. `stateBefore`: the last stored state before the purge. Pure.
 */
export function countMergedSince(
  { receivedAt }: AuditEvent,
  stateBefore: Pick<StreamEntry, "takenAt">,
  restores: readonly RestoreRecord[],
): number {
  const undoesPurge = ({ backups }: RestoreRecord): boolean =>
    backups.some((takenAt) => takenAt >= stateBefore.takenAt && takenAt <= receivedAt);
  return restores
    .filter((restore) => restore.action === "merge" && restore.at > receivedAt && !undoesPurge(restore))
    .reduce((sum, { returned }) => sum + returned, 0);
}

/**
 * The purges that fit the stream's counters: together they cannot have removed more than left the stream between the
 * two states. An event that fails this check is forged, is about another stream, or lies before `before`. Pure.
 */
export function confirmedPurges(purges: readonly AuditEvent[], before: Counts, after: Counts): readonly AuditEvent[] {
  let unexplained = before.messages + (after.lastSequence - before.lastSequence) - after.messages;
  const confirmed: AuditEvent[] = [];
  for (const purge of purges) {
    const { messages = 0 } = purge;
    if (messages === 0 || messages > unexplained) continue;
    unexplained -= messages;
    confirmed.push(purge);
  }
  return confirmed;
}

interface QueueContents {
  readonly live: SequenceRanges;
  /** The last sequence that it covers. */
  readonly through: number;
}

/** Each job that is missing in `after` was either purged or finished, and either is in `before` or came later. Pure. */
export function countPurgedJobs(
  { messages: purged = 0, subjects }: Pick<AuditEvent, "messages" | "subjects">,
  before: QueueContents,
  after: QueueContents,
): PurgedJobs {
  const saved = before.live.difference(after.live).count;
  const unsaved = after.through - before.through - after.live.above(before.through).count;
  const minUnsaved = Math.max(0, purged - saved);
  const maxUnsaved = Math.max(minUnsaved, Math.min(purged, unsaved));
  return { minUnsaved, maxUnsaved, ...(subjects === undefined && { maxFinished: saved - (purged - maxUnsaved) }) };
}
