// One backup run: load the repository's state, store each stream, classify the streams that are missing, repack, and
// commit a snapshot. The backup becomes visible only with that commit. README.md in this folder defines the terms.

import { tmpdir } from "node:os";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import { maxUnrecordedRuns, recordNewestRuns } from "../../repository/daily/update-daily-records.ts";
import { withLogins } from "../../repository/losses/unreachable-accounts.ts";
import type { UnreleasedLoss } from "../../repository/losses/unreleased-losses.ts";
import { readAuditEvents } from "../../repository/reports/audit-events.ts";
import { readSuspects } from "../../repository/reports/differences.ts";
import { reportRepack } from "../../repository/reports/repacks.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { FileTargets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { Run } from "../../repository/runs/run.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { damagedPacks } from "../../repository/verify/verify-repository.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { countText } from "../../text/text.ts";
import type { AccountInRun } from "./account-backup.ts";
import { newTurns, type StreamInRun } from "./account-backup.ts";
import { AccountServers } from "./account-servers.ts";
import {
  type AccountStreams,
  type BackupSelection,
  type FailedStream,
  selectedLosses,
  streamSelector,
} from "./account-streams.ts";
import { type AccountSource, accountsOfRun } from "./accounts-of-run.ts";
import { compareWithPredecessors } from "./compare-with-predecessors.ts";
import { defaultCompareWithinMs } from "./comparison-slice.ts";
import { ExpectedDeletions } from "./expected-deletions.ts";
import { FollowedLosses } from "./followed-losses.ts";
import { type KeptProgress, keptProgress } from "./kept-progress.ts";
import { MergeBudget } from "./merge-levels.ts";
import { classifyMissingStreams, releaseDeletedStreams } from "./missing-streams.ts";
import { type AccountsOfRun, type FailedAccount, missingStreamFailures, type Visited } from "./named-accounts.ts";
import { OverlappingRuns } from "./overlapping-runs.ts";
import { PackUsage } from "./pack-usage.ts";
import { ProgressNotes, type ProgressOptions } from "./progress-notes.ts";
import { repackInRun } from "./repack-in-run.ts";
import type { Repack } from "./repack-streams.ts";
import { RestoreWatch } from "./restore-watch.ts";
import { buildSnapshotEntries, collectRunFindings, fullyCoveredAccounts } from "./snapshot-content.ts";
import { storeAccounts } from "./store-accounts.ts";
import type { RunContext } from "./store-context.ts";

export type { StreamInRun } from "./account-backup.ts";
export type { FailedAccount } from "./named-accounts.ts";

export interface RepositoryBackupOptions extends Context, BackupSelection, ProgressOptions {
  /** This is the safety backup before a restore, which the snapshot argument `latest` must not select. */
  readonly isSafety?: true | undefined;
  /** That restore is a replacement. */
  readonly beforeReplacing?: true | undefined;
  /**
   * Set by a restore that backs up its result while it still holds the lock. By stream: the backups whose messages it
   * has restored unchanged and verified. They are not read from the server again.
   */
  readonly restoredFrom?: ReadonlyMap<string, readonly StreamEntry[]> | undefined;
  /** Accounts that could not be connected to. The snapshot says so, and keeps the entries of their streams. */
  readonly unreachable?: readonly FailedAccount[] | undefined;
  readonly tool: string;
  /** Stored in the snapshot, so that a later edit of the file does not change the verdicts of the past. */
  readonly fileTargets?: FileTargets | undefined;
  /** Called before the snapshot is written, if a client has reconnected: its address may lead to another site then. */
  readonly confirmSite?: (() => Promise<void>) | undefined;
  /** Throw STREAM_NOT_FOUND and make no snapshot, if neither an account nor the repository has any of `streams`. */
  readonly refuseUnknown?: boolean | undefined;
  /** Every stored message is compared with the server once in this time. Default: a week. 0: in this run. */
  readonly compareWithinMs?: number | undefined;
  /** Rewrite all packs that contain deleted messages now. Otherwise that happens within `compareWithinMs`. */
  readonly repack?: boolean | undefined;
  /** The maximum number of streams to back up concurrently. It can only lower the default. */
  readonly parallel?: number | undefined;
  /** Directory for snapshots of large streams. Default: the system's temporary directory. */
  readonly scratch?: string | undefined;
  readonly onResult?: ((result: StreamInRun) => void) | undefined;
  /** Called at the end of a run that has failed, in whole or in part, if the next one has something to continue. */
  readonly onKept?: ((savedProgress: KeptProgress) => void) | undefined;
}

