import type { Repository } from "../repository/repository.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";

/** A search goes back and forth between two neighbours, and compares with an end of the stream. */
const maxCachedSegments = 4;

/** An LRU cache, newest last. All streams share it, so that thousands of streams need no more memory than one. */
const caches = new WeakMap<Repository, Map<string, Uint8Array>>();

/**
 * Reads segments one at a time, and keeps the last few for the next lookup. `isShared`: they may come from the cache of
 * whole packs. Throws the repository's read errors.
 */
export async function* probeSegments<Listed extends Segment>(
  repository: Repository,
  segments: readonly Listed[],
  { isShared = true } = {},
): AsyncGenerator<readonly [Listed, Uint8Array]> {
  const read = async (segment: Segment): Promise<Uint8Array> =>
    isShared
      ? await repository.readPiece(segment)
      : ((await Array.fromAsync(repository.readPieces([segment])))[0]?.[1] as Uint8Array);
  for (const segment of segments) {
    const key = `${segment.pack} ${segment.offset}`;
    const entries = caches.get(repository)?.get(key) ?? (await read(segment));
    const others = [...(caches.get(repository) ?? [])].filter(([cachedKey]) => cachedKey !== key);
    caches.set(repository, new Map([...others, [key, entries] as const].slice(-maxCachedSegments)));
    yield [segment, entries];
  }
}
