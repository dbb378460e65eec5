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
  /** What its snapshot would list. */
  readonly entries: readonly StreamEntry[];
  /** See `RepackTurn`. */
  readonly withinMs: number;
}

export interface RepackedRun extends Omit<RepackedStreams, "moved"> {
  /** The run's results and the last backups, with the entries that the repack has written. */
  readonly results: readonly StreamInRun[];
  readonly known: ReadonlyMap<string, StreamEntry>;
}

/**
 * Repacks what is due. That comes last, because a deletion in one stream moves all that share its packs. Throws what
 * {@link repackStreams} throws.
 */
export async function repackInRun(
  context: RunContext,
  { accounts, present, results, entries, withinMs }: StoredRun,
): Promise<RepackedRun> {
  const { known, shard } = context.run;
  const stored = new Set(results.filter(({ status }) => status === "stored").map(keyOf));
  const now = Date.parse(context.now());
  const since = [...known.values()]
    .filter((entry) => stored.has(keyOf(entry)))
    .reduce((earliest, { takenAt }) => Math.min(earliest, Date.parse(takenAt)), now);

  // Race: a backup that overlapped a requested repack refers to the old packs again, so those stay due.
  const recent = context.restores.reports.filter(({ time }) => withinMs > 0 && now - time.getTime() < withinMs);
  const asked = new Set((await readRepacks(context.repository, recent)).flatMap(({ packs }) => packs));
  const revisit: RepackOptions["revisit"] = async (wanted, work) => {
    await accounts.visit(
      new Map(),
      { streams: wanted.map((account) => `${account}/*`), shard },
      async (accountSession) => {
        await work({ ...context, ...accountSession, mergeBudget: undefined });
        return { present: present.filter(({ account }) => account === accountSession.account) };
      },
    );
  };
  const isStored = (entry: StreamEntry): boolean => stored.has(keyOf(entry));
  const { moved, ...repacked } = await repackStreams(
    { ...context, turn: { since, now, withinMs, asked }, revisit, isStored },
    entries,
  );
  return {
    ...repacked,
    known: new Map([...known].map(([key, entry]) => [key, moved.get(key)?.entry ?? entry])),
    results: results.map((result) => withMovedEntry(result, moved)),
  };
}

function withMovedEntry(result: StreamInRun, moved: RepackedStreams["moved"]): StreamInRun {
  const move = moved.get(keyOf(result));
  if (move === undefined || result.status === "failed") return result;
  const reported = new Set(result.unexpected.map(({ text }) => text));
  const newFindings = move.unexpected.filter(({ text }) => !reported.has(text));
  return { ...result, entry: move.entry, unexpected: [...result.unexpected, ...newFindings] };
}
