import type { BackupSource } from "../../source/backup-source.ts";
import type { History } from "../../source/merge/history.ts";
import type { ConsumersCreatedAfter } from "../../source/merge/merge-consumers.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { LastRestore } from "../journal/swap-journal.ts";
import type { LiveHistory } from "./live-history.ts";

interface MergedSides {
  /** Oldest first. */
  readonly backups: readonly BackupSource[];
  readonly older: History;
  readonly live: LiveHistory | undefined;
}

/**
 * Finds the live consumers whose delivery counts may omit deliveries since a backup. Throws the repository's errors.
 *
 * A restore on a single server gives each consumer the creation time of its stream. That hides an earlier recreation,
 * so after a restore every consumer may have had a predecessor.
 */
export async function findRecreatedConsumers(
  { backups, older, live }: MergedSides,
  lastRestore: LastRestore | undefined,
): Promise<ConsumersCreatedAfter> {
  const consumers = live?.reported ?? [];
  const createdSince = async (backup: BackupSource | undefined): Promise<ReadonlySet<string>> => {
    const backupMs = consumers.length > 0 ? Date.parse(await readServerTime(backup, older)) : 0;
    return new Set(consumers.filter(({ created }) => Date.parse(created) > backupMs).map(({ name }) => name));
  };
  const isRestored = isRestoredSince(backups, lastRestore);
  return {
    firstBackup: isRestored ? new Set(consumers.map(({ name }) => name)) : await createdSince(backups[0]),
    lastBackup: await createdSince(backups.at(-1)),
    isRestoredSince: isRestored,
  };
}

/** Whether a restore or a merge has followed the first of the backups. Pure. */
export const isRestoredSince = ([first]: readonly BackupSource[], lastRestore: LastRestore | undefined): boolean =>
  first instanceof RepositorySource && (lastRestore?.at ?? "") > first.state.entry.takenAt;

/**
 * The time of a backup by the server's clock, which also dates the consumers. Only a repository records it. Elsewhere,
 * the time of the last message is a lower bound.
 */
async function readServerTime(backup: BackupSource | undefined, older: History): Promise<string> {
  if (!(backup instanceof RepositorySource)) return older.description.facts.lastTime ?? "";
  const { record, takenAt } = backup.state.entry;
  return (await backup.repository.readRecord(record)).serverTime ?? takenAt;
}
