import type { StreamConfig } from "../../jetstream/api-types.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";
import { originNames } from "../plan/schedule.ts";

/** One piece of a restore: a stream, or some streams of one account that are planned together. */
export interface Task {
  /** No two tasks of a list have the same one. */
  readonly key: string;
  /** The keys of its origins. Those that no task has are ignored. In a cycle, one task comes before its origin. */
  readonly after: readonly string[];
  /** Tasks with a higher one are finished before this one begins. Default: 0. */
  readonly priority?: number | undefined;
  /** How much of the capacity it takes. A task that needs more than there is runs alone. Default: 1. */
  readonly weight?: number | undefined;
  /** Tasks that name the same account never run at the same time. */
  readonly account?: string | undefined;
}

export interface Schedule<Item extends Task> {
  readonly capacity: number;
  /**
   * Asked when the task's origins are done. The task then waits for something outside, such as another shard. Meanwhile
   * it takes no capacity and holds back only its copies, or two shards could wait for each other. Undefined: no wait.
   */
  readonly waitFor?: ((task: Item) => Promise<void> | undefined) | undefined;
  readonly work: (task: Item) => Promise<void>;
}

/** The place of a stream among those of its account. `config` has the name that the stream gets. Pure. */
export const streamTask = (config: StreamConfig): Pick<Task, "key" | "after"> => ({
  key: config.name,
  after: originNames(config),
});

/** The priority of each task by its key: the highest of its own and those of its copies. Pure. */
export function inheritedPriorities(tasks: readonly Task[]): ReadonlyMap<string, number> {
  const origins = new Map(tasks.map(({ key, after }) => [key, after]));
  const priorities = new Map<string, number>();
  for (const { key, priority = 0 } of tasks.toSorted((a, b) => (b.priority ?? 0) - (a.priority ?? 0))) {
    const reached = [key];
    for (const one of reached) {
      if (priorities.has(one) || !origins.has(one)) continue;
      priorities.set(one, priority);
      for (const origin of origins.get(one) ?? []) reached.push(origin);
    }
  }
  return priorities;
}

/** The order in which tasks begin one at a time: by priority, origins before their copies, else as given. Pure. */
export function inOrder<Item extends Task>(tasks: readonly Item[]): Item[] {
  const priorities = inheritedPriorities(tasks);
  const priorityOf = ({ key }: Task): number => priorities.get(key) ?? 0;
  return originsFirst(
    tasks,
    ({ key }) => key,
    ({ after }) => after,
  ).sort((a, b) => priorityOf(b) - priorityOf(a));
}

/** A task with its place in one run. */
interface Slot<Item> {
  readonly task: Item;
  readonly rank: number;
  readonly priority: number;
  readonly copies: Slot<Item>[];
  openOrigins: number;
}

/**
 * Runs tasks, as many at once as their weights allow. A task that waits for an origin or for its account lets later ones
 * pass. One that waits for capacity does not, so that a heavy one gets its turn.
 *
 * If `work` or `waitFor` throws, nothing more begins, and this throws that error once all that has begun has ended.
 */
export async function runTasks<Item extends Task>(
  tasks: readonly Item[],
  { capacity, waitFor, work }: Schedule<Item>,
): Promise<void> {
  const ready: Slot<Item>[] = [];
  const running = new Set<Slot<Item>>();
  const errors: unknown[] = [];
  let underWay = 0;
  let changed = Promise.withResolvers<void>();
  const track = async (step: () => Promise<void>): Promise<void> => {
    underWay++;
    await step().catch((error: unknown) => errors.push(error));
    underWay--;
    changed.resolve();
  };
  const enqueue = (slot: Slot<Item>): void => {
    ready.splice(ready.findLastIndex(({ rank }) => rank < slot.rank) + 1, 0, slot);
  };
  const release = (slot: Slot<Item>): void => {
    void track(async () => {
      const outside = waitFor?.(slot.task);
      if (outside) await outside;
      enqueue(slot);
    });
  };
  const begin = async (slot: Slot<Item>): Promise<void> => {
    running.add(slot);
    await work(slot.task);
    running.delete(slot);
    for (const copy of slot.copies) if (--copy.openOrigins === 0 && errors.length === 0) release(copy);
  };
  for (const slot of slotsOf(tasks)) if (slot.openOrigins === 0) release(slot);
  for (; underWay > 0 || (ready.length > 0 && errors.length === 0); changed = Promise.withResolvers()) {
    while (errors.length === 0) {
      const next = nextToBegin(ready, [...running], capacity);
      if (!next) break;
      ready.splice(ready.indexOf(next), 1);
      void track(() => begin(next));
    }
    await changed.promise;
  }
  if (errors.length > 0) throw errors[0];
}

function slotsOf<Item extends Task>(tasks: readonly Item[]): Slot<Item>[] {
  const priorities = inheritedPriorities(tasks);
  const slots = new Map<string, Slot<Item>>();
  for (const [rank, task] of inOrder(tasks).entries()) {
    // Only earlier tasks count, which breaks a cycle.
    const origins = [...new Set(task.after)].flatMap((key) => slots.get(key) ?? []);
    const slot = { task, rank, priority: priorities.get(task.key) ?? 0, copies: [], openOrigins: origins.length };
    for (const origin of origins) origin.copies.push(slot);
    slots.set(task.key, slot);
  }
  return [...slots.values()];
}

function nextToBegin<Item extends Task>(
  ready: readonly Slot<Item>[],
  running: readonly Slot<Item>[],
  capacity: number,
): Slot<Item> | undefined {
  const busy = new Set(running.flatMap(({ task }) => task.account ?? []));
  const next = ready.find(({ task }) => task.account === undefined || !busy.has(task.account));
  if (!next || running.length === 0) return next;
  const used = [next, ...running].reduce((sum, { task }) => sum + (task.weight ?? 1), 0);
  const highest = Math.max(ready[0]?.priority ?? 0, ...running.map(({ priority }) => priority));
  return used <= capacity && next.priority >= highest ? next : undefined;
}
