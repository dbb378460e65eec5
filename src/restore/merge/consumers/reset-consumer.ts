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

/**
 * A missing consumer is created paused, so that it delivers nothing before it has its position. If this process dies,
 * the pause expires and the consumer starts by its deliver policy.
 */
const pausedMs = 60_000;

/**
 * Moves a consumer with the server's reset API, and creates it first if it is missing. `planned` is the stream as the
 * plan saw it. Returns notes for the result. Throws PLAN_OUTDATED, RESTORE_FAILED, and the errors of the API.
 */
export async function resetConsumer(
  context: Context,
  api: JetStreamApi,
  planned: StreamInfo,
  move: ConsumerMove,
): Promise<readonly string[]> {
  const { name: stream } = planned.config;
  const { name, kept } = move;
  const current = await api.streamInfo(stream);
  // In a recreated or rolled-back stream, the planned position would refer to other messages.
  const isSameStream = current.created === planned.created && current.state.last_seq >= planned.state.last_seq;
  if (!isSameStream) throw outdatedSwapError(stream);
  const live = await findConsumer(api, stream, name);
  const wasMissing = move.from === null;
  const isMissing = live === undefined;
  if (isMissing !== wasMissing) throw outdatedSwapError(stream);

  if (isMissing) return await recreateAtPosition(context, api, current, move);
  // With `kept`, the move only advances the consumer to `kept.least`. Past that, a reset would rewind it.
  if (kept && live.delivered.stream_seq >= kept.least) {
    return [`consumer "${name}" had already reached the target position and was not reset`];
  }
  await requestReset(context, api, stream, move);
  return goneOnNotes(move, live);
}

async function recreateAtPosition(
  context: Context,
  api: JetStreamApi,
  info: StreamInfo,
  move: ConsumerMove,
): Promise<readonly string[]> {
  const stream = info.config.name;
  await createPaused(context, api, info, move);
  try {
    await requestReset(context, api, stream, move);
  } catch (error) {
    // Roll back, or the consumer would start at the wrong position when its pause expires.
    await api.request(`CONSUMER.DELETE.${stream}.${move.name}`).catch(ignoring());
    throw error;
  }
  const notes = await resume(api, stream, move);
  // A client that has lost its consumer may be waiting for a missed heartbeat, or may have exited.
  return [...notes, "restart the consumer's clients if they receive no messages within a minute"];
}

async function requestReset(context: Context, api: JetStreamApi, stream: string, move: ConsumerMove): Promise<void> {
  const nextSequence = move.position + 1;
  const reset = (): Promise<{ readonly reset_seq?: number }> =>
    api.request(`CONSUMER.RESET.${stream}.${move.name}`, { seq: nextSequence });
  // In a cluster, the request has no responder until the consumer has a leader.
  const response = await retry(uncancelled(context), timings.election, reset, gotNoAnswer);
  if (response.reset_seq !== nextSequence) throw wrongPositionError(stream, move, response.reset_seq);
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

/** Reports the extra redeliveries of a consumer that advanced after the plan. `last`: its state before the move. */
export function goneOnNotes({ name, kept, from }: ConsumerMove, last: ConsumerInfo | undefined): readonly string[] {
  if (kept || !last) return [];
  const more = last.delivered.stream_seq - (from ?? 0);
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
  const { name, config: backedUpConfig = {} } = move;
  const stream = info.config.name;
  const until = new Date((Date.parse(info.ts ?? "") || clockOf(context).now()) + pausedMs).toISOString();
  const config = {
    ...recreatedConsumer({ name, config: backedUpConfig }, info.config, api.hostVersion),
    pause_until: until,
  };
  await api.request(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config, action: "create" });
}

/** Ends the temporary pause. A consumer that was paused in the backup gets that pause back. */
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

const wrongPositionError = (
  stream: string,
  { name, position }: ConsumerMove,
  reported: number | undefined,
): RelightError =>
  new RelightError(
    "RESTORE_FAILED",
    `expected consumer "${name}" to resume at sequence ${position + 1}, but the server reported ${reported ?? "no sequence"}`,
    { context: { stream }, hint: "Rerun the command." },
  );
