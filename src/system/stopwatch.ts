import { type Context, clockOf } from "./context.ts";

/** Starts now. The returned function tells the seconds since then. */
export function stopwatch(context: Context): () => number {
  const clock = clockOf(context);
  const start = clock.monotonic();
  return () => (clock.monotonic() - start) / 1_000;
}
