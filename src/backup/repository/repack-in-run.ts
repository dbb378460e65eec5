// The last step of a backup run before its commit. Packs are immutable, so a message that was deleted on the server
// stays in the repository while its pack is in use. A repack copies the live messages of such packs to new ones, so
// that a later prune can delete the old packs. This file starts it, and puts the rewritten entries into the run's
// results.

import { readRepacks } from "../../repository/reports/repacks.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamInRun } from "./account-backup.ts";
import type { AccountStreams } from "./account-streams.ts";
import type { AccountsOfRun } from "./named-accounts.ts";
import { type RepackedStreams, type RepackOptions, repackStreams } from "./repack-streams.ts";
import type { RunContext } from "./store-context.ts";

/** A run that has stored its streams, and has not committed yet. */
export interface StoredRun extends Pick<AccountStreams, "present"> {
  readonly accounts: AccountsOfRun;
  readonly results: readonly StreamInRun[];
  /** The entries that its snapshot would list without a repack. */
  readonly entries: readonly StreamEntry[];
  /** New snapshots must stop referring to a deleted message within this period. 0: repack everything now. */
  readonly withinMs: number;
}

export interface RepackedRun extends Omit<RepackedStreams, "moved"> {
  /** The run's results, in which each repacked stream has its new entry. */
  readonly results: readonly StreamInRun[];
  /** The last backups by "ACCOUNT/STREAM", updated likewise. A repack also moves streams that the run did not read. */
  readonly known: ReadonlyMap<string, StreamEntry>;
}

/**
 * Call it after all streams are stored: they share packs, so a deletion in one stream can move any other. Throws what
 * {@link repackStreams} throws.
 */
export async function repackInRun(context: RunContext, storedRun: StoredRun): Promise<RepackedRun> {
  const { results, entries, withinMs } = storedRun;
  const lastEntries = context.run.known;
  const storedKeys = new Set(results.filter(({ status }) => status === "stored").map(keyOf));
  const isStored = (entry: StreamEntry): boolean => storedKeys.has(keyOf(entry));

  // Each run takes its turn: it handles the packs that have become due since the previous backup of its streams.
  const now = Date.parse(context.now());
  const previousBackupMs = [...lastEntries.values()]
    .filter(isStored)
    .reduce((earliest, { takenAt }) => Math.min(earliest, Date.parse(takenAt)), now);
  const turn = { since: previousBackupMs, now, withinMs, asked: await readRequestedPacks(context, now, withinMs) };

  const revisit = accountReopener(context, storedRun);
  const { moved, ...repacked } = await repackStreams({ ...context, turn, revisit, isStored }, entries);
  return {
    ...repacked,
    known: new Map([...lastEntries].map(([key, entry]) => [key, moved.get(key)?.entry ?? entry])),
    results: results.map((result) => withMovedEntry(result, moved)),
  };
}

/**
 * The packs that the operator has had repacked with `--repack` within the period. They stay due because of a race: a
 * backup that overlapped that repack may have committed a snapshot that refers to them again.
 */
async function readRequestedPacks(context: RunContext, now: number, withinMs: number): Promise<ReadonlySet<string>> {
  // This listing has the repository's reports of all kinds, not only those of restores.
  const { reports } = context.restores;
  const recentReports = reports.filter(({ time }) => withinMs > 0 && now - time.getTime() < withinMs);
  const repacks = await readRepacks(context.repository, recentReports);
  return new Set(repacks.flatMap(({ packs }) => packs));
}

/** A write-only key cannot read the old packs, so its repack reopens the accounts and reads from the server. */
function accountReopener(context: RunContext, { accounts, present }: StoredRun): RepackOptions["revisit"] {
  return async (accountNames, work) => {
    // `visit` uses the last backups to detect vanished streams, which the run has already done.
    const noLastBackups = new Map<string, StreamEntry>();
    const selection = { streams: accountNames.map((account) => `${account}/*`), shard: context.run.shard };
    await accounts.visit(noLastBackups, selection, async (accountSession) => {
      // The run has already merged small segments, so the repack gets no budget for that.
      await work({ ...context, ...accountSession, mergeBudget: undefined });
      // `visit` expects the account's stream list. Reuse the one from the backup.
      return { present: present.filter(({ account }) => account === accountSession.account) };
    });
  };
}

/** Reading a stream from the server again can repeat its warnings and losses, so only new ones are added. */
function withMovedEntry(result: StreamInRun, moved: RepackedStreams["moved"]): StreamInRun {
  const move = moved.get(keyOf(result));
  if (move === undefined || result.status === "failed") return result;
  const reported = new Set(result.unexpected.map(({ text }) => text));
  const newFindings = move.unexpected.filter(({ text }) => !reported.has(text));
  return { ...result, entry: move.entry, unexpected: [...result.unexpected, ...newFindings] };
}
