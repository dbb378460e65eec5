// Decides what becomes of streams that have a backup but are no longer on the server.
//
// By default such a stream has vanished: that is a data loss, and retention keeps its last backup. Only a confirmed
// expected deletion or a deleted spare copy is released, which lets retention delete its backups.

import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { writeRelease } from "../../repository/snapshots/releases.ts";
import { type StreamEntry, type Unexpected, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { possibleLoadFailures } from "../loss/possible-load-failures.ts";
import type { AccountInRun } from "./account-backup.ts";
import type { AccountServers } from "./account-servers.ts";
import type { FollowedLosses } from "./followed-losses.ts";
import { type AccountsOfRun, type Visited, vanishedSince } from "./named-accounts.ts";
import type { RunContext } from "./store-context.ts";
import { markRestarts } from "./vanished-at-restart.ts";

export interface MissingStreams {
  /** The last backups of the lost streams, including those that earlier runs have reported. */
  readonly vanished: readonly StreamEntry[];
  /** The last backups of the streams that were deleted on purpose. */
  readonly released: readonly StreamEntry[];
  readonly newLosses: readonly Unexpected[];
  /** For memory streams that ended with their server process. */
  readonly restartWarnings: readonly Unexpected[];
}

interface RunObservations {
  readonly visited: Visited<AccountInRun>;
  readonly servers: AccountServers;
  readonly followed: FollowedLosses;
  readonly connection: AccountsOfRun["connection"];
}

const releaseConcurrency = 16;

/** Throws the store's errors. */
export async function classifyMissingStreams(
  context: RunContext,
  { visited, servers, followed, connection }: RunObservations,
): Promise<MissingStreams> {
  const { repository, restores, deletions, now } = context;
  const missing = [...visited.done.flatMap((account) => account.vanished), ...visited.vanished];
  // A server that has kept running can confirm a deletion, but only in an account that was listed: it can also drop a
  // whole account without any stream being deleted.
  const observations = new Map(
    visited.done.map(({ account, witnesses }) => [account, { server: servers.find(account), witnesses }]),
  );
  const isExpectedDeletion = (entry: StreamEntry): Promise<boolean> =>
    deletions.confirm(entry, observations.get(entry.account) ?? {});
  const lost = await restores.findLostStreams(missing, isExpectedDeletion);

  const lastBackups = await Array.fromAsync(lost, (entry) => followed.lastBackupOfVanished(context, entry));
  const { vanished, warnings: restartWarnings } = await markRestarts(repository, lastBackups, {
    serverId: connection?.info?.server_id,
    now: now(),
  });
  const maybeNotLoaded = await possibleLoadFailures(repository, withoutHealthCheck(visited), servers.find);
  const newLosses = vanishedSince(vanished, maybeNotLoaded).map((loss) => deletions.explain(loss, loss));

  // A stream that was deleted and recreated is confirmed too, but stays in the snapshot with a new entry.
  const missingKeys = new Set(missing.map(keyOf));
  const deletedAsExpected = deletions.confirmed.filter((entry) => missingKeys.has(keyOf(entry)));
  return { vanished, newLosses, restartWarnings, released: [...restores.deletedCopies, ...deletedAsExpected] };
}

/** The newly missing streams for which no health check has ruled out that the server merely failed to load them. */
function withoutHealthCheck({ done, vanished }: Visited<AccountInRun>): readonly StreamEntry[] {
  const unchecked = done.filter(({ isLoadChecked }) => !isLoadChecked).flatMap((account) => account.vanished);
  return [...unchecked, ...vanished].filter(wasPresent);
}

/**
 * Each release ends at the stream's last backup, so it never covers a later stream of that name. A recreated stream gets
 * one too, by which retention knows where a lifetime has ended.
 */
export async function releaseDeletedStreams({ repository, restores, deletions }: RunContext): Promise<void> {
  const released = [...new Set([...restores.deletedCopies, ...deletions.confirmed])];
  await inParallel(released, releaseConcurrency, (entry) => {
    const { account, stream, takenAt: until } = entry;
    const isExpectedDeletion = restores.deletedCopies.includes(entry) ? undefined : true;
    return writeRelease(repository, { account, stream, until, isExpectedDeletion });
  });
}
