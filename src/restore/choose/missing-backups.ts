import { ignoring } from "../../errors.ts";
import { readDamageLog } from "../../repository/reports/damage-log.ts";
import { confirmMissing, missingSnapshotIds } from "../../repository/reports/missing-snapshots.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { isInShard, shardOfId } from "../../repository/snapshots/shard.ts";
import { observedAt, type StreamEntry, timeOf, wasMissing } from "../../repository/snapshots/snapshot.ts";
import { isSnapshotId, timeIn } from "../../repository/snapshots/times.ts";
import { isSetAside } from "../../repository/store/set-aside.ts";
import { countText } from "../../text/text.ts";
import type { BackupRequest } from "./choose-backups.ts";

type Request = Pick<BackupRequest, "purpose" | "snapshot" | "at" | "streams">;

/**
 * The ids of the missing snapshots that may have had newer backups than a restore finds, oldest first. It writes
 * nothing and ignores the store's errors, because it must never stop a recovery.
 */
export async function findMissingBackups(site: Repository, request: Request): Promise<readonly string[]> {
  if (isSnapshotId(request.snapshot)) return [];
  const repository = site.withoutDamageLog();
  const search = async (): Promise<readonly string[]> => {
    const [noticed, logged] = await Promise.all([
      repository.witness.check({ newestReceipts: true }),
      readDamageLog(repository).then(({ failures }) => confirmMissing(repository, missingSnapshotIds(failures))),
    ]);
    const ids = [...new Set([...noticed, ...logged.missing])]
      .filter((id) => !isSetAside(site.site?.setAside ?? [], `snapshots/${id}`))
      .sort();
    if (ids.length === 0) return [];
    const until = request.at ?? timeIn(request.snapshot);
    const last = [...(await latestEntries(repository, until)).values()];
    return ids.filter((id) => mayHaveNewerBackup(id, last, { ...request, until }));
  };
  return (await search().catch(ignoring())) ?? [];
}

/** `last`: each stream's last backup up to `until`, among the snapshots that exist. Pure. */
export function mayHaveNewerBackup(
  id: string,
  last: readonly StreamEntry[],
  { purpose, streams = [], until }: Pick<Request, "purpose" | "streams"> & { readonly until?: Date | undefined },
): boolean {
  const time = timeOf(id)?.toISOString() ?? "";
  if (until && until.toISOString() < time) return false;
  const isBetween = (from: string, to?: string): boolean => from < time && (!to || time < to);
  const endsEarlier = (entry: StreamEntry): boolean =>
    isBetween(entry.takenAt, wasMissing(entry) ? observedAt(entry) : undefined);
  const precedesLoss = ({ beforeLosses = [], losses = [] }: StreamEntry): boolean =>
    beforeLosses.some((from) => isBetween(from, losses.find(({ backupAt }) => backupAt === from)?.detectedAt));
  const named = streams.map((name) => last.filter((entry) => name === entry.stream || name === keyOf(entry)));
  // A name without a match is a pattern, or a stream that only the missing snapshot had.
  const isWholeSite = named.length === 0 || named.some((entries) => entries.length === 0);
  const wanted = (isWholeSite ? last : named.flat()).filter((entry) => isInShard(entry, shardOfId(id)));
  if (wanted.length === 0) return isWholeSite;
  return wanted.some((entry) => endsEarlier(entry) || (purpose !== "restore" && precedesLoss(entry)));
}

/** Pure. */
export function missingBackupsText(ids: readonly string[]): string {
  const others = ids.length > 1 ? ` and ${countText(ids.length - 1, "older snapshot")} are` : " is";
  return `snapshot ${ids.at(-1)}${others} missing; using older backups`;
}
