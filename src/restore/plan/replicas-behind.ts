import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterInfo, ConsumerInfo, ReplicaInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { keepsUp } from "../../jetstream/keeps-up.ts";
import { nameList } from "../../text/text.ts";
import { consumerNames } from "./consumer-names.ts";

/** How long to wait for replicas, in ms. All streams of a run share it, so that hundreds of waits do not add up. */
export interface WaitBudget {
  leftMs: number;
  /** Streams that wait at the same time use it up only once. Ms since 1970. */
  countedUntil?: number;
}

/** Enough to copy a few GB from one server to another. */
export const replicaWait = (): WaitBudget => ({ leftMs: 15_000 });

/** Publishers wait for a merge, so it allows only what the size explains, at 5 MB a second. */
export const mergeWait = (bytes: number): WaitBudget => ({ leftMs: Math.min(600_000, 15_000 + bytes / 5_000) });

const pauseMs = 250;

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
  { signal, onWait }: { readonly signal?: AbortSignal | undefined; readonly onWait?: (() => unknown) | undefined } = {},
): Promise<string | undefined> {
  // After a wait, check twice: a replica receives an entry shortly before it applies it.
  for (let [waited, right] = [false, 0]; ; waited = true) {
    const started = Date.now();
    const info = await api.streamInfo(stream);
    if ((info.cluster?.replicas ?? []).length === 0) return undefined;
    const { consumers } = await api.consumers(stream);
    const { text, worthWaiting } = replicaLag(info, consumers);
    right = text === undefined ? right + 1 : 0;
    if (right > (waited ? 1 : 0)) return undefined;
    const over = wait.leftMs <= 0 || signal?.aborted === true;
    if (over || (text !== undefined && !worthWaiting)) return text;
    if (!waited) onWait?.();
    await sleep(pauseMs);
    wait.leftMs -= Date.now() - Math.max(started, wait.countedUntil ?? 0);
    wait.countedUntil = Date.now();
  }
}

/**
 * Waits until a restored stream can take messages: a publisher gets no answer while most replicas lack the older ones.
 * Gives up in silence when the time is over.
 */
export async function awaitQuorum(api: JetStreamApi, stream: string, { leftMs }: WaitBudget): Promise<void> {
  for (let [until, pause] = [Date.now() + leftMs, 10]; Date.now() < until; pause = Math.min(pauseMs, pause * 1.3)) {
    const { cluster, config } = await api.streamInfo(stream);
    const current = (cluster?.replicas?.length ?? 0) - followersBehind(cluster).length;
    if (cluster?.leader && current >= Math.floor((config.num_replicas ?? 1) / 2)) return;
    await sleep(pause);
  }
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
  if (lateConsumers.length > 0) parts.push(`the replicas of ${consumerNames(lateConsumers)}`);
  return {
    text:
      `${parts.join(" and ")} have not caught up yet: until they have, the loss of ${cluster?.leader ?? "the leader"} can lose ` +
      "restored data; watch them with relight cluster status",
    worthWaiting: all.some(({ offline }) => !offline),
  };
}

function followersBehind(cluster: ClusterInfo | null | undefined): readonly ReplicaInfo[] {
  return (cluster?.replicas ?? []).filter(
    ({ current, offline = false, active, lag = 0 }) =>
      !keepsUp({ current, offline, activeMs: active > 0 ? active / 1e6 : null, lag }),
  );
}
