import type { ServerInfo } from "@nats-io/nats-core";
import type { Repository } from "../../repository/repository.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf, readUndamaged, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";

export const loadFailureWarning =
  "The server has restarted, so the stream may only have failed to load. " +
  'Check /healthz for "could not be recovered" first: a restore overwrites the files of such a stream';

/**
 * Without the server's health check, finds the missing streams that may only have failed to load: those that disappeared
 * from the disk of a standalone server across a restart. `server`: the running process. Returns their keys.
 * Throws the store's errors.
 */
export async function possibleLoadFailures(
  repository: Repository,
  missing: readonly StreamEntry[],
  server: Pick<ServerInfo, "server_id" | "server_name"> | undefined,
): Promise<ReadonlySet<string>> {
  if (missing.length === 0) return new Set();
  const snapshots = await repository.snapshots();
  const serverIds = new Map<SnapshotName, Promise<string | undefined>>();
  /** The server process that the run at this time was connected to. */
  const serverIdAt = async (entry: StreamEntry, time: string): Promise<string | undefined> => {
    const name = snapshots.find((run) => run.time >= new Date(time) && isInShard(entry, run.shard));
    if (!name) return undefined;
    const id = serverIds.get(name) ?? readUndamaged(repository, name).then((snapshot) => snapshot?.serverIds?.[0]);
    serverIds.set(name, id);
    return await id;
  };
  const keys = readAhead(missing, 8, async (entry) => {
    const before = await serverIdAt(entry, entry.record.followed?.since ?? entry.takenAt);
    const after = entry.vanishedAt === null ? server?.server_id : await serverIdAt(entry, entry.vanishedAt);
    if (before === undefined || before === after) return [];
    const record = await repository.readRecord(entry.record).catch(unlessUnreadable);
    if (!record || record.config.storage === "memory") return [];
    // A standalone leaf node reports its own name as its cluster. Without a configured name, that is its id.
    const isStandalone = [undefined, server?.server_name, before].includes(record.cluster);
    return isStandalone ? [keyOf(entry)] : [];
  });
  return new Set((await Array.fromAsync(keys)).flat());
}
