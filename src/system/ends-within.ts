import { type Context, clockOf } from "./context.ts";

/**
 * Waits for the work, but no longer than `ms` by the context's clock. Returns whether it has ended. Throws what it throws
 * in that time. A cancellation does not end the wait, because callers use it to let cancelled work clean up.
 */
export async function endsWithin(work: Promise<unknown>, ms: number, context: Context = {}): Promise<boolean> {
  const late = Promise.withResolvers<boolean>();
  const cancel = clockOf(context).after(ms, () => late.resolve(false));
  try {
    return await Promise.race([work.then(() => true), late.promise]);
  } finally {
    cancel();
  }
}
