import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { controllerWarnings } from "./controller-warnings.ts";
import { liveContent } from "./live-content.ts";
import { copiesNow, ignoreUnlessCancelled } from "./live-copies.ts";
import { isOrdered } from "./plan-consumers.ts";
import { type PreparedRestore, withContent } from "./prepare-restore.ts";
import { roomWarnings } from "./required-space.ts";
import { workerWarnings } from "./workers-in-use.ts";

/** Plans a replacement again with what the live stream holds, and with who reads it. Throws CANCELLED. */
export async function withLiveContent(
  api: JetStreamApi,
  prepared: PreparedRestore,
  existing: StreamInfo,
  signal?: AbortSignal,
): Promise<PreparedRestore> {
  const content = await liveContent(api, existing, prepared, signal).catch(ignoreUnlessCancelled);
  const { name } = existing.config;
  const listed = existing.state.consumer_count > 0 ? await api.consumers(name).catch(ignoreUnlessCancelled) : undefined;
  const consumers = listed?.consumers ?? [];
  const workers = [
    ...(await workerWarnings(api, existing.config, consumers)),
    ...controllerWarnings(api),
    ...roomWarnings(api, existing, prepared.facts),
  ];
  const hasOrdered = consumers.some(({ config }) => isOrdered({ config }) && !isOwnConsumer(config));
  const live = { ...prepared.live, existing, content, workers, hasOrdered };
  return withContent({ ...prepared, live }, prepared.content);
}

/** Plans a replacement again if the live stream has changed since it was planned. Throws what the API throws. */
export async function withContentNow(
  api: JetStreamApi,
  prepared: PreparedRestore,
  signal?: AbortSignal,
): Promise<PreparedRestore> {
  const before = prepared.live.existing?.state;
  const now = before && (await api.findStream(prepared.plan.stream));
  if (!now || (now.state.last_seq === before.last_seq && now.state.messages === before.messages)) return prepared;
  return await withLiveContent(api, prepared, now, signal);
}

/**
 * Plans a restore again with what its copies have by now. Call it once the origin is gone: they cannot move then.
 * `lastSequence`: of the stream that was deleted. Throws CANCELLED.
 */
export async function withCopiesNow(
  api: JetStreamApi,
  prepared: PreparedRestore,
  lastSequence: number | undefined,
  signal?: AbortSignal,
): Promise<PreparedRestore> {
  const { live } = prepared;
  if (live.copies.length === 0) return prepared;
  const state = live.existing && { ...live.existing.state, last_seq: lastSequence ?? live.existing.state.last_seq };
  const existing = live.existing && state && { ...live.existing, state };
  const copies = await copiesNow(api, live.copies, signal);
  return withContent({ ...prepared, live: { ...live, existing, copies } }, prepared.content);
}