export interface RepositoryBackup {
  readonly snapshot: Snapshot;
  readonly results: readonly StreamInRun[];
  readonly repack: Repack;
  /** Accounts in which no stream could be backed up, and servers that did not answer the system account. */
  readonly failedAccounts: readonly FailedAccount[];
  /** The losses of the selected streams that are neither undone nor released, whichever run found them. */
  readonly losses: readonly UnreleasedLoss[];
  /** Selected streams that take no messages, because a merge has blocked them and does not run any more. */
  readonly blocked: readonly Pick<StreamEntry, "account" | "stream">[];
  /** Streams that a restore was changing. They keep their last backups, and have no result. */
  readonly postponed: readonly Pick<StreamEntry, "account" | "stream">[];
  /** Copies from a restore under another name that somebody has deleted. */
  readonly deletedCopies: readonly StreamEntry[];
  /** The last backups of the streams that were deleted as expected, including those that were created again. */
  readonly expectedDeletions: readonly StreamEntry[];
  /** All streams of the accounts, selected or not. */
  readonly present: AccountStreams["present"];
  /** Accounts with backups that the system account no longer sees. */
  readonly goneAccounts?: readonly string[] | undefined;
  /** Maps the account names in the selection to account keys. */
  readonly names: AccountsOfRun["names"];
  /** Set if the clocks disagree. */
  readonly clockWarning?: string | undefined;
  /** Set if the last backups had packs in an archive tier. */
  readonly archiveWarning?: string | undefined;
}

/**
 * Backs up the streams of some accounts, or of a site, into a repository. If a stream or an account fails, the others continue.
 * The snapshot then keeps the entry of its last successful backup.
 *
 * Throws NO_STREAMS, CANCELLED, the repository's errors, and USAGE if two sessions belong to the same account. With a
 * single account, it also throws if listing the streams fails. After a reconnection, it throws what `confirmSite` throws.
 */
export async function backupToRepository(
  repository: Repository,
  source: AccountSource,
  rawOptions: RepositoryBackupOptions,
): Promise<RepositoryBackup> {
  // Also for a run without new messages: a substituted repository must not pass for a backup.
  await repository.keyRing.admitMessages();
  const [accounts, options] = await accountsOfRun(repository, source, rawOptions);
  const isSameServer = watchReconnections(source);
  const overlaps = new OverlappingRuns(
    repository,
    () => Run.begin(repository, () => accounts.serverTime(), options.shard),
    options,
  );
  await using run = await overlaps.beginRun();
  const progress = new ProgressNotes(run, options, isSameServer);
  let backup: RepositoryBackup | undefined;
  try {
    backup = await storeAndCommit(repository, { source, accounts, run, overlaps, progress, isSameServer }, options);
    return backup;
  } finally {
    await progress.end();
    const savedProgress = keptProgress(run, backup, options);
    if (savedProgress) options.onKept?.(savedProgress);
  }
}

/** Returns whether every connection still leads to the server process that it has now. */
function watchReconnections(source: AccountSource): () => boolean {
  const connections = "survey" in source ? [source.system] : [source].flat().map(({ api }) => api.connection);
  const firstServers = connections.map(({ info }) => info?.server_id);
  return () => connections.every(({ info }, index) => !info || info.server_id === firstServers[index]);
}

interface ActiveRun {
  readonly source: AccountSource;
  readonly accounts: AccountsOfRun;
  readonly run: Run;
  readonly overlaps: OverlappingRuns;
  readonly progress: ProgressNotes;
  /** False once a client has reconnected to another server. */
  readonly isSameServer: () => boolean;
}

type StreamName = Pick<StreamEntry, "account" | "stream">;

/** A snapshot records a sample of Raft groups, by which later runs recognize the cluster. */
const maxRaftGroups = 30;

