import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { View } from "../plan/view.ts";

/** Checks that a stream still holds at least what it held when it last had a leader. */
export function lessThanBefore({ key, state }: StreamHealth, before: View): readonly string[] {
  const was = before.streams.find((one) => one.key === key)?.state?.lastSeq ?? null;
  if (was === null || state === null || state.lastSeq >= was) return [];
  return [`${key} ends at sequence ${state.lastSeq}, but ended at ${was} before`];
}
