import type { Repository } from "../repository/repository.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";

/** A search goes back and forth between two neighbours, and compares with an end of the stream. */
const maxCachedSegments = 4;

/** An LRU cache, newest last. All streams share it, so that thousands of streams need no more memory than one. */
const caches = new WeakMap<Repository, Map<string, Uint8Array>>();

/** Reads segments one at a time, and keeps the last few for the next lookup. Throws the repository's read errors. */
export async function* probeSegments(
  repository: Repository,
  segments: readonly Segment[],
): AsyncGenerator<readonly [Segment, Uint8Array]> {
  for (const segment of segments) {
    const key = `${segment.pack} ${segment.offset}`;
    const entries = caches.get(repository)?.get(key) ?? (await repository.readPiece(segment));
    const others = [...(caches.get(repository) ?? [])].filter(([cachedKey]) => cachedKey !== key);
    caches.set(repository, new Map([...others, [key, entries] as const].slice(-maxCachedSegments)));
    yield [segment, entries];
  }
}
