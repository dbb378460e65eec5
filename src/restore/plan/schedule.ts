import type { StreamConfig } from "../../jetstream/api-types.ts";
import { originNames, restoreOrder } from "./restore-order.ts";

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
