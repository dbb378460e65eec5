/**
 * Lets callers share the runs of a reading. Each gets a run that begins after its call. One runs at a time, and
 * all who call meanwhile get the next one.
 */
export function sharedRun<Value>(run: () => Promise<Value>): () => Promise<Value> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<Value> | undefined;
  const begin = (): Promise<Value> => {
    next = undefined;
    return run();
  };
  return () => {
    next ??= last.then(begin, begin);
    last = next;
    return next;
  };
}
