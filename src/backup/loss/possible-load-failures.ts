import type { StreamServer } from "../../jetstream/stream-server.ts";
import type { Repository } from "../../repository/repository.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf, readUndamaged, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { observedAt, type Snapshot, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";

export const loadFailureWarning =
  "The stream may have failed to load after a server restart. A restore would overwrite its files. First check " +
  'the server\'s /healthz for "could not be recovered"';

type RunServers = Pick<Snapshot, "started" | "serverIds" | "streamServers">;

/**
 * Without the server's health check, finds the missing streams that may only have failed to load. That is every stream on
 * disk, unless it is known to be clustered, or one server process ran from its last backup until it disappeared.
 * `currentServer`: undefined if the account is reached only through another server. Returns the streams' keys.
 * Throws the store's errors.
 */
export async function possibleLoadFailures(
  repository: Repository,
  missing: readonly StreamEntry[],
  currentServer: (account: string) => StreamServer | undefined,
): Promise<ReadonlySet<string>> {
  const candidates = missing.filter(({ account }) => !currentServer(account)?.isClustered);
  if (candidates.length === 0) return new Set();
  const snapshots = await repository.snapshots();
  const runs = new Map<SnapshotName, Promise<RunServers | undefined>>();
  const readFirstRunAfter = async (entry: StreamEntry, time: string): Promise<RunServers | undefined> => {
    const name = snapshots.find((run) => run.time >= new Date(time) && isInShard(entry, run.shard));
    if (!name) return undefined;
    const run = runs.get(name) ?? readUndamaged(repository, name).then((snapshot) => snapshot && pickServers(snapshot));
    runs.set(name, run);
    return await run;
  };
  const hasKeptRunning = async (entry: StreamEntry): Promise<boolean> => {
    const backupTime = entry.record.followed?.since ?? entry.takenAt;
    const backupRun = await readFirstRunAfter(entry, backupTime);
    // If the backup's snapshot was forgotten, this is a later run, which may have started after the restart.
    if (!backupRun || backupRun.started > backupTime) return false;
    const lossRun = wasPresent(entry) ? undefined : await readFirstRunAfter(entry, observedAt(entry));
    const idAfterLoss = lossRun?.streamServers?.[entry.account] ?? currentServer(entry.account)?.id;
    // Older snapshots have only the run's first connection. A match still proves that this process was running.
    const idAtBackup = backupRun.streamServers ? backupRun.streamServers[entry.account] : backupRun.serverIds?.[0];
    return idAfterLoss !== undefined && idAfterLoss === idAtBackup;
  };
  const keys = readAhead(candidates, 8, async (entry) => {
    if (await hasKeptRunning(entry)) return [];
    const record = await repository.readRecord(entry.record).catch(unlessUnreadable);
    const isReplicated = (record?.config.num_replicas ?? 1) > 1;
    return record?.config.storage === "memory" || isReplicated ? [] : [keyOf(entry)];
  });
  return new Set((await Array.fromAsync(keys)).flat());
}

/** Keeps the snapshot's entries out of the cache. */
const pickServers = ({ started, serverIds, streamServers }: Snapshot): RunServers => ({
  started,
  serverIds,
  streamServers,
});