async function storeAndCommit(
  repository: Repository,
  activeRun: ActiveRun,
  options: RepositoryBackupOptions,
): Promise<RepositoryBackup> {
  const { source, accounts, run, overlaps, progress, isSameServer } = activeRun;
  const { connection } = accounts;
  const siteRecord = await accounts.record(repository, run.started);
  const site = connection && siteOf({ connection });
  const { context, followed } = await loadRunContext(repository, activeRun, site, options);
  const { restores, deletions, started } = context;

  const servers = new AccountServers(connection);
  const turns = newTurns(options.parallel);
  const visited = await storeAccounts(context, { accounts, servers }, { ...options, followed, turns });
  await progress.settled();

  const isSafety = isForRestore(options);
  const missing = await classifyMissingStreams(context, { visited, servers, followed, connection, isSafety });
  // A restore that began during this run may be what blocks a stream. `splitBlockedStreams` has to know of it.
  if (visited.done.some(({ blocked }) => blocked.length > 0)) await restores.refresh();
  const postponed = [...restores.postponed.values()];
  const notFound = reportStreamsNotFound(context, visited, options);
  await releaseDeletedStreams(context, missing);

  const resultsBeforeRepack = [...visited.done.flatMap((account) => account.results), ...notFound];
  const {
    repack,
    packs,
    results,
    known: lastEntries,
  } = await repackInRun(context, {
    accounts,
    present: visited.present,
    results: resultsBeforeRepack,
    // Without entries, nothing is repacked.
    entries: isForRestore(options) ? [] : buildSnapshotEntries(run.known, resultsBeforeRepack, missing, started),
    withinMs: options.repack ? 0 : context.compareWithinMs,
  });
  await progress.settled();

  // A safety backup keeps the logins of the regular ones.
  const reached = new Map([...visited.reached].map(([account, used]) => [account, isForRestore(options) ? [] : used]));
  const entries = buildSnapshotEntries(lastEntries, results, missing, started);
  const streams = withLogins(entries, run.known.values(), { reached, agent: options.agent });
  const { blocked, restoring } = splitBlockedStreams(visited, restores);
  const raftGroups = visited.done.flatMap((account) => account.raftGroups).slice(0, maxRaftGroups);
  const coveredAccounts = fullyCoveredAccounts(visited, streams, { shard: run.shard, isSite: Boolean(siteRecord) });
  const serverVersion = parseServerVersion(connection?.info?.version ?? "")?.text ?? "";
  if (!isForRestore(options)) await compareWithPredecessors(repository, { source, visited, results }, options);
  if (!isSameServer()) await options.confirmSite?.();
  const unrecorded = (run.predecessors.snapshots.at(-1)?.unrecorded ?? 0) + 1;
  const isRecordDue = unrecorded >= maxUnrecordedRuns && !isForRestore(options);
  const content = {
    unrecorded: isRecordDue ? 0 : unrecorded,
    fileTargets: options.fileTargets,
    tool: options.tool,
    server: serverVersion,
    site,
    serverIds: connection?.info && [connection.info.server_id],
    streamServers: servers.standaloneIds,
    raftGroups: raftGroups.length > 0 ? Object.fromEntries(raftGroups) : undefined,
    whole: isForRestore(options) ? undefined : coveredAccounts,
    siteRecord,
    blocked: isForRestore(options) ? undefined : blocked,
    restoring: restoring.length > 0 ? restoring : undefined,
    beforeReplacing: options.beforeReplacing,
    afterRestore: (isForRestore(options) && !options.isSafety) || undefined,
    unexpected: collectRunFindings(visited, results, missing),
    streams,
  };
  const snapshot = await run.commit(content, await readAuditEvents(repository, restores.reports));
  if (options.repack) await ifWritable(reportRepack(repository, { snapshot: snapshot.id, packs: [...packs] }));
  const latest = (!isForRestore(options) && (await overlaps.joinAfter(snapshot))) || snapshot;
  if (isRecordDue) await recordNewestRuns(repository, run.shard?.count);

  return {
    snapshot: { ...snapshot, unexpected: [...snapshot.unexpected, ...overlaps.losses] },
    repack,
    results,
    failedAccounts: visited.failedAccounts,
    postponed,
    deletedCopies: restores.deletedCopies,
    expectedDeletions: deletions.confirmed,
    names: accounts.names,
    goneAccounts: visited.goneAccounts,
    present: visited.present,
    blocked: blocked.filter(streamSelector(options, streams)),
    clockWarning: run.clockWarning,
    archiveWarning: archiveWarning(run.archived.size),
    losses: selectedLosses(latest.streams, visited.accounts, { ...options, restores: restores.records }),
  };
}

