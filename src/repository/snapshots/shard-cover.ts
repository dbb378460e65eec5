// Shard i/n has the streams whose hash is i modulo n. The number of shards can change between backups, so these functions
// also compare shards of different counts. A "cover" is a set of shards that together have every stream of another one.
import { type Shard, shardText } from "./shard.ts";

/** What has the streams of a shard, or all streams if `shard` is undefined: a snapshot, a report or a log object. */
export interface OfShard {
  readonly shard?: Shard | undefined;
}

const allStreams: Shard = { index: 0, count: 1 };

const commonDivisor = (a: number, b: number): number => (b === 0 ? a : commonDivisor(b, a % b));

/** Whether a stream can belong to both: 1/2 overlaps 1/4 and 3/4, and every shard of three. Pure. */
export function overlaps(shard: Shard = allStreams, other: Shard = allStreams): boolean {
  const divisor = commonDivisor(shard.count, other.count);
  return shard.index % divisor === other.index % divisor;
}

/** Whether every stream of `part` belongs to `whole`. Pure. */
export const isWithin = (part: Shard = allStreams, whole: Shard = allStreams): boolean =>
  part.count % whole.count === 0 && overlaps(part, whole);

export const shardKey = ({ shard = allStreams }: OfShard): string => shardText(shard);

/** Collects shards until they have every stream of a wanted one between them. */
export class ShardCover {
  readonly #wanted: Shard;
  readonly #byCount = new Map<number, Set<number>>();
  isComplete = false;

  constructor(wanted: Shard = allStreams) {
    this.#wanted = wanted;
  }

  /** Returns false for a shard that adds nothing. */
  add(shard: Shard = allStreams): boolean {
    const { index, count } = shard;
    const indexes = this.#byCount.get(count) ?? new Set();
    if (this.isComplete || indexes.has(index) || !overlaps(shard, this.#wanted)) return false;
    this.#byCount.set(count, indexes.add(index));
    // Only shards of the same count are combined. For example, 1/2 is covered by two shards of four, or by all of three.
    const overlappingShards = count / commonDivisor(count, this.#wanted.count);
    this.isComplete = indexes.size === overlappingShards;
    return true;
  }
}

/**
 * The newest items that have each stream of `wanted` `times` times, as far as there are such items. Both lists are
 * oldest first. Pure.
 */
export function newestCover<Item extends OfShard>(
  items: readonly Item[],
  wanted?: Shard,
  times = 1,
): { readonly items: readonly Item[]; readonly isComplete: boolean } {
  const covers = Array.from({ length: times }, () => new ShardCover(wanted));
  const isComplete = (): boolean => covers.every((cover) => cover.isComplete);
  const selected: Item[] = [];
  for (let index = items.length - 1; index >= 0 && !isComplete(); index--) {
    const item = items[index] as Item;
    // An item counts only for the first cover that needs it.
    if (covers.some((cover) => cover.add(item.shard))) selected.push(item);
  }
  return { items: selected.reverse(), isComplete: isComplete() };
}
