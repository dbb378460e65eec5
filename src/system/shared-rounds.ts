/**
 * Coalesces concurrent calls of an operation, as a group commit does. Each caller gets the result of a round that began
 * after its call, so the result is never staler than that of a call of its own.
 */
export function sharedRounds<Result>(operation: () => Promise<Result>): () => Promise<Result> {
  let previous: Promise<unknown> = Promise.resolve();
  let next: Promise<Result> | undefined;
  return () => {
    if (next) return next;
    next = previous.then(() => {
      next = undefined;
      return operation();
    });
    previous = next.catch(() => {});
    return next;
  };
}