/** A restore waits for its safety backup, so that run lists no account, and neither merges nor repacks. */
const isForRestore = ({ listed }: BackupSelection): boolean => listed !== undefined;

/** Reads the repository before any stream, so that everything in it is older than what the run sees on the server. */
async function loadRunContext(
  repository: Repository,
  { run, progress }: ActiveRun,
  site: Snapshot["site"],
  options: RepositoryBackupOptions,
): Promise<{ readonly context: RunContext; readonly followed: FollowedLosses }> {
  const clock = clockOf(options);
  const localStartMs = clock.now();
  const now = (): string => new Date(run.started.getTime() + clock.now() - localStartMs).toISOString();

  const restores = new RestoreWatch(repository, { known: run.known, site, now, isSafety: isForRestore(options) });
  await restores.refresh();
  const { reports } = restores;
  const [damaged, isSuspect] = await Promise.all([
    damagedPacks(repository, reports, run.shard),
    readSuspects(repository, reports),
  ]);
  const followed = await FollowedLosses.read(repository, run.known, run.shard);
  const auditEvents = await readAuditEvents(repository, reports);

  const context: RunContext = {
    repository,
    signal: options.signal,
    clock,
    started: run.started.toISOString(),
    now,
    restores,
    auditEvents: Map.groupBy(auditEvents, keyOf),
    positions: new Map(),
    isSafety: options.isSafety,
    restoredFrom: options.restoredFrom,
    run,
    progress,
    damaged: new Set([...damaged, ...restores.salvagedPacks, ...run.archived, ...run.missing]),
    packUsage: new PackUsage(repository, run),
    lasting: run.newWriter(),
    mergeBudget: isForRestore(options) ? undefined : new MergeBudget(),
    expectPurges: options.expectPurges ?? [],
    deletions: new ExpectedDeletions(repository, { patterns: options.expectDeletions, known: run.known, restores }),
    isSuspect,
    compareWithinMs: options.compareWithinMs ?? defaultCompareWithinMs,
    scratch: options.scratch ?? tmpdir(),
  };
  return { context, followed };
}

/** Reports the selected streams that no account has listed. Throws STREAM_NOT_FOUND as `refuseUnknown` describes. */
function reportStreamsNotFound(
  { run, restores, deletions }: RunContext,
  visited: Visited<AccountInRun>,
  { streams: requested = [], refuseUnknown, onResult }: RepositoryBackupOptions,
): readonly FailedStream[] {
  const explained = [...restores.postponed.values(), ...deletions.confirmed];
  const expectedNames = requested.filter((name) => !explained.some((stream) => matchesStreamName(stream, name)));
  const unmatched = missingStreamFailures(expectedNames, visited, run.shard);
  const failures = [...visited.failed, ...unmatched];
  for (const failure of failures) onResult?.(failure);

  // A name with a backup is no typo, and the snapshot has to record that its stream is gone.
  const hasBackup = (name: string): boolean => [...run.known.values()].some((entry) => matchesStreamName(entry, name));
  const typos = unmatched.filter(({ stream, error }) => error.code === "STREAM_NOT_FOUND" && !hasBackup(stream));
  const areAllTypos = typos.length === requested.length && visited.failedAccounts.length === 0;
  if (refuseUnknown && areAllTypos && typos[0]) throw typos[0].error;
  return failures;
}

/** Separates the streams that a dead restore has left blocked from those that a running restore is blocking. */
function splitBlockedStreams({ done }: Visited<AccountInRun>, restores: RestoreWatch) {
  const blocked: StreamName[] = [];
  const restoring: StreamName[] = [];
  for (const { account, stream, run: restoreStatus } of done.flatMap((result) => result.blocked)) {
    const name = { account, stream };
    const isAbandoned = restoreStatus === "killed" || (restoreStatus === "unknown" && !restores.isBusy(name));
    if (isAbandoned) blocked.push(name);
    else restoring.push(name);
  }
  return { blocked, restoring };
}

function archiveWarning(packs: number): string | undefined {
  if (packs === 0) return undefined;
  return (
    `recent backups have ${countText(packs, "pack")} in archive storage. The affected messages will be uploaded ` +
    "again if they are still on the server. To see what a restore must retrieve from archive storage, run: " +
    "relight verify"
  );
}
