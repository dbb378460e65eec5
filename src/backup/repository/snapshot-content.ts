import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StreamInRun } from "./account-backup.ts";
import type { FailedStream } from "./account-streams.ts";
import type { MissingStreams } from "./missing-streams.ts";
import type { AccountWork, FailedAccount, Visited } from "./named-accounts.ts";

/**
 * The stream entries of a new snapshot. Invariant: only a release removes an entry. A stream that has failed, has
 * vanished or was not selected keeps its last backup. `started`: the start of the run. Pure.
 */
export function buildSnapshotEntries(
  lastEntries: ReadonlyMap<string, StreamEntry>,
  results: readonly StreamInRun[],
  { released, vanished, inherited }: MissingStreams,
  started: string,
): readonly StreamEntry[] {
  const entries = new Map(lastEntries);
  for (const entry of released) entries.delete(keyOf(entry));
  for (const entry of vanished) entries.set(keyOf(entry), { ...entry, vanishedAt: entry.vanishedAt ?? started });
  for (const result of results) {
    if (result.status !== "stored") continue;
    const { entry } = result;
    const missed = inherited.get(keyOf(entry))?.concat(entry.missed ?? []);
    entries.set(keyOf(entry), missed ? { ...entry, missed } : entry);
  }
  return [...entries.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
}

/** The failures, losses and warnings that a snapshot records. Pure. */
export function collectRunFindings(
  { failedAccounts, done }: Visited<AccountWork>,
  results: readonly StreamInRun[],
  missing: MissingStreams,
): readonly Unexpected[] {
  return [
    ...failedAccounts.map(describeFailedAccount),
    ...missing.newLosses,
    ...done.flatMap(({ unlisted }) => unlisted ?? []),
    ...missing.restartWarnings,
    ...results.flatMap((result) => (result.status === "failed" ? describeFailedStream(result) : result.unexpected)),
  ];
}

function describeFailedAccount({ account, error }: FailedAccount): Unexpected {
  return { account, stream: "*", code: "failed", text: error.message };
}

function describeFailedStream({ account, stream, error }: FailedStream): Unexpected {
  const isNotLoaded = error.code === "STREAM_NOT_LOADED";
  // A retry cannot help here, so the status has to repeat the remedy.
  const remedy = (error.code === "SNAPSHOT_UNSUPPORTED" || error.code === "MIRROR_CORRUPT") && { hint: error.hint };
  return { account, stream, code: "failed", text: error.message, ...(isNotLoaded && { isNotLoaded }), ...remedy };
}

/**
 * The accounts whose streams are all in the snapshot, or "*" for a whole site. Site detection uses this: if such an
 * account later shows an old stream that the snapshot lacks, the servers are another site. Pure.
 */
export function fullyCoveredAccounts(
  { present, failedAccounts, done }: Visited<AccountWork>,
  entries: readonly StreamEntry[],
  { shard, isSite }: { readonly shard: Shard | undefined; readonly isSite: boolean },
): readonly string[] {
  const storedKeys = new Set(entries.map(keyOf));
  const omittedStreams = present.filter((stream) => isInShard(stream, shard) && !storedKeys.has(keyOf(stream)));
  const unlistedAccounts = done.flatMap(({ unlisted }) => unlisted ?? []);
  const incomplete = new Set([...omittedStreams, ...failedAccounts, ...unlistedAccounts].map(({ account }) => account));
  if (isSite && incomplete.size === 0) return ["*"];
  return [...new Set(present.map(({ account }) => account))].filter((account) => !incomplete.has(account));
}
