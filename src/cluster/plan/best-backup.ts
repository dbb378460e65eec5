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
  readonly baseline: StreamCounters | null;
  readonly pending: PendingRestore | null;
  readonly loss?: StreamLoss | undefined;
}

/**
 * The proven backup that reaches furthest. Backups of the stream itself (`own`) come before those of other streams that
 * had its name. A backup that does not name its account may be of another account, unless the creation times are equal.
 */
export function bestBackup(
  view: View,
  account: string,
  name: string,
  { times, baseline, pending, loss }: KnownStream,
): { readonly backup: UsableBackup | null; readonly own: boolean } {
  const alone = (view.owners.get(name)?.size ?? 0) <= 1;
  const same = (backup: UsableBackup): boolean => isBackupOf(backup, times, baseline);
  const mayBe = (backup: UsableBackup): boolean =>
    backup.account === account || (backup.account === null && (alone || same(backup)));
  const fitting = view.backups.get(name)?.filter(mayBe) ?? [];
  if (pending !== null) {
    const backup = forPendingRestore(fitting, pending) ?? null;
    return { backup, own: backup !== null };
  }
  const ofStream =
    times.length === 0 ? ofLastStream(fitting) : fitting.filter((one) => same(one) || one.created === null);
  // Later backups reach further, but have other messages under the lost sequences.
  const earlier = ofStream.filter((one) => loss === undefined || isBeforeLoss(one, loss));
  const candidates = earlier.length > 0 ? earlier : ofStream;
  // The empty stream that a server puts in the place of a lost one has the same creation time. The messages tell.
  const own = candidates.find(({ trace }) => !isOtherHistory(trace, baseline ?? undefined)) ?? candidates[0];
  return own ? { backup: own, own: true } : { backup: fitting[0] ?? null, own: false };
}

const isBeforeLoss = ({ trace, takenAt }: UsableBackup, { until }: StreamLoss): boolean =>
  Date.parse(trace?.lastTime ?? takenAt) < Date.parse(until);

/** Whether a backup of the stream reaches into its lost sequences. If their start is not known, it may. */
export const hasLostMessages = (backup: UsableBackup, loss: StreamLoss): boolean =>
  backup.isOfOpenLoss === true || (isBeforeLoss(backup, loss) && backup.lastSeq >= (loss.firstSeq ?? 1));

/**
 * The backup that was written down, or a better one of the same stream. Backups from after the loss are of the empty
 * stream that took its place, even if a scheduled job wrote them to the same path.
 */
export function forPendingRestore(backups: readonly UsableBackup[], pending: PendingRestore): UsableBackup | undefined {
  const isNoted = ({ path, takenAt, lastSeq, messages }: UsableBackup): boolean =>
    (path === pending.backup || takenAt === pending.takenAt) &&
    lastSeq === pending.lastSeq &&
    messages === pending.messages;
  // A repository dates a backup back to its last change once another stream has taken the name.
  const isRedated = ({ created, takenAt, lastSeq }: UsableBackup): boolean =>
    created !== null &&
    isAmong(created, [pending.created ?? ""]) &&
    takenAt <= pending.takenAt &&
    lastSeq === pending.lastSeq;
  const noted = backups.find(isNoted) ?? backups.find(isRedated);
  return backups.find(
    (one) => one === noted || (one.takenAt <= pending.since && areOfOneStream(one, noted ?? pending)),
  );
}

/** If several streams had the name, the last one is lost. An earlier one may have been longer. */
function ofLastStream(backups: readonly UsableBackup[]): readonly UsableBackup[] {
  const [newest] = backups.filter(({ lastSeq }) => lastSeq > 0).sort((a, b) => (a.takenAt < b.takenAt ? 1 : -1));
  return backups.filter((one) => newest === undefined || areOfOneStream(one, newest));
}

type Identity = Pick<UsableBackup, "created" | "trace">;

/** True unless something shows that they are of two streams. */
function areOfOneStream(one: Identity, other: Identity): boolean {
  if (isOtherHistory(one.trace, other.trace)) return false;
  if (one.created === null || other.created === null || isAmong(one.created, [other.created])) return true;
  return isSameHistory(one.trace ?? null, other.trace ?? null) === true;
}

const isOtherHistory = (one: Identity["trace"], other: Identity["trace"]): boolean =>
  reusesSequences(one ?? null, other) || reusesSequences(other ?? null, one);
