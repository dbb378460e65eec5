import { readRepacks } from "../../repository/reports/repacks.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StreamInRun } from "./account-backup.ts";
import type { AccountStreams } from "./account-streams.ts";
import type { AccountsOfRun, NamedSession } from "./named-accounts.ts";
import { type RepackedStreams, type RepackOptions, repackStreams } from "./repack-streams.ts";
import type { StoreContext } from "./store-context.ts";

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
  context: Omit<StoreContext, keyof NamedSession>,
  { accounts, present, results, entries, withinMs }: StoredRun,
): Promise<RepackedRun> {
  const { known, shard } = context.run;
  const stored = new Set(results.filter(({ status }) => status === "stored").map(keyOf));
  const now = Date.parse(context.now());
  const since = [...known.values()]
    .filter((entry) => stored.has(keyOf(entry)))
    .reduce((earliest, { takenAt }) => Math.min(earliest, Date.parse(takenAt)), now);
  // A backup that overlapped a repack has the later entries, and so has brought the old packs back.
  const recent = context.restores.reports.filter(({ time }) => withinMs > 0 && now - time.getTime() < withinMs);
  const asked = new Set((await readRepacks(context.repository, recent)).flatMap(({ packs }) => packs));
  const revisit: RepackOptions["revisit"] = async (wanted, work) => {
    await accounts.visit(new Map(), { streams: wanted.map((account) => `${account}/*`), shard }, async (one) => {
      await work({ ...context, ...one, mergeBudget: undefined });
      return { present: present.filter(({ account }) => account === one.account) };
    });
  };
  const isStored = (entry: StreamEntry): boolean => stored.has(keyOf(entry));
  const { moved, ...repacked } = await repackStreams(
    { ...context, turn: { since, now, withinMs, asked }, revisit, isStored },
    entries,
  );
  return {
    ...repacked,
    known: new Map([...known].map(([key, entry]) => [key, moved.get(key)?.entry ?? entry])),
    results: results.map((one) => {
      const again = moved.get(keyOf(one));
      if (again === undefined || one.status === "failed") return one;
      const isNew = ({ text }: Unexpected): boolean => one.unexpected.every((told) => told.text !== text);
      return { ...one, entry: again.entry, unexpected: [...one.unexpected, ...again.unexpected.filter(isNew)] };
    }),
  };
}
