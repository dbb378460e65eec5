import { unlessOutOfReach } from "./latest-entries.ts";
import type { StreamEntry } from "./snapshot.ts";
import { isOtherBranch, type StreamRecord } from "./stream-record.ts";

/** A release or an expected deletion leaves no pin, but the sequences still show that they began again. Pure. */
export function hasOtherMessages(earlier: StreamRecord, later: StreamRecord): boolean {
  if (isOtherBranch(earlier, later) || later.previous === null || later.through < earlier.through) return true;
  const { messages, first_seq, first_ts } = later.state;
  return messages > 0 && first_seq <= earlier.state.last_seq && Date.parse(first_ts) > Date.parse(seenAt(earlier));
}

export const seenAt = ({ takenAt, serverTime = takenAt }: StreamRecord): string => serverTime;

/**
 * Whether the stream may have been recreated between two backups. Restarts and restores can change the creation time
 * too, but only a surviving message or a direct succession of the backups rules a recreation out. Pure.
 */
export function mayBeRecreated(earlier: StreamRecord, later: StreamRecord): boolean {
  if (Date.parse(later.created) <= Date.parse(seenAt(earlier))) return false;
  const { previous, state } = later;
  const followsDirectly = previous?.created === earlier.created && previous.through === earlier.through;
  const hasSurvivor = state.messages > 0 && Date.parse(state.first_ts) <= Date.parse(earlier.state.last_ts);
  return hasOtherMessages(earlier, later) || !(followsDirectly || hasSurvivor);
}

/**
 * A finding names messages by their sequences in the backup at `backupAt`. Once retention has removed that backup, an
 * older one stands in for it, unless the stream was recreated or rolled back in between: its sequences would then
 * select other messages. `last`: the stream's latest backup. An unreadable record counts, so that the undo reports the
 * damage. Throws the store's errors.
 */
export async function hasSameSequences(
  repository: { readRecord(place: StreamEntry["record"]): Promise<StreamRecord> },
  backup: StreamEntry,
  { backupAt, last }: { readonly backupAt: string; readonly last: StreamEntry },
): Promise<boolean> {
  if (backup.takenAt >= backupAt) return true;
  const read = ({ record }: StreamEntry) => repository.readRecord(record).catch(unlessOutOfReach);
  const [older, current] = await Promise.all([read(backup), read(last)]);
  if (!older || !current) return true;
  const untilThen = { ...current, before: current.before.filter(({ takenAt }) => takenAt < backupAt) };
  return !isOtherBranch(older, untilThen) && !mayBeRecreated(older, untilThen);
}
