import type { ClusterInfo, ConsumerInfo, ReplicaInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { pause, until } from "../../system/until.ts";
import { nameList } from "../../text/text.ts";
import { formatConsumerNames } from "./consumer-names.ts";

/** How long to wait for replicas, in ms. All streams of a run share it, so that hundreds of waits do not add up. */
export interface WaitBudget {
  leftMs: number;
  /** Streams that wait at the same time use it up only once. By the monotonic clock. */
  countedUntil?: number;
}

export const replicaWait = (): WaitBudget => ({ leftMs: timings.replication.withinMs });

/** Publishers wait for a merge, so it allows only what the size explains, at 5 MB a second. */
export const mergeWait = (bytes: number): WaitBudget => ({
  leftMs: Math.min(600_000, timings.replication.withinMs + bytes / 5_000),
});

/**
 * Waits until the replicas of a restored stream and its consumers have caught up. A restore succeeds as soon as the
 * leader has everything: losing that server right afterwards loses the stream (or, seen once on 2.15, the positions of
 * its consumers).
 *
 * Returns a sentence about replicas that are still behind when the time is over. `onWait` is called once if it has to
 * wait.
 */
export async function replicasBehind(
  api: JetStreamApi,
  stream: string,
  wait: WaitBudget,
  context: Context & { readonly onWait?: (() => unknown) | undefined } = {},
): Promise<string | undefined> {
  const clock = clockOf(context);
  // After a wait, check twice: a replica receives an entry shortly before it applies it.
  for (let waited = false, right = 0; ; waited = true) {
    const started = clock.monotonic();
    const info = await retryUntilFound(api, () => api.streamInfo(stream), context);
    if ((info.cluster?.replicas ?? []).length === 0) return undefined;
    const { consumers } = await retryUntilFound(api, () => api.consumers(stream), context);
    const { text, worthWaiting } = replicaLag(info, consumers);
    right = text === undefined ? right + 1 : 0;
    if (right > (waited ? 1 : 0)) return undefined;
    const over = wait.leftMs <= 0 || context.signal?.aborted === true;
    if (over || (text !== undefined && !worthWaiting)) return text;
    if (!waited) context.onWait?.();
    await pause(uncancelled(context), timings.replication.everyMs);
    wait.leftMs -= clock.monotonic() - Math.max(started, wait.countedUntil ?? 0);
    wait.countedUntil = clock.monotonic();
  }
}

/**
 * Waits until a restored stream can take messages: a publisher gets no answer while most replicas lack the older ones.
 * Gives up in silence when the time is over.
 */
export async function awaitQuorum(
  api: JetStreamApi,
  stream: string,
  { leftMs }: WaitBudget,
  context: Context = {},
): Promise<void> {
  // Publishers wait meanwhile, so the pauses are short.
  const patience = { withinMs: leftMs, everyMs: 10, longestPauseMs: 50 };
  await until(
    uncancelled(context),
    patience,
    () => retryUntilFound(api, () => api.streamInfo(stream), context),
    hasQuorum,
  );
}

function hasQuorum({ cluster, config }: StreamInfo): boolean {
  const current = (cluster?.replicas?.length ?? 0) - followersBehind(cluster).length;
  return Boolean(cluster?.leader) && current >= Math.floor((config.num_replicas ?? 1) / 2);
}

/** Which replicas are behind, and whether waiting can help: not if all of them are offline. Pure. */
export function replicaLag(
  { cluster }: Pick<StreamInfo, "cluster">,
  consumers: readonly Pick<ConsumerInfo, "name" | "cluster">[],
): { readonly text: string | undefined; readonly worthWaiting: boolean } {
  const late = followersBehind(cluster);
  const lateConsumers = consumers.filter((consumer) => followersBehind(consumer.cluster).length > 0);
  const all = [...late, ...lateConsumers.flatMap((consumer) => followersBehind(consumer.cluster))];
  if (all.length === 0) return { text: undefined, worthWaiting: false };
  const parts: string[] = [];
  if (late.length > 0) parts.push(`the stream's replicas on ${nameList(late.map(({ name }) => name))}`);
  if (lateConsumers.length > 0) parts.push(`the replicas of ${formatConsumerNames(lateConsumers)}`);
  return {
    text: `${parts.join(" and ")} are ${all.every(({ offline }) => offline) ? "offline" : "still catching up or unreachable"}`,
    worthWaiting: all.some(({ offline }) => !offline),
  };
}

function followersBehind(cluster: ClusterInfo | null | undefined): readonly ReplicaInfo[] {
  return (cluster?.replicas ?? []).filter(
    ({ current, offline = false, active, lag = 0 }) =>
      !isReplicaCaughtUp({ current, offline, activeMs: active > 0 ? active / 1e6 : null, lag }),
  );
}
