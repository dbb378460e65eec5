import { type Context, clockOf, throwIfCancelled } from "./context.ts";

/** How long to keep asking, and how often. */
export interface Patience {
  readonly withinMs: number;
  readonly everyMs: number;
  /** If given, each pause is twice the one before, up to this. */
  readonly longestPauseMs?: number;
}

/** Waits for `ms`. Throws CANCELLED as soon as the call is cancelled. */
export async function pause(context: Context, ms: number): Promise<void> {
  await clockOf(context).sleep(ms, context.signal);
  throwIfCancelled(context);
}

/** A signal that is aborted after `ms`, for calls that take no time-out. It does not keep the process alive. */
export function timeoutSignal(context: Context, ms: number): AbortSignal {
  const late = new AbortController();
  const abort = (): void => late.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  clockOf(context).after(ms, abort, { inBackground: true });
  return late.signal;
}

/**
 * Asks until an answer is the awaited one or the time is over, and returns the last answer. It asks at least once.
 * Throws what `ask` throws, and CANCELLED.
 */
export async function until<Answer>(
  context: Context,
  patience: Patience,
  ask: () => Promise<Answer>,
  isAwaited: (answer: Answer) => boolean = Boolean,
): Promise<Answer> {
  const clock = clockOf(context);
  const end = clock.monotonic() + patience.withinMs;
  for (let pauseMs = patience.everyMs; ; pauseMs = Math.min(2 * pauseMs, patience.longestPauseMs ?? pauseMs)) {
    const answer = await ask();
    const leftMs = end - clock.monotonic();
    if (isAwaited(answer) || leftMs <= 0) return answer;
    await pause(context, Math.min(pauseMs, leftMs));
  }
}

/** Repeats the work while it fails with a passing error. Throws the last error when the time is over. */
export async function retry<Result>(
  context: Context,
  patience: Patience,
  work: () => Promise<Result>,
  isPassing: (error: unknown) => boolean,
): Promise<Result> {
  const attempt = async (): Promise<PromiseSettledResult<Result>> => (await Promise.allSettled([work()]))[0];
  const last = await until(context, patience, attempt, (one) => one.status === "fulfilled" || !isPassing(one.reason));
  if (last.status === "rejected") throw last.reason;
  return last.value;
}
