// Decides what becomes of streams that have a backup but are no longer on the server.
//
// By default such a stream has vanished: that is a data loss, and retention keeps its last backup. Only a confirmed
// expected deletion, a deleted spare copy or a confirmed move is released, which lets retention delete its backups.

import { lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { MissedRange } from "../../repository/snapshots/missed-range.ts";
import { writeRelease } from "../../repository/snapshots/releases.ts";
import {
  isLoss,
  type StreamEntry,
  type Unexpected,
  wasMissing,
  wasPresent,
} from "../../repository/snapshots/snapshot.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { possibleLoadFailures } from "../loss/possible-load-failures.ts";
import type { AccountInRun } from "./account-backup.ts";
import { type AccountServers, serverOfAccount } from "./account-servers.ts";
import type { FollowedLosses } from "./followed-losses.ts";
import { type AccountsOfRun, type Visited, vanishedSince } from "./named-accounts.ts";
import type { RunContext } from "./store-context.ts";
import { markRestarts } from "./vanished-at-restart.ts";

export interface MissingStreams {
  /** The last backups of the lost streams, including those that earlier runs have reported. */
  readonly vanished: readonly StreamEntry[];
  /** The last backups of the streams that were deleted or moved on purpose. */
  readonly released: readonly StreamEntry[];
  /** Those among them that now live in another account. */
  readonly moved: readonly StreamEntry[];
  /** Their expired backlogs, by the key of the stream in its new account. */
  readonly inherited: ReadonlyMap<string, readonly MissedRange[]>;
  readonly newLosses: readonly Unexpected[];
  /** For memory streams that ended with their server process. */
  readonly restartWarnings: readonly Unexpected[];
}

interface RunObservations {
  readonly visited: Visited<AccountInRun>;
  readonly servers: AccountServers;
  readonly followed: FollowedLosses;
  readonly connection: AccountsOfRun["connection"];
  /** A safety backup lists no account, so it cannot tell that a stream is gone. */
  readonly isSafety: boolean;
}

const releaseConcurrency = 16;

/** Throws the store's errors. */
export async function classifyMissingStreams(
  context: RunContext,
  { visited, servers, followed, connection, isSafety }: RunObservations,
): Promise<MissingStreams> {
  const { repository, restores, deletions, now } = context;
  const { moved, inherited, reopened } = confirmMoves(context, visited, isSafety);
  const settledKeys = new Set(moved.map(keyOf));
  const missing = [...visited.done.flatMap((account) => account.vanished), ...visited.vanished].filter(
    (entry) => !settledKeys.has(keyOf(entry)),
  );
  // A server that has kept running can confirm a deletion, but only in an account that was listed: it can also drop a
  // whole account without any stream being deleted.
  const observations = new Map(
    visited.done.map(({ account, witnesses }) => [account, { server: servers.find(account), witnesses }]),
  );
  const isExpectedDeletion = (entry: StreamEntry): Promise<boolean> =>
    deletions.confirm(entry, observations.get(entry.account) ?? {});
  const lost = await restores.findLostStreams(missing, isExpectedDeletion);

  const keyLosses: Unexpected[] = [];
  const lastBackups = await Array.fromAsync(lost, async (last) => {
    const { account, stream, unreachable } = last;
    const { entry, keyLoss } = await followed.lastBackupOfVanished(context, last);
    if (keyLoss) keyLosses.push({ account, stream, ...keyLoss });
    return { ...entry, ...(unreachable && { unreachable }) };
  });
  const { vanished, warnings: restartWarnings } = await markRestarts(repository, lastBackups, {
    // A restart during this run leaves the account's server unknown, but the connection has reached the new process.
    findServer: (account) => servers.find(account) ?? serverOfAccount(connection, account),
    now: now(),
  });
  const maybeNotLoaded = await possibleLoadFailures(repository, withoutHealthCheck(visited), servers.find);
  const deletedStreams = vanishedSince(vanished, maybeNotLoaded).map((loss) => deletions.explain(loss, loss));
  const newLosses = [...keyLosses, ...deletedStreams];

  // A stream that was deleted and recreated is confirmed too, but stays in the snapshot with a new entry.
  const missingKeys = new Set(missing.map(keyOf));
  const deletedAsExpected = deletions.confirmed.filter((entry) => missingKeys.has(keyOf(entry)));
  const released = [...restores.deletedCopies, ...deletedAsExpected, ...moved];
  return { vanished: [...vanished, ...reopened], newLosses, restartWarnings, released, moved, inherited };
}

/**
 * Checks the streams that a restore has brought from an unreachable account into another. `moved`: this run has backed
 * them up there, so their old entries can go. `reopened`: they are lost again, and a new `vanishedAt` voids the restore.
 */
function confirmMoves(
  { run, restores, started }: RunContext,
  { done, vanished }: Visited<AccountInRun>,
  isSafety: boolean,
) {
  const statusOf = lossStatusFinder(restores.records);
  const moved: StreamEntry[] = [];
  const inherited = new Map<string, readonly MissedRange[]>();
  const reopened: StreamEntry[] = [];
  const candidates = new Map([...run.known.values(), ...vanished].map((entry) => [keyOf(entry), entry]));
  for (const entry of candidates.values()) {
    const restore = entry.unreachable && statusOf(entry, { exists: false }).movedBy;
    const target = restore && done.find(({ account, unlisted }) => account === restore.account && !unlisted);
    if (!restore || !target || restores.isBusy(restore) || done.some(({ account }) => account === entry.account))
      continue;
    const result = target.results.find(({ stream }) => stream === entry.stream);
    if (result?.status === "stored") {
      const isIntact = !result.unexpected.some(isLoss) && result.entry.lastSequence >= restore.after.lastSequence;
      const missed = entry.missed?.map((range) => ({ ...range, account: range.account ?? entry.account }));
      if (isIntact && missed) inherited.set(keyOf(restore), missed);
      if (isIntact) moved.push(entry);
      else if (wasMissing(entry)) reopened.push({ ...entry, vanishedAt: started });
    } else if (!isSafety && wasMissing(entry) && !target.present.some(({ stream }) => stream === entry.stream))
      reopened.push({ ...entry, vanishedAt: started });
  }
  return { moved, inherited, reopened };
}

/** The newly missing streams for which no health check has ruled out that the server merely failed to load them. */
function withoutHealthCheck({ done, vanished }: Visited<AccountInRun>): readonly StreamEntry[] {
  const unchecked = done.filter(({ isLoadChecked }) => !isLoadChecked).flatMap((account) => account.vanished);
  return [...unchecked, ...vanished].filter((entry) => wasPresent(entry) && !entry.unreachable);
}

/**
 * Each release ends at the stream's last backup, so it never covers a later stream of that name. A recreated stream gets
 * one too, by which retention knows where a lifetime has ended.
 */
export async function releaseDeletedStreams(
  { repository, restores, deletions }: RunContext,
  { moved }: MissingStreams,
): Promise<void> {
  const released = [...new Set([...restores.deletedCopies, ...deletions.confirmed, ...moved])];
  await inParallel(released, releaseConcurrency, (entry) => {
    const { account, stream, takenAt: until } = entry;
    const isExpectedDeletion = restores.deletedCopies.includes(entry) || moved.includes(entry) ? undefined : true;
    return writeRelease(repository, { account, stream, until, isExpectedDeletion });
  });
}
