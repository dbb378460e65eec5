import { type Shard, shardText } from "./shard.ts";

/** What has the streams of a shard, or all streams if `shard` is undefined: a snapshot, a report or a log object. */
export interface OfShard {
  readonly shard?: Shard | undefined;
}

const all: Shard = { index: 0, count: 1 };

const commonDivisor = (a: number, b: number): number => (b === 0 ? a : commonDivisor(b, a % b));

/** Whether a stream can belong to both: 1/2 overlaps 1/4 and 3/4, and every shard of three. Pure. */
export function overlaps(one: Shard = all, other: Shard = all): boolean {
  const divisor = commonDivisor(one.count, other.count);
  return one.index % divisor === other.index % divisor;
}

/** Whether every stream of `part` belongs to `whole`. Pure. */
export const isWithin = (part: Shard = all, whole: Shard = all): boolean =>
  part.count % whole.count === 0 && overlaps(part, whole);

export const shardKey = ({ shard = all }: OfShard): string => shardText(shard);

/** Collects shards until they have every stream of a wanted one between them. */
export class ShardCover {
  readonly #wanted: Shard;
  readonly #byCount = new Map<number, Set<number>>();
  isComplete = false;

  constructor(wanted: Shard = all) {
    this.#wanted = wanted;
  }

  /** Returns false for a shard that adds nothing. */
  add(shard: Shard = all): boolean {
    const { index, count } = shard;
    const seen = this.#byCount.get(count) ?? new Set();
    if (this.isComplete || seen.has(index) || !overlaps(shard, this.#wanted)) return false;
    this.#byCount.set(count, seen.add(index));
    this.isComplete = seen.size === count / commonDivisor(count, this.#wanted.count);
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
  const found: Item[] = [];
  for (let at = items.length - 1; at >= 0 && !isComplete(); at--) {
    const item = items[at] as Item;
    if (covers.some((cover) => cover.add(item.shard))) found.push(item);
  }
  return { items: found.reverse(), isComplete: isComplete() };
}
