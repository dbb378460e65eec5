import { isNeeded } from "../../repository/losses/open-findings.ts";
import type { Removal } from "../../repository/snapshots/finding.ts";

/** An application can remove messages between any two backups, and every snapshot repeats the findings. */
const maxRemovals = 16;

/** Adds a removal to those of a stream, unless nobody needs its messages. One lowering is one removal, needed or not. If the list is full, its smallest removal only leaves its count. Pure. */
export function addRemoval(removals: readonly Removal[], added: Removal): readonly Removal[] {
  if (added.lowered) {
    const same = removals.find(({ lowered }) => lowered?.backup === added.lowered?.backup);
    const { backup: backupAt } = added.lowered;
    const times = { backupAt, recordAt: [backupAt, added.recordAt].sort()[0] as string, followedAt: undefined };
    const lastRecordAt = added.recordAt;
    if (!same) return [...removals, { ...added, ...times, lastRecordAt }];
    const unreceivedBy = [...new Set([same, added].flatMap((removal) => removal.unreceivedBy ?? []))];
    const needs = { ...(unreceivedBy.length > 0 && { unreceivedBy }), isUnread: same.isUnread ?? added.isUnread };
    return removals.with(removals.indexOf(same), { ...same, ...needs, lastRecordAt, count: same.count + added.count });
  }
  if (!isNeeded(added)) return removals;
  const all = [...removals, added];
  const [smallest, heir] = all.filter(({ lowered }) => !lowered).sort((a, b) => a.count - b.count);
  if (all.length <= maxRemovals || !smallest || !heir) return all;
  const omitted = smallest.count + (smallest.omitted ?? 0) + (heir.omitted ?? 0);
  const seenAt = [smallest.seenAt, heir.seenAt].sort()[0] as string;
  return all.with(all.indexOf(heir), { ...heir, omitted, seenAt }).filter((removal) => removal !== smallest);
}
