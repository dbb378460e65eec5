import { originsFirst } from "../../../jetstream/origins-first.ts";

/** What the split needs to know of a stream. */
export interface SizedStream {
  /** "ACCOUNT/STREAM". */
  readonly key: string;
  readonly bytes: number;
  /** The keys of the streams that it copies from. They need not be among the streams. */
  readonly origins: readonly string[];
}

/** An empty stream takes about as long to restore as this many bytes do. */
const bytesPerStream = 256 * 1024;

const weightOf = (streams: readonly SizedStream[]): number =>
  streams.reduce((sum, { bytes }) => sum + bytes + bytesPerStream, 0);

/**
 * Gives each stream the index of a shard, so that all shards have about the same work. A copy stays with its origins,
 * unless they are too much for one shard and `keepsTogether` is off. It then never has a lower index than an origin, so
 * shards that start in their order cannot wait for each other in a circle. Pure.
 */
export function splitStreams(
  streams: readonly SizedStream[],
  count: number,
  { keepsTogether = false } = {},
): ReadonlyMap<string, number> {
  const share = weightOf(streams) / count;
  const loads = new Array<number>(count).fill(0);
  const indexes = new Map<string, number>();
  const place = (some: readonly SizedStream[], index: number): void => {
    for (const { key } of some) indexes.set(key, index);
    loads[index] = (loads[index] ?? 0) + weightOf(some);
  };
  const groups = relatedGroups(streams)
    .map((group) => ({ group, weight: weightOf(group) }))
    .sort((a, b) => b.weight - a.weight);
  const isCut = ({ group, weight }: (typeof groups)[number]): boolean =>
    !keepsTogether && group.length > 1 && weight > share;
  let index = 0;
  for (const unit of groups.filter(isCut).flatMap(({ group }) => inOrder(group))) {
    const load = loads[index] ?? 0;
    if (load > 0 && load + weightOf(unit) / 2 > share && index < count - 1) index++;
    place(unit, index);
  }
  for (const { group } of groups.filter((one) => !isCut(one))) place(group, loads.indexOf(Math.min(...loads)));
  return indexes;
}

/** Groups the streams that copy from each other, directly or through others. Pure. */
export function relatedGroups<Stream extends SizedStream>(streams: readonly Stream[]): Stream[][] {
  const byKey = new Map(streams.map((one) => [one.key, one]));
  const links = streams.flatMap((copy) => copy.origins.map((origin) => ({ origin, copy })));
  const copies = Map.groupBy(links, ({ origin }) => origin);
  const seen = new Set<Stream>();
  return streams.flatMap((first) => {
    if (seen.has(first)) return [];
    const group = new Set([first]);
    for (const one of group) {
      seen.add(one);
      for (const origin of one.origins.flatMap((key) => byKey.get(key) ?? [])) group.add(origin);
      for (const { copy } of copies.get(one.key) ?? []) group.add(copy);
    }
    return [[...group]];
  });
}

/** Origins first. Streams that copy from each other in a circle form one unit, with those that come between them. */
function inOrder(group: readonly SizedStream[]): SizedStream[][] {
  const ordered = originsFirst(
    group,
    ({ key }) => key,
    ({ origins }) => origins,
  );
  const places = new Map(ordered.map(({ key }, at) => [key, at]));
  const units: SizedStream[][] = [];
  let end = -1;
  for (const [at, one] of ordered.entries()) {
    if (at > end) units.push([]);
    units.at(-1)?.push(one);
    end = one.origins.reduce((last, key) => Math.max(last, places.get(key) ?? -1), end);
  }
  return units;
}
