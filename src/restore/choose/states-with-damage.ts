import type { Repository } from "../../repository/repository.ts";
import { isDamage, unlessDamaged } from "../../repository/snapshots/latest-entries.ts";
import { earlierStreams } from "../../source/backups-at.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";

/**
 * For a stream whose losses cannot be worked out: states that include the unreadable record. Their merge then fails by
 * itself, and the other streams are restored. Throws `error` if no such record explains it.
 */
export async function statesWithDamage(
  repository: Repository,
  latest: StreamState,
  error: unknown,
): Promise<readonly StreamState[]> {
  if (!isDamage(error)) throw error;
  const pinned = await earlierStreams(repository, latest.entry).catch(unlessDamaged);
  if (!pinned) return [latest];
  for (const entry of pinned) {
    if (!(await repository.readRecord(entry.record).catch(unlessDamaged))) return [plainState(entry), latest];
  }
  throw error;
}
