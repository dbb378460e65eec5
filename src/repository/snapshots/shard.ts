import { randomBytes } from "node:crypto";

/** One of `count` processes that share the streams among them. `index` counts from 0. See docs/design/shards.md. */
export interface Shard {
  readonly index: number;
  readonly count: number;
}

interface Named {
  readonly account: string;
  readonly stream: string;
}

export const maxShards = 999;

/** Parses "2/4". Returns undefined for anything else, also for "4/4". */
export function parseShard(text: string): Shard | undefined {
  const [, index, count] = (/^\s*(\d{1,3})\/(\d{1,3})\s*$/.exec(text) ?? []).map(Number);
  return index !== undefined && count !== undefined && index < count && count <= maxShards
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

/** Treats 0/1 as unsharded, so that its snapshots keep the format that every release reads. */
export const realShard = (shard: Shard | undefined): Shard | undefined => (shard?.count === 1 ? undefined : shard);

/**
 * The random part of a name: eight hexadecimal digits. For a shard it has four, and then the index and the count in
 * three digits each. So a listing shows which shard wrote an object.
 */
export function randomPart(shard?: Shard): string {
  const effective = realShard(shard);
  if (effective === undefined) return randomBytes(4).toString("hex");
  return (
    randomBytes(2).toString("hex") +
    [effective.index, effective.count].map((value) => String(value).padStart(3, "0")).join("")
  );
}

/** The shard in a name that ends with a {@link randomPart}, such as the id of a snapshot. */
export function shardOfId(id: string): Shard | undefined {
  // The pending notes of shards have the padding "ffffff" before the random part.
  const [, index, count] = /(?:^|-|-ffffff)[0-9a-f]{4}(\d{3})(\d{3})$/.exec(id) ?? [];
  return index === undefined ? undefined : parseShard(`${index}/${count}`);
}

/** For `JetStreamApi.streams`: which names of an account a shard asks for. Undefined: all. */
export const inShard = (account: string, shard: Shard | undefined): ((stream: string) => boolean) | undefined =>
  realShard(shard) && ((stream) => isInShard({ account, stream }, shard));
