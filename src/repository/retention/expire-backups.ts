import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { endNote } from "../runs/end-note.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { writeExpiryNote } from "../snapshots/expiry-notes.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { positionsWhere, type RetentionPlan } from "./plan-retention.ts";
import type { RetentionState } from "./retention-facts.ts";

/**
 * Replaces the expiry notes that were read with one that also has the plan's removals. `deleted`: the ids of the
 * snapshots that are gone by now. Throws the store's errors.
 */
export async function expireBackups(
  catalogue: Catalogue,
  state: RetentionState,
  { plan, deleted }: { readonly plan: RetentionPlan; readonly deleted: ReadonlySet<string> },
): Promise<void> {
  const remaining = positionsWhere(state.snapshots, ({ id }) => !deleted.has(id));
  const removed = new Map(plan.streams.map((decision) => [keyOf(decision), decision.removed.intersection(remaining)]));
  if ([...removed.values()].every(({ count }) => count === 0)) return;
  const streams = new Map<string, SequenceRanges>();
  for (const backups of state.streams) {
    const expired = backups.expired.intersection(remaining).union(removed.get(keyOf(backups)) ?? new SequenceRanges());
    if (expired.count > 0) streams.set(keyOf(backups), expired);
  }
  const snapshots = state.snapshots.map(({ id }) => id);
  for (const id of await unreadSnapshots(catalogue, state)) {
    const position = snapshots.includes(id) ? snapshots.indexOf(id) + 1 : snapshots.push(id);
    const added = SequenceRanges.from([[position, position]]);
    for (const key of state.expiredBackups.keysIn(id)) streams.set(key, streams.get(key)?.union(added) ?? added);
  }
  await writeExpiryNote(catalogue, { snapshots, streams });
  for (const name of state.expiryNotes) await endNote(catalogue, name);
}

/** Damaged snapshots, and those that are set aside. Only the old notes say what has expired from them. */
async function unreadSnapshots({ withSetAside }: Catalogue, state: RetentionState): Promise<readonly string[]> {
  const listed = new Set(state.snapshots.map(({ id }) => id));
  return (await withSetAside.snapshots()).map(({ id }) => id).filter((id) => state.damaged.has(id) || !listed.has(id));
}
