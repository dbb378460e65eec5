import { tmpdir } from "node:os";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import { readAuditEvents } from "../../repository/reports/audit-events.ts";
import { readSuspects } from "../../repository/reports/differences.ts";
import { reportRepack } from "../../repository/reports/repacks.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { UnreleasedLoss } from "../../repository/retention/unreleased-losses.ts";
import { Run } from "../../repository/runs/run.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { writeRelease } from "../../repository/snapshots/releases.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import type { Snapshot, StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { damagedPacks } from "../../repository/verify/verify-repository.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { countText } from "../../text/text.ts";
import { possibleLoadFailures } from "../loss/possible-load-failures.ts";
import { newTurns, type StreamInRun } from "./account-backup.ts";
import { AccountServers } from "./account-servers.ts";
import {
  type AccountStreams,
  type BackupSelection,
  type FailedStream,
  isSelected,
  selectedLosses,
} from "./account-streams.ts";
import { type AccountSource, accountsOfRun } from "./accounts-of-run.ts";
import { defaultCompareWithinMs } from "./comparison-slice.ts";
import { ExpectedDeletions } from "./expected-deletions.ts";
import { FollowedLosses } from "./followed-losses.ts";
import { type KeptProgress, keptProgress } from "./kept-progress.ts";
import { MergeBudget } from "./merge-levels.ts";
import {
  type AccountsOfRun,
  type AccountWork,
  type FailedAccount,
  missingStreamFailures,
  type NamedSession,
  type Visited,
  vanishedSince,
} from "./named-accounts.ts";
import { PackUsage } from "./pack-usage.ts";
import { ProgressNotes, type ProgressOptions } from "./progress-notes.ts";
import { repackInRun } from "./repack-in-run.ts";
import type { Repack } from "./repack-streams.ts";
import { RestoreWatch } from "./restore-watch.ts";
import { storeAccounts } from "./store-accounts.ts";
import type { StoreContext } from "./store-context.ts";
import { vanishedAtRestart } from "./vanished-at-restart.ts";

export type { StreamInRun } from "./account-backup.ts";
export type { FailedAccount } from "./named-accounts.ts";

export interface RepositoryBackupOptions extends Context, BackupSelection, ProgressOptions {
  /** A restore is about to change the streams, so `latest` must not mean what this run stores. */
  readonly isSafety?: true | undefined;
  /** That restore is a replacement. */
  readonly beforeReplacing?: true | undefined;
  /** Accounts that could not be connected to. The snapshot says so, and keeps the entries of their streams. */
  readonly unreachable?: readonly FailedAccount[] | undefined;
  readonly tool: string;
  /** Called before the snapshot is written, if the client has reconnected: its address may lead to another site then. */
  readonly confirmSite?: (() => Promise<void>) | undefined;
  /** Throw STREAM_NOT_FOUND and make no snapshot, if neither an account nor the repository has any of `streams`. */
  readonly refuseUnknown?: boolean | undefined;
  /** Every stored message is compared with the server once in this time. Default: a week. 0: in this run. */
  readonly compareWithinMs?: number | undefined;
  /** Write again at once what shares a pack with deleted messages. Otherwise that happens within `compareWithinMs`. */
  readonly repack?: boolean | undefined;
  /** Directory for snapshots of large streams. Default: the system's temporary directory. */
  readonly scratch?: string | undefined;
  readonly onResult?: ((result: StreamInRun) => void) | undefined;
  /** Called at the end of a run that has failed, in whole or in part, if the next one has something to continue. */
  readonly onKept?: ((kept: KeptProgress) => void) | undefined;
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
  /** They have turned the names in the selection into keys. */
  readonly names: AccountsOfRun["names"];
  /** What is wrong with the clocks, for people. */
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
  given: RepositoryBackupOptions,
): Promise<RepositoryBackup> {
  const [ofRun, options] = await accountsOfRun(repository, source, given);
  const { connection } = ofRun;
  const firstServer = connection?.info?.server_id;
  const isSameServer = (): boolean => !connection?.info || connection.info.server_id === firstServer;
  await using run = await Run.begin(repository, () => ofRun.serverTime(), options.shard);
  const progress = new ProgressNotes(run, options, isSameServer);
  let backup: RepositoryBackup | undefined;
  try {
    backup = await storeAndCommit(repository, { ofRun, run, progress, isSameServer }, options);
    return backup;
  } finally {
    await progress.end();
    const kept = keptProgress(run, backup, options);
    if (kept) options.onKept?.(kept);
  }
}

interface BegunRun {
  readonly ofRun: AccountsOfRun;
  readonly run: Run;
  readonly progress: ProgressNotes;
  /** False once the client has reconnected to another server. */
  readonly isSameServer: () => boolean;
}

async function storeAndCommit(
  repository: Repository,
  { ofRun, run, progress, isSameServer }: BegunRun,
  options: RepositoryBackupOptions,
): Promise<RepositoryBackup> {
  const { connection } = ofRun;
  const { signal, onResult, tool } = options;
  const clock = clockOf(options);
  const siteRecord = await ofRun.record(repository, run.started);
  const began = clock.now();
  const now = (): string => new Date(run.started.getTime() + clock.now() - began).toISOString();
  const site = connection && siteOf({ connection });
  const restores = new RestoreWatch(repository, {
    known: run.known,
    site,
    now,
    isSafety: options.listed !== undefined,
  });
  await restores.refresh();
  const { reports } = restores;
  const [damaged, isSuspect] = await Promise.all([
    damagedPacks(repository, reports, run.shard),
    readSuspects(repository, reports),
  ]);
  const outOfReach = new Set([...damaged, ...run.archived, ...run.missing]);
  const followed = await FollowedLosses.read(repository, run.known, run.shard);
  const deletions = new ExpectedDeletions(repository, {
    patterns: options.expectDeletions,
    known: run.known,
    restores,
  });
  const packUsage = new PackUsage(repository, run);
  // A restore waits for its safety backup.
  const mergeBudget = options.listed ? undefined : new MergeBudget();
  const turns = newTurns();
  const compareWithinMs = options.compareWithinMs ?? defaultCompareWithinMs;
  const shared: Omit<StoreContext, keyof NamedSession> = {
    repository,
    signal,
    clock,
    started: run.started.toISOString(),
    now,
    restores,
    auditEvents: Map.groupBy(await readAuditEvents(repository, reports), keyOf),
    positions: new Map(),
    isSafety: options.isSafety,
    run,
    progress,
    damaged: outOfReach,
    packUsage,
    lasting: run.newWriter(),
    mergeBudget,
    expectPurges: options.expectPurges ?? [],
    deletions,
    isSuspect,
    compareWithinMs,
    scratch: options.scratch ?? tmpdir(),
  };
  const servers = new AccountServers(connection);
  const visited = await storeAccounts(shared, { ofRun, servers }, { ...options, followed, turns });
  const { done, failedAccounts, accounts, present } = visited;
  await progress.settled();
  // An account that was not listed may have been removed, which a running server allows.
  const observations = new Map(
    done.map(({ account, witnesses }) => [account, { server: servers.find(account), witnesses }]),
  );
  const missing = [...done.flatMap((one) => one.vanished), ...visited.vanished];
  const gone = await restores.reallyGone(missing, (entry) =>
    deletions.confirm(entry, observations.get(entry.account) ?? {}),
  );
  const { vanished, warnings } = await vanishedAtRestart(
    repository,
    await Array.fromAsync(gone, (last) => followed.ofVanished({ repository, run, now, signal }, last)),
    { serverId: connection?.info?.server_id, now: now() },
  );
  const unchecked = [...done.flatMap((one) => (one.isLoadChecked ? [] : one.vanished)), ...visited.vanished];
  const maybeNotLoaded = await possibleLoadFailures(
    repository,
    unchecked.filter(({ vanishedAt }) => vanishedAt === null),
    servers.find,
  );
  if (done.some(({ blocked }) => blocked.length > 0)) await restores.refresh();
  const postponed = [...restores.postponed.values()];
  const accountedFor = [...postponed, ...deletions.confirmed];
  const nowhere = missingStreamFailures(
    (options.streams ?? []).filter((name) => !accountedFor.some((one) => matchesStreamName(one, name))),
    visited,
    run.shard,
  );
  // A stream that the repository knows is no slip: the snapshot has to say that it is gone.
  const isSlip = ({ stream, error }: FailedStream): boolean =>
    error.code === "STREAM_NOT_FOUND" && ![...run.known.values()].some((one) => matchesStreamName(one, stream));
  const isAllSlips = nowhere.length === options.streams?.length && nowhere.every(isSlip) && failedAccounts.length === 0;
  for (const result of [...visited.failed, ...nowhere]) onResult?.(result);
  if (options.refuseUnknown && isAllSlips && nowhere[0]) throw nowhere[0].error;
  const first = [...done.flatMap((one) => one.results), ...visited.failed, ...nowhere];
  const { deletedCopies } = restores;
  const expectedDeletions = deletions.confirmed;
  const missingKeys = new Set(missing.map(keyOf));
  const released = [...deletedCopies, ...expectedDeletions.filter((entry) => missingKeys.has(keyOf(entry)))];
  await inParallel(released, 16, (entry) => {
    const isExpectedDeletion = !deletedCopies.includes(entry) || undefined;
    return writeRelease(repository, {
      account: entry.account,
      stream: entry.stream,
      until: entry.takenAt,
      isExpectedDeletion,
    });
  });
  const unlisted = done.flatMap((one) => one.unlisted ?? []);
  const ofRest = {
    known: run.known,
    vanished,
    warnings: [
      ...vanishedSince(vanished, maybeNotLoaded).map((note) => deletions.explain(note, note)),
      ...unlisted,
      ...warnings,
    ],
    released,
    failedAccounts,
    started: shared.started,
  };
  const { repack, packs, results, known } = await repackInRun(shared, {
    accounts: ofRun,
    present,
    results: first,
    // A restore waits for its safety backup.
    entries: options.listed ? [] : contentOf({ ...ofRest, results: first }).streams,
    withinMs: options.repack ? 0 : compareWithinMs,
  });
  await progress.settled();
  const content = contentOf({ ...ofRest, known, results });
  const { blocked = [], restoring } = Object.groupBy(
    done.flatMap((one) => one.blocked),
    (one) => (one.run === "killed" || (one.run === "unknown" && !restores.isBusy(one)) ? "blocked" : "restoring"),
  );
  const named = ({ account, stream }: Pick<StreamEntry, "account" | "stream">) => ({ account, stream });
  const raftGroups = done.flatMap((one) => one.raftGroups).slice(0, 30);
  const server = parseServerVersion(connection?.info?.version ?? "")?.text ?? "";
  if (!isSameServer()) await options.confirmSite?.();
  const snapshot = await run.commit(
    {
      tool,
      server,
      site,
      serverIds: connection?.info && [connection.info.server_id],
      streamServers: servers.standaloneIds,
      raftGroups: raftGroups.length > 0 ? Object.fromEntries(raftGroups) : undefined,
      whole: options.listed ? undefined : wholeAccounts(visited, content, { shard: run.shard, isSite: !!siteRecord }),
      siteRecord,
      blocked: options.listed ? undefined : blocked.map(named),
      restoring: restoring?.map(named),
      beforeReplacing: options.beforeReplacing,
      ...content,
    },
    await readAuditEvents(repository, restores.reports),
  );
  if (options.repack) await ifWritable(reportRepack(repository, { snapshot: snapshot.id, packs: [...packs] }));
  return {
    snapshot,
    repack,
    results,
    failedAccounts,
    postponed,
    deletedCopies,
    expectedDeletions,
    names: ofRun.names,
    goneAccounts: visited.goneAccounts,
    present,
    blocked: blocked.map(named).filter((one) => isSelected(one, options)),
    clockWarning: run.clockWarning,
    archiveWarning: archiveWarning(run.archived.size),
    losses: selectedLosses(content.streams, accounts, { ...options, restores: restores.records }),
  };
}

type RunContent = Pick<Parameters<Run["commit"]>[0], "streams" | "unexpected">;

function contentOf(run: {
  readonly results: readonly StreamInRun[];
  readonly known: ReadonlyMap<string, StreamEntry>;
  readonly vanished: readonly StreamEntry[];
  readonly warnings: readonly Unexpected[];
  readonly released: readonly StreamEntry[];
  readonly failedAccounts: readonly FailedAccount[];
  /** RFC 3339. */
  readonly started: string;
}): RunContent {
  const { results, known, vanished, failedAccounts, started } = run;
  const entries = new Map(known);
  for (const entry of run.released) entries.delete(keyOf(entry));
  const unexpected: Unexpected[] = failedAccounts.map(({ account, error }) => {
    return { account, stream: "*", code: "failed", text: error.message };
  });
  unexpected.push(...run.warnings);
  for (const entry of vanished) entries.set(keyOf(entry), { ...entry, vanishedAt: entry.vanishedAt ?? started });
  for (const result of results) {
    const { account, stream } = result;
    if (result.status === "failed") {
      const isNotLoaded = result.error.code === "STREAM_NOT_LOADED";
      unexpected.push({
        account,
        stream,
        code: "failed",
        text: result.error.message,
        ...(isNotLoaded && { isNotLoaded }),
      });
      continue;
    }
    entries.set(keyOf(result.entry), result.entry);
    unexpected.push(...result.unexpected);
  }
  return { unexpected, streams: [...entries.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)) };
}

/** A stream that these accounts had and no snapshot lists is a sign of another site. Pure. */
function wholeAccounts(
  { present, failedAccounts, done }: Pick<Visited<AccountWork>, "present" | "failedAccounts" | "done">,
  { streams }: RunContent,
  { shard, isSite }: { readonly shard: Shard | undefined; readonly isSite: boolean },
): readonly string[] {
  const stored = new Set(streams.map(keyOf));
  const lacking = present.filter((one) => isInShard(one, shard) && !stored.has(keyOf(one)));
  const unlisted = done.flatMap((one) => one.unlisted ?? []);
  const partial = new Set([...lacking, ...failedAccounts, ...unlisted].map(({ account }) => account));
  if (isSite && partial.size === 0) return ["*"];
  return [...new Set(present.map(({ account }) => account))].filter((account) => !partial.has(account));
}

function archiveWarning(packs: number): string | undefined {
  if (packs === 0) return undefined;
  return (
    `recent backups have ${countText(packs, "pack")} in archive storage. The affected messages will be uploaded ` +
    "again if they are still on the server. To see what a restore must retrieve from archive storage, run: " +
    "relight verify"
  );
}
