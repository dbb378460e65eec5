/**
 * Chooses the backup that a lost stream is restored from. A name does not identify a stream: other accounts may use
 * it, and the stream may have been recreated. Creation times and traces (the sequence and time of the first and last
 * message) tell such streams apart.
 *
 * Every list of backups here is sorted by last sequence, highest first, so the first match is the most complete.
 */
import { isSameHistory, reusesSequences } from "../../backup/loss/history-trace.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import type { PendingRestore, StreamLoss } from "../state/ledger.ts";
import { isBackupOf } from "../state/stream-identity.ts";
import type { UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** What the ledger knows of a stream. */
export interface KnownStream {
  /** The creation times of the stream, and of those that it was restored from. */
  readonly times: readonly string[];
  /** Its counters when it was last seen intact. */
  readonly baseline: StreamCounters | null;
  /** The backup that was recorded for the restore when Relight gave up the last replica. */
  readonly pending: PendingRestore | null;
  /** An unresolved rollback, which happened no later than `loss.until`. */
  readonly loss?: StreamLoss | undefined;
}

/** `isOwn` is false if there is no backup, or only one of another stream that had this name. */
export function bestBackup(
  view: View,
  account: string,
  name: string,
  stream: KnownStream,
): { readonly backup: UsableBackup | null; readonly isOwn: boolean } {
  const isNameUnique = (view.owners.get(name)?.size ?? 0) <= 1;
  const accountBackups = (view.backups.get(name) ?? []).filter((backup) => {
    if (backup.account !== null) return backup.account === account;
    return isNameUnique || isBackupOf(backup, stream.times, stream.baseline);
  });
  if (stream.pending !== null) {
    const backup = forPendingRestore(accountBackups, stream.pending) ?? null;
    return { backup, isOwn: backup !== null };
  }
  const backup = bestOfSameStream(accountBackups, stream);
  return backup ? { backup, isOwn: true } : { backup: accountBackups[0] ?? null, isOwn: false };
}

function bestOfSameStream(
  backups: readonly UsableBackup[],
  { times, baseline, loss }: KnownStream,
): UsableBackup | undefined {
  const mayBeSameStream = (backup: UsableBackup): boolean =>
    backup.created === null || isBackupOf(backup, times, baseline);
  const streamBackups = times.length === 0 ? ofLastStream(backups) : backups.filter(mayBeSameStream);
  // Backups from after a rollback reach further, but have different messages under the lost sequences.
  const beforeLoss = streamBackups.filter((backup) => loss === undefined || isBeforeLoss(backup, loss));
  const candidates = beforeLoss.length > 0 ? beforeLoss : streamBackups;
  // An empty replacement keeps the lost stream's creation time, so only the trace reveals a backup of it.
  return candidates.find(({ trace }) => !isOtherHistory(trace, baseline ?? undefined)) ?? candidates[0];
}

const isBeforeLoss = ({ trace, takenAt }: UsableBackup, { until }: StreamLoss): boolean =>
  Date.parse(trace?.lastTime ?? takenAt) < Date.parse(until);

/** Whether a backup of the stream reaches into its lost sequences. If their start is not known, it may. */
export const hasLostMessages = (backup: UsableBackup, loss: StreamLoss): boolean =>
  backup.isOfOpenLoss === true || (isBeforeLoss(backup, loss) && backup.lastSeq >= (loss.firstSeq ?? 1));

/**
 * The backup recorded in the ledger, or a better one of the same stream. Backups from after the loss are of the empty
 * stream that took its place, even if a scheduled job wrote them to the same path.
 */
export function forPendingRestore(backups: readonly UsableBackup[], pending: PendingRestore): UsableBackup | undefined {
  const isRecorded = ({ path, takenAt, lastSeq, messages }: UsableBackup): boolean =>
    (path === pending.backup || takenAt === pending.takenAt) &&
    lastSeq === pending.lastSeq &&
    messages === pending.messages;
  // The recorded backup may now have an earlier `takenAt`. Once another stream takes the name, a repository reports the
  // time when the old stream last changed.
  const isRedated = ({ created, takenAt, lastSeq }: UsableBackup): boolean =>
    created !== null &&
    isAmong(created, [pending.created ?? ""]) &&
    takenAt <= pending.takenAt &&
    lastSeq === pending.lastSeq;
  const recorded = backups.find(isRecorded) ?? backups.find(isRedated);
  const isOfLostStream = (backup: UsableBackup): boolean =>
    backup.takenAt <= pending.since && mayBeOfSameStream(backup, recorded ?? pending);
  return backups.find((backup) => backup === recorded || isOfLostStream(backup));
}

/**
 * Without a creation time in the ledger, assume that the lost stream is the one with the newest non-empty backup. The
 * highest sequence is no guide, because an earlier stream with this name may have been longer.
 */
function ofLastStream(backups: readonly UsableBackup[]): readonly UsableBackup[] {
  const [newest] = backups.filter(({ lastSeq }) => lastSeq > 0).sort((a, b) => (a.takenAt < b.takenAt ? 1 : -1));
  return backups.filter((backup) => newest === undefined || mayBeOfSameStream(backup, newest));
}

type Identity = Pick<UsableBackup, "created" | "trace">;

/** True unless something shows that they are of two streams. */
function mayBeOfSameStream(left: Identity, right: Identity): boolean {
  if (isOtherHistory(left.trace, right.trace)) return false;
  if (left.created === null || right.created === null || isAmong(left.created, [right.created])) return true;
  return isSameHistory(left.trace ?? null, right.trace ?? null) === true;
}

const isOtherHistory = (left: Identity["trace"], right: Identity["trace"]): boolean =>
  reusesSequences(left ?? null, right) || reusesSequences(right ?? null, left);
