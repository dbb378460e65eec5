import { hintOf, ignoring, isRelightError, RelightError } from "../../../errors.ts";
import { Flag } from "../../../hints/flag.ts";
import { hintWith } from "../../../hints/hint.ts";
import { suggested } from "../../../hints/shell-command.ts";
import { gotNoAnswer, hasErrCode } from "../../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { ConsumerInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { timings } from "../../../jetstream/timings.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { type Context, clockOf, uncancelled } from "../../../system/context.ts";
import { retry } from "../../../system/until.ts";
import { countText } from "../../../text/text.ts";
import type { Choices } from "../../plan/choices.ts";
import { recreatedConsumer } from "../../send/publish/recreate-consumers.ts";
import { outdatedSwapError } from "../../swap/swap-errors.ts";

/** A new consumer delivers nothing until it has its position. After a kill, it starts by its deliver policy. */
const pausedMs = 60_000;

/**
 * Moves a consumer by the server's reset, and creates it first if it is missing. `seen`: the stream in the plan. Returns
 * notes for the result. Throws PLAN_OUTDATED, RESTORE_FAILED, and what the API throws.
 */
export async function resetConsumer(
  context: Context,
  api: JetStreamApi,
  seen: StreamInfo,
  move: ConsumerMove,
): Promise<readonly string[]> {
  const { name: stream } = seen.config;
  const { name, position, kept } = move;
  const now = await api.streamInfo(stream);
  if (now.created !== seen.created || now.state.last_seq < seen.state.last_seq) throw outdatedSwapError(stream);
  const live = await findConsumer(api, stream, name);
  if ((live === undefined) !== (move.from === null)) throw outdatedSwapError(stream);
  if (live && kept && live.delivered.stream_seq >= kept.least) {
    return [`consumer "${name}" had already reached the target position and was not reset`];
  }
  if (!live) await createPaused(context, api, now, move);
  try {
    const reset = (): Promise<ConsumerInfo & { readonly reset_seq?: number }> =>
      api.request(`CONSUMER.RESET.${stream}.${name}`, { seq: position + 1 });
    // In a cluster, nobody listens until the consumer has a leader.
    const answer = await retry(uncancelled(context), timings.election, reset, gotNoAnswer);
    if (answer.reset_seq !== position + 1) throw notMoved(stream, move, answer.reset_seq);
  } catch (error) {
    // It would start by its deliver policy.
    if (!live) await api.request(`CONSUMER.DELETE.${stream}.${name}`).catch(ignoring());
    throw error;
  }
  // A client that has lost its consumer may wait for a missed heartbeat, or have ended.
  if (!live)
    return [
      ...(await resume(api, stream, move)),
      "restart the consumer's clients if they receive no messages within a minute",
    ];
  return goneOnNotes(move, live);
}

/** Adds the command for a swap to the error of a failed reset. Pure. */
export function withSwapOffer(error: unknown, stream: string, choices: Choices): unknown {
  const { consumer, keepOrder, safetyDirectory } = choices;
  const isServerFailure = isRelightError(error, "API_ERROR", "RESTORE_FAILED", "PERMISSION_DENIED");
  if (!consumer || !(isServerFailure || gotNoAnswer(error))) return error;
  const typed = [Flag.noAppend, ...(keepOrder ? [Flag.keepOrder] : [])];
  const command = suggested`relight undo ${stream} --consumer ${consumer.name} --at ${consumer.at} --safety-dir ${safetyDirectory} ${{ typed }}`;
  const offer = "Alternatively, rebuild the stream. This keeps all messages but temporarily rejects publishes:";
  return new RelightError(error.code, `failed to reset consumer "${consumer.name}": ${error.message}`, {
    cause: error,
    context: error.context,
    hint: hintWith`${hintOf(error)} ${offer} ${command}`,
  });
}

/** What a consumer repeats beyond its plan. `last`: the consumer just before it was moved. Pure. */
export function goneOnNotes({ name, kept, from }: ConsumerMove, last: ConsumerInfo | undefined): readonly string[] {
  const more = kept || !last ? 0 : last.delivered.stream_seq - (from ?? 0);
  const text = `consumer "${name}" advanced after the plan was created, so up to ${countText(more, "more message")} will be redelivered`;
  return more > 0 ? [text] : [];
}

async function findConsumer(api: JetStreamApi, stream: string, name: string): Promise<ConsumerInfo | undefined> {
  const isGone = hasErrCode(ApiErrorCode.consumerNotFound);
  return await api.request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${name}`).catch((error: unknown) => {
    if (isGone(error)) return undefined;
    throw error;
  });
}

async function createPaused(context: Context, api: JetStreamApi, info: StreamInfo, move: ConsumerMove): Promise<void> {
  const { name, config: own = {} } = move;
  const stream = info.config.name;
  const until = new Date((Date.parse(info.ts ?? "") || clockOf(context).now()) + pausedMs).toISOString();
  const config = { ...recreatedConsumer({ name, config: own }, info.config, api.serverVersion), pause_until: until };
  await api.request(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config, action: "create" });
}

/** Ends the pause, or gives the consumer its own one back. */
async function resume(api: JetStreamApi, stream: string, { name, config }: ConsumerMove): Promise<readonly string[]> {
  const pause = config?.pause_until ? { pause_until: config.pause_until } : undefined;
  try {
    await api.request(`CONSUMER.PAUSE.${stream}.${name}`, pause);
    return [];
  } catch (error) {
    if (!isRelightError(error)) throw error;
    return [
      `consumer "${name}" will stay paused for up to ${pausedMs / 1000} s because resuming it failed: ${error.message}`,
    ];
  }
}

const notMoved = (stream: string, { name, position }: ConsumerMove, got: number | undefined): RelightError =>
  new RelightError(
    "RESTORE_FAILED",
    `expected consumer "${name}" to resume at sequence ${position + 1}, but the server reported ${got ?? "no sequence"}`,
    { context: { stream }, hint: "Rerun the command." },
  );
