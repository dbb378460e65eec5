import { isLongLivedConsumer } from "../../jetstream/held-consumer.ts";
import type { History } from "../../source/merge/history.ts";
import { applyMerge, type MergeOptions, mergeHistories } from "../../source/merge/merge-histories.ts";
import type { MergeSteps } from "./merge-steps.ts";

/**
 * The backups, followed by the streams that an unfinished merge has saved, oldest first. Throws what `steps` throws.
 *
 * A saved stream that lacks consumers may be what a cut-off restore has left. It has the lost messages already, so it
 * joins only after the consumers were set back for them.
 */
export async function withSaved(
  steps: MergeSteps,
  backedUp: History,
  saved: readonly History[],
  {
    select,
    mayHaveNewTimes,
    ...options
  }: Pick<MergeOptions, "select" | "mayHaveNewTimes" | "consumers" | "keepOrder" | "signal">,
): Promise<History> {
  const [first, ...later] = saved;
  if (!first) return backedUp;
  const lacking = later.findIndex((one, at) => lacksConsumerOf(saved[at] as History, one));
  const last = await Array.fromAsync(lacking < 0 ? [] : later.splice(lacking), (one) => steps.following(one));
  const newer = await steps.following(await mergeHistories([first, ...later], options));
  const merged = applyMerge(await steps.find(backedUp, newer, "saved", { select, mayHaveNewTimes }), newer);
  return await mergeHistories([merged, ...last], options);
}

function lacksConsumerOf(older: History, newer: History): boolean {
  const names = new Set(newer.consumers.map(({ name }) => name));
  return older.consumers.some(({ name, config }) => isLongLivedConsumer(config) && !names.has(name));
}
