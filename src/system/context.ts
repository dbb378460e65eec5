import { RelightError } from "../errors.ts";
import { type Clock, systemClock } from "./clock.ts";

/** What a long call gets beside its request: how it is cancelled, and what time it is. */
export interface Context {
  readonly signal?: AbortSignal | undefined;
  /** The host's clock, unless a test gives its own. */
  readonly clock?: Clock | undefined;
}

/** The context of a call that also tells how far it is. */
export interface EventContext<Event> extends Context {
  readonly onEvent?: ((event: Event) => void) | undefined;
}

/** The context of work that goes on until it is stopped. */
export interface EndlessContext extends Context {
  readonly signal: AbortSignal;
}

export const clockOf = ({ clock }: Context): Clock => clock ?? systemClock;

export const currentDate = (context: Context = {}): Date => new Date(clockOf(context).now());

/** For work that has to be finished even after a cancellation, such as opening a blocked stream. */
export const uncancelled = <Given extends Context>(context: Given): Given => ({ ...context, signal: undefined });

/** Throws CANCELLED if the call was cancelled. */
export function throwIfCancelled({ signal }: Context): void {
  if (signal?.aborted) throw new RelightError("CANCELLED", "cancelled", { cause: signal.reason });
}

/** Waits for work that takes no signal, such as a store's. Throws CANCELLED at once, and leaves the work behind. */
export async function unlessCancelled<Result>(context: Context, work: Promise<Result>): Promise<Result> {
  const cancelled = Promise.withResolvers<void>();
  const cancel = (): void => cancelled.resolve();
  context.signal?.addEventListener("abort", cancel);
  try {
    await Promise.race([work, context.signal?.aborted || cancelled.promise]);
    throwIfCancelled(context);
    return await work;
  } finally {
    context.signal?.removeEventListener("abort", cancel);
  }
}
