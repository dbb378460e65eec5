import type { StreamConfig } from "../../jetstream/api-types.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";
import { originNames } from "../plan/schedule.ts";

/** One piece of a restore: a stream, or some streams of one account that are planned together. */
export interface Task {
  /** Unique within a list. */
  readonly key: string;
  /** Its dependencies: the origins that it mirrors or sources. Unknown keys are ignored, and cycles are broken. */
  readonly after: readonly string[];
  /** Tasks with a higher priority finish before this one starts. Default: 0. */
  readonly priority?: number | undefined;
  /** How much of the capacity it takes. A task that needs more than there is runs alone. Default: 1. */
  readonly weight?: number | undefined;
  /** Tasks that name the same account never run at the same time. */
  readonly account?: string | undefined;
}

export interface Schedule<Item extends Task> {
  readonly capacity: number;
  /**
   * An external dependency, such as another shard. Called once the task's origins are done. A waiting task uses no
   * capacity and blocks only its own copies, because two shards could otherwise deadlock. Undefined: no wait.
   */
  readonly waitFor?: ((task: Item) => Promise<void> | undefined) | undefined;
  readonly work: (task: Item) => Promise<void>;
}

/** The key and dependencies of a stream within its account. `config` has the restored stream's name. Pure. */
export const streamTask = (config: StreamConfig): Pick<Task, "key" | "after"> => ({
  key: config.name,
  after: originNames(config),
});

/** Priority inheritance: each task gets the highest priority among itself and all that depend on it. Pure. */
export function inheritedPriorities(tasks: readonly Task[]): ReadonlyMap<string, number> {
  const origins = new Map(tasks.map(({ key, after }) => [key, after]));
  const priorities = new Map<string, number>();
  for (const { key, priority = 0 } of tasks.toSorted((a, b) => (b.priority ?? 0) - (a.priority ?? 0))) {
    const queue = [key];
    for (const current of queue) {
      if (priorities.has(current) || !origins.has(current)) continue;
      priorities.set(current, priority);
      for (const origin of origins.get(current) ?? []) queue.push(origin);
    }
  }
  return priorities;
}

/** The sequential order: by priority, then origins before their copies, then as given. Pure. */
export function inOrder<Item extends Task>(tasks: readonly Item[]): Item[] {
  const priorities = inheritedPriorities(tasks);
  const priorityOf = ({ key }: Task): number => priorities.get(key) ?? 0;
  return originsFirst(
    tasks,
    ({ key }) => key,
    ({ after }) => after,
  ).sort((a, b) => priorityOf(b) - priorityOf(a));
}

/** A node of the dependency graph. `rank`: its position in {@link inOrder}. */
interface Slot<Item> {
  readonly task: Item;
  readonly rank: number;
  readonly priority: number;
  readonly copies: Slot<Item>[];
  pendingOrigins: number;
}

/**
 * Runs tasks concurrently, as far as their weights fit the capacity. Later tasks may overtake one that waits for an
 * origin or its account, but not one that waits for capacity, so a heavy task cannot starve.
 *
 * If `work` or `waitFor` throws, no further task starts, and the first error is thrown once all started ones have
 * ended.
 */
export async function runTasks<Item extends Task>(
  tasks: readonly Item[],
  { capacity, waitFor, work }: Schedule<Item>,
): Promise<void> {
  const ready: Slot<Item>[] = [];
  const running = new Set<Slot<Item>>();
  const errors: unknown[] = [];
  let stepsInFlight = 0;
  let stepEnded = Promise.withResolvers<void>();

  /** Runs a step in the background, and wakes the main loop when it ends. */
  const track = async (step: () => Promise<void>): Promise<void> => {
    stepsInFlight++;
    await step().catch((error: unknown) => errors.push(error));
    stepsInFlight--;
    stepEnded.resolve();
  };
  const enqueueByRank = (slot: Slot<Item>): void => {
    ready.splice(ready.findLastIndex(({ rank }) => rank < slot.rank) + 1, 0, slot);
  };
  const enqueueAfterWait = (slot: Slot<Item>): void => {
    void track(async () => {
      const externalWait = waitFor?.(slot.task);
      if (externalWait) await externalWait;
      enqueueByRank(slot);
    });
  };
  const execute = async (slot: Slot<Item>): Promise<void> => {
    running.add(slot);
    await work(slot.task);
    running.delete(slot);
    for (const copy of slot.copies) {
      copy.pendingOrigins--;
      if (copy.pendingOrigins === 0 && errors.length === 0) enqueueAfterWait(copy);
    }
  };
  const startReadyTasks = (): void => {
    while (errors.length === 0) {
      const next = nextToBegin(ready, [...running], capacity);
      if (!next) return;
      ready.splice(ready.indexOf(next), 1);
      void track(() => execute(next));
    }
  };

  for (const slot of buildGraph(tasks)) if (slot.pendingOrigins === 0) enqueueAfterWait(slot);
  while (stepsInFlight > 0 || (ready.length > 0 && errors.length === 0)) {
    startReadyTasks();
    await stepEnded.promise;
    stepEnded = Promise.withResolvers();
  }
  if (errors.length > 0) throw errors[0];
}

function buildGraph<Item extends Task>(tasks: readonly Item[]): Slot<Item>[] {
  const priorities = inheritedPriorities(tasks);
  const slots = new Map<string, Slot<Item>>();
  for (const [rank, task] of inOrder(tasks).entries()) {
    // Only earlier tasks count, which breaks a cycle.
    const origins = [...new Set(task.after)].flatMap((key) => slots.get(key) ?? []);
    const slot = { task, rank, priority: priorities.get(task.key) ?? 0, copies: [], pendingOrigins: origins.length };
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
  const busyAccounts = new Set(running.flatMap(({ task }) => task.account ?? []));
  const next = ready.find(({ task }) => task.account === undefined || !busyAccounts.has(task.account));
  if (!next || running.length === 0) return next;
  const totalWeight = [next, ...running].reduce((sum, { task }) => sum + (task.weight ?? 1), 0);
  const highestPriority = Math.max(ready[0]?.priority ?? 0, ...running.map(({ priority }) => priority));
  return totalWeight <= capacity && next.priority >= highestPriority ? next : undefined;
}
