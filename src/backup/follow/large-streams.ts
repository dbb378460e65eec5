import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { bytesAbove } from "../repository/bytes-above.ts";

/** The first backup of larger streams has a run of its own, as all streams of a run are safe only when it ends. */
export const largeBytes = 64 * 1024 * 1024;

/**
 * The streams that a first snapshot leaves to later ones, so that the others are followed meanwhile. It keeps at least
 * one. The keys of `streams` are "ACCOUNT/STREAM". Throws the store's errors.
 */
export async function leftForLater(
  repository: Repository,
  streams: ReadonlyMap<string, StreamInfo>,
  shard: Shard | undefined,
): Promise<readonly string[]> {
  if (streams.size < 2 || [...streams.values()].every(({ state }) => state.bytes <= largeBytes)) return [];
  const known = await latestEntries(repository, undefined, shard);
  const sizes = [...streams].map(([key, info]) => ({
    key,
    bytes: bytesAbove(info, known.get(key)?.lastSequence ?? 0),
  }));
  const [, ...others] = sizes.sort((a, b) => a.bytes - b.bytes);
  return others.filter(({ bytes }) => bytes > largeBytes).map(({ key }) => key);
}
