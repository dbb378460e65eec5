import { isRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDamage } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { damagedPacks } from "../../repository/verify/verification-reports.ts";

/** By job, because a restore of thousands of streams asks for each. */
const suspectsByJob = new WeakMap<object, Promise<ReadonlySet<string>>>();

/**
 * Whether a backup is proven to be damaged. It reads the record, and only the messages in packs that are known to be
 * damaged. A store that fails proves nothing.
 */
export async function isBackupDamaged(job: object, repository: Repository, entry: StreamEntry): Promise<boolean> {
  try {
    const { segments, live } = await repository.readRecord(entry.record);
    const reading = suspectsByJob.get(job) ?? damagedPacks(repository);
    suspectsByJob.set(job, reading);
    const suspects = await reading;
    const toRead = segments.filter(
      ({ pack, first, last }) => suspects.has(pack) && live.countUpTo(last) > live.countUpTo(first - 1),
    );
    for await (const _piece of repository.readPieces(toRead));
    return false;
  } catch (error) {
    if (!isRelightError(error)) throw error;
    return isDamage(error);
  }
}
