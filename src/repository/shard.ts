import type { StreamEntry } from "./snapshot.ts";

/** One of `count` processes that share the streams among them. `index` counts from 0. See docs/design/shards.md. */
export interface Shard {
  readonly index: number;
  readonly count: number;
}

type Named = Pick<StreamEntry, "account" | "stream">;

export const mostShards = 1_000;

/** Parses "2/4". Returns undefined for anything else, also for "4/4". */
export function parseShard(text: string): Shard | undefined {
  const [, index, count] = (/^\s*(\d{1,4})\/(\d{1,4})\s*$/.exec(text) ?? []).map(Number);
  return index !== undefined && count !== undefined && index < count && count <= mostShards
    ? { index, count }
    : undefined;
}

export const shardText = ({ index, count }: Shard): string => `${index}/${count}`;

/**
 * The index of the shard that backs a stream up: FNV-1a of the UTF-16 units of "ACCOUNT/STREAM", with MurmurHash3's
 * final mix. It must never change, because shards of different releases run side by side.
 */
export function shardOf({ account, stream }: Named, count: number): number {
  const key = `${account}/${stream}`;
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) % count;
}

/** Without a shard, a process has every stream. */
export const isInShard = (stream: Named, shard: Shard | undefined): boolean =>
  shard === undefined || shardOf(stream, shard.count) === shard.index;
