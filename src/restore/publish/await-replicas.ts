import { setTimeout as sleep } from "node:timers/promises";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

const timeoutMs = 15_000;
const pauseMs = 300;

/**
 * Waits up to 15 s until the replicas of a stream have caught up, and checks twice, because a replica receives a change
 * shortly before it applies it. A consumer that starts on a replica with a deleted message counts that message forever.
 */
export async function awaitReplicas(api: JetStreamApi, stream: string): Promise<void> {
  const until = Date.now() + timeoutMs;
  for (let right = 0; right < 2 && Date.now() < until; ) {
    const { cluster } = await api.streamInfo(stream);
    const others = cluster?.replicas ?? [];
    if (others.length === 0) return;
    right = others.every(({ current, lag }) => current && (lag ?? 0) === 0) ? right + 1 : 0;
    await sleep(pauseMs);
  }
}
