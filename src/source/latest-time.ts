import type { Repository } from "../repository/repository.ts";

/** The time of the last snapshot, or of the last one up to `until`. It lets "latest" keep its meaning for a later run. */
export async function findLatestTime(repository: Repository, until?: Date): Promise<Date | undefined> {
  // Try the cheap listing of recent snapshots before the full one.
  for (const newest of [true, false]) {
    const last = (await repository.snapshots({ newest })).findLast(({ time }) => !until || time <= until);
    if (last) return last.time;
  }
  return undefined;
}
