import { tmpdir } from "node:os";
import { serverTime } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import { readSuspects } from "../../repository/differences.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import type { Repository } from "../../repository/repository.ts";
import { Run } from "../../repository/run.ts";
import type { Snapshot, StreamEntry, Unexpected } from "../../repository/snapshot.ts";
import type { UnreleasedLoss } from "../../repository/unreleased-losses.ts";
import { damagedPacks } from "../../repository/verify-and-report.ts";
import { type BackupSelection, selectedLosses } from "./account-streams.ts";
import { defaultCompareWithinMs } from "./due-slice.ts";
import { type FailedAccount, inEachAccount, missingStreams, nameAccounts, vanishedSince } from "./named-accounts.ts";
import { PackUsage } from "./pack-usage.ts";
import { ProgressNotes, type ProgressOptions } from "./progress-notes.ts";
import { type StreamInRun, storeAccount } from "./store-account.ts";

export type { FailedAccount } from "./named-accounts.ts";
export type { StreamInRun } from "./store-account.ts";

export interface RepositoryBackupOptions extends BackupSelection, ProgressOptions {
  /** Accounts that could not be connected to. The snapshot says so, and keeps the entries of their streams. */
  readonly unreachable?: readonly FailedAccount[] | undefined;
  readonly tool: string;
  /** Every stored message is compared with the server once in this time. Default: a week. 0: in this run. */
  readonly compareWithinMs?: number | undefined;
  /** Directory for snapshots of large streams. Default: the system's temporary directory. */
  readonly scratch?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onResult?: ((result: StreamInRun) => void) | undefined;
}

export interface RepositoryBackup {
  readonly snapshot: Snapshot;
  readonly results: readonly StreamInRun[];
  /** Accounts in which no stream could be backed up. */
  readonly failedAccounts: readonly FailedAccount[];
  /** The losses of the selected streams that nobody has released, whichever run found them. */
  readonly losses: readonly UnreleasedLoss[];
  /** What is wrong with the clocks, for people. */
  readonly clockWarning?: string | undefined;
}

/**
 * Backs up the streams of one or more accounts into a repository. If a stream or an account fails, the others continue.
 * The snapshot then keeps the entry of its last successful backup.
 *
 * Throws NO_STREAMS, CANCELLED, the repository's errors, and USAGE if two sessions belong to the same account. With a
 * single account, it also throws if listing the streams fails.
 */
export async function backupToRepository(
  repository: Repository,
  sessions: Session | readonly Session[],
  options: RepositoryBackupOptions,
): Promise<RepositoryBackup> {
  const { signal, onResult, tool } = options;
  const accounts = await nameAccounts([sessions].flat());
  await using run = await Run.begin(repository, async () => accounts[0] && (await serverTime(accounts[0].session.api)));
  const began = Date.now();
  const [damaged, isSuspect] = await Promise.all([damagedPacks(repository), readSuspects(repository)]);
  const progress = new ProgressNotes(run, options);
  const packUsage = new PackUsage(repository, run);
  const { done, failedAccounts } = await inEachAccount(accounts, options, (one) => {
    const context = {
      ...{ ...one, repository, signal, started: run.started.toISOString() },
      now: () => new Date(run.started.getTime() + Date.now() - began).toISOString(),
      ...{ run, progress, damaged, packUsage, expectPurges: options.expectPurges ?? [] },
      ...{ isSuspect, compareWithinMs: options.compareWithinMs ?? defaultCompareWithinMs },
      scratch: options.scratch ?? tmpdir(),
    };
    return storeAccount(context, run.known, options);
  });
  await progress.settled();
  const nowhere = missingStreams(
    options.streams ?? [],
    accounts,
    done.map(({ found }) => found),
  );
  for (const result of nowhere) onResult?.(result);
  const results = [...done.flatMap((one) => one.results), ...nowhere];
  const vanished = done.flatMap((one) => one.vanished);
  const content = contentOf({
    results,
    known: run.known,
    vanished,
    failedAccounts,
    started: run.started.toISOString(),
  });
  const server = accounts[0]?.session.api.serverVersion.text ?? "";
  return {
    snapshot: await run.commit({ tool, server, ...content }),
    results,
    failedAccounts,
    clockWarning: run.clockWarning,
    losses: selectedLosses(content.streams, accounts, options),
  };
}

type RunContent = Pick<Parameters<Run["commit"]>[0], "streams" | "unexpected">;

function contentOf(run: {
  readonly results: readonly StreamInRun[];
  readonly known: ReadonlyMap<string, StreamEntry>;
  readonly vanished: readonly StreamEntry[];
  readonly failedAccounts: readonly FailedAccount[];
  /** RFC 3339. */
  readonly started: string;
}): RunContent {
  const { results, known, vanished, failedAccounts, started } = run;
  const entries = new Map(known);
  const unexpected: Unexpected[] = failedAccounts.map(({ account, error }) => {
    return { account, stream: "*", code: "failed", text: error.message };
  });
  unexpected.push(...vanishedSince(vanished));
  for (const entry of vanished) entries.set(keyOf(entry), { ...entry, vanishedAt: entry.vanishedAt ?? started });
  for (const result of results) {
    const { account, stream } = result;
    if (result.status === "failed") {
      unexpected.push({ account, stream, code: "failed", text: result.error.message });
      continue;
    }
    entries.set(keyOf(result.entry), result.entry);
    unexpected.push(...result.unexpected);
  }
  return { unexpected, streams: [...entries.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)) };
}
