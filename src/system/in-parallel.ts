/** Does something for every item, never more than `concurrency` at a time. The first failure ends it. */
export async function inParallel<Item>(
  items: readonly Item[],
  concurrency: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const waiting = items.values();
  const worker = async (): Promise<void> => {
    for (const item of waiting) await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, items.length) }, worker));
}

/** Does the work when it is its turn. It counts as `weight` works, by default one, and at most as the whole limit. */
export type Turns = <Result>(work: () => Promise<Result>, weight?: number) => Promise<Result>;

/** A limit that several callers share: never more than `concurrency` of their works run at a time. They begin in order. */
export function inTurns(concurrency: number): Turns {
  const waiting: { readonly share: number; readonly begin: () => void }[] = [];
  let free = concurrency;
  return async (work, weight = 1) => {
    const share = Math.min(weight, concurrency);
    if (waiting.length === 0 && share <= free) free -= share;
    else await new Promise<void>((begin) => waiting.push({ share, begin }));
    try {
      return await work();
    } finally {
      free += share;
      while (waiting[0] && waiting[0].share <= free) {
        free -= waiting[0].share;
        waiting.shift()?.begin();
      }
    }
  };
}

/** The results of `work` in the order of the items. While the caller uses one, the next `concurrency - 1` are under way. */
export async function* readAhead<Item, Result>(
  items: readonly Item[],
  concurrency: number | (() => number),
  work: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const limit = typeof concurrency === "number" ? () => concurrency : concurrency;
  const underWay: Promise<Result>[] = [];
  for (const item of items) {
    const result = work(item);
    // A failure is met in its turn, if that comes.
    result.catch(() => {});
    underWay.push(result);
    while (underWay.length >= Math.max(1, limit())) yield await (underWay.shift() as Promise<Result>);
  }
  for (const result of underWay) yield await result;
}
