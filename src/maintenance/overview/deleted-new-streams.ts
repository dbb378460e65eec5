import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { readReleases } from "../../repository/snapshots/releases.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

/** A stream that waits for its first backup or its first drill. */
export interface NewStream {
  readonly account: string;
  readonly stream: string;
  /** When the agent first saw it. Its targets count from then on. */
  readonly since: string;
  /** Never stored. It was backed up, and then deleted as expected. */
  readonly isDeleted?: true | undefined;
}

/**
 * The agent's list of new streams can outlive a stream. An expected deletion leaves no entry, so only its release shows
 * that the stream is not waiting for its first backup. Throws the store's errors.
 */
export async function markDeletedStreams(
  repository: Repository,
  newStreams: readonly NewStream[],
  { entries, patterns }: { readonly entries: readonly StreamEntry[]; readonly patterns: readonly string[] },
): Promise<readonly NewStream[]> {
  const stored = new Set(entries.map(keyOf));
  const candidates = newStreams.filter(streamMatcher(patterns)).filter((stream) => !stored.has(keyOf(stream)));
  if (candidates.length === 0) return newStreams;
  const writtenSince = new Date(Math.min(...candidates.map(({ since }) => Date.parse(since))));
  const releases = Map.groupBy(await readReleases(repository, writtenSince), keyOf);
  const isDeleted = ({ account, stream, since }: NewStream): boolean =>
    (releases.get(keyOf({ account, stream })) ?? []).some(({ writtenAt = "" }) => writtenAt >= since);
  const deleted = new Set(candidates.filter(isDeleted));
  return newStreams.map((stream) => (deleted.has(stream) ? { ...stream, isDeleted: true } : stream));
}
