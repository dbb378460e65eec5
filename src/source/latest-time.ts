import type { Repository } from "../repository/repository.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";

/**
 * The time of the last snapshot, or of the last one up to `until`. "latest" must not mean the state that a replacement
 * took away, unless `withSafety`: the same command is run again after a kill.
 */
export async function latestTime(repository: Repository, withSafety: boolean, until?: Date): Promise<Date | undefined> {
  let names: readonly SnapshotName[] = [];
  for (const newest of [true, false]) {
    names = (await repository.snapshots({ newest })).filter(({ time }) => !until || time <= until).toReversed();
    for (const name of names) {
      // The restore itself reports a snapshot that cannot be read.
      if (withSafety || !(await repository.readSnapshot(name).catch(() => undefined))?.beforeReplacing)
        return name.time;
    }
  }
  return names[0]?.time;
}
