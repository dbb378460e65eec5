import { ignoring } from "../../errors.ts";
import { applyMerge } from "../../source/merge/merge-histories.ts";
import type { EventContext } from "../../system/context.ts";
import type { SavedStream } from "../journal/safety/saved-stream.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { PlannedMerge } from "./planned-merge.ts";

/**
 * Compares a planned swap with its inputs before publishers are blocked. `saved`: an early safety backup, which is quicker
 * to read than the live stream. If the stream has changed since the plan, the swap may plan again, so the comparison after
 * the block decides. Throws what {@link MergeCheck} throws.
 */
export async function compareAhead(
  context: EventContext<StreamRestoreEvent>,
  { check, merge, merged, live, config, followsOrigin }: PlannedMerge,
  saved: SavedStream | undefined,
): Promise<void> {
  if (!live) return;
  const totalBytes = merge.older.description.storedBytes;
  const onProgress = (fraction: number): void =>
    context.onEvent?.({ kind: "checking", stream: config.name, bytes: Math.round(fraction * totalBytes), totalBytes });
  const history = saved?.created === live.info.created && !followsOrigin ? await saved.history() : undefined;
  const state = history ? { merged: applyMerge(merge, history), live: [history] } : { merged, live: [live] };
  await check.requireUnlessChanged(context, state, onProgress).catch(ignoring("SOURCE_CHANGED", "STREAM_NOT_FOUND"));
}
