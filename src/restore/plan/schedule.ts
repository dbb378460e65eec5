import type { StreamConfig } from "../../jetstream/api-types.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";

/** What the order of a stream depends on. */
export interface Scheduled {
  /** Under the name that it gets. */
  readonly config: StreamConfig;
  /** Streams with a higher one are finished before this one begins. */
  readonly priority: number;
}

/**
 * Groups streams by priority, highest first. An origin has at least the priority of its copies, and comes before them.
 * Pure.
 */
export function inStages<Item extends Scheduled>(items: readonly Item[]): Item[][] {
  const ordered = restoreOrder(items);
  const priorities = new Map(ordered.map(({ config, priority }) => [config.name, priority]));
  const priorityOf = ({ config }: Item): number => priorities.get(config.name) ?? 0;
  for (const copy of ordered.toReversed()) {
    for (const name of originNames(copy.config)) {
      priorities.set(name, Math.max(priorities.get(name) ?? Number.NEGATIVE_INFINITY, priorityOf(copy)));
    }
  }
  return [...Map.groupBy(ordered, priorityOf)].sort(([one], [other]) => other - one).map(([, stage]) => stage);
}

/**
 * Works on the items of a stage in their order, as many at once as their weights allow. A copy waits until its origins
 * are done. `work` must not throw.
 */
export async function runStage<Item extends Scheduled & { readonly weight: number }>(
  stage: readonly Item[],
  capacity: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const running = new Set<Item>();
  let ended = Promise.withResolvers<void>();
  const mustWait = (item: Item): boolean => {
    const origins = originNames(item.config);
    const used = [...running].reduce((sum, { weight }) => sum + weight, item.weight);
    return running.size > 0 && (used > capacity || [...running].some(({ config }) => origins.includes(config.name)));
  };
  for (const item of stage) {
    while (mustWait(item)) await ended.promise;
    running.add(item);
    void work(item).finally(() => {
      running.delete(item);
      ended.resolve();
      ended = Promise.withResolvers();
    });
  }
  while (running.size > 0) await ended.promise;
}

/**
 * Sorts streams so that origins come before the streams that mirror or source them: a mirror without its origin would
 * find nothing, or the wrong sequences. Streams in a cycle keep their order. Pure.
 */
export function restoreOrder<T extends { readonly config: StreamConfig }>(streams: readonly T[]): T[] {
  return originsFirst(
    streams,
    ({ config }) => config.name,
    ({ config }) => originNames(config),
  );
}

/** Names of the streams of the same account that a stream copies from. */
export function originNames(config: StreamConfig): string[] {
  const local = [...(config.mirror ? [config.mirror] : []), ...(config.sources ?? [])].filter(
    (source) => !source.external,
  );
  return local.map((source) => source.name);
}
