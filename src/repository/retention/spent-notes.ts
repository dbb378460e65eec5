import { dayMs } from "../../time/duration.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { deleteSpare } from "../store/deletions.ts";
import { deleteExpiredHolds } from "./holds.ts";
import type { RetentionState } from "./retention-facts.ts";

/** A backup may have stored and released the stream since the snapshots were read. */
const minReleaseAgeMs = dayMs;

/**
 * Deletes expired safety holds, and the releases of expected deletions that covered no backup in `state`.
 * Otherwise each tenant would leave a note that is read for ever. Skips what the store refuses to delete.
 */
export async function deleteSpentNotes(catalogue: Catalogue, state: RetentionState): Promise<void> {
  const { now, streams, releases, damaged } = state;
  await deleteExpiredHolds(catalogue, now);
  if (damaged.size > 0) return;
  const oldestBackups = new Map(streams.map((stream) => [keyOf(stream), stream.firstTakenAt]));
  const spent = releases.flatMap((release) => {
    const { name, writtenAt = "", isExpectedDeletion } = release;
    const modified = new Date(writtenAt);
    const isOld = Number(now) - Number(modified) >= minReleaseAgeMs;
    const oldestBackup = oldestBackups.get(keyOf(release));
    const coversBackup = oldestBackup !== undefined && oldestBackup <= release.until;
    return name && isExpectedDeletion && isOld && !coversBackup ? { name, modified } : [];
  });
  await deleteSpare(catalogue.deleting, spent);
}
