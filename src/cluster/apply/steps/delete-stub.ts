import { type ErrorCode, isRelightError } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { asideStage, withoutAside } from "../../../jetstream/aside.ts";
import { restoreLeftover } from "../../../jetstream/restore-leftovers.ts";
import { blockPublishers, openStream, stillChanging } from "../../../restore/merge/block-publishers.ts";
import { newConsumers } from "../../plan/merged-in-place.ts";
import { isNamed } from "../../plan/plan-request.ts";
import { knownOr } from "../../state/known.ts";
import { RecoverySafety } from "./recovery-safety.ts";
import {
  accountOf,
  ask,
  type CarriedOut,
  keyOf,
  pendingRestoreOf,
  planOutdated,
  type StepContext,
  streamOf,
} from "./step-context.ts";

const silence: ReadonlySet<ErrorCode> = new Set(["TIMEOUT", "STREAM_OFFLINE", "JETSTREAM_UNAVAILABLE"]);

/**
 * Deletes the remains of a lost stream. What arrived there is saved first, and the restore merges it in. If the
 * stream's servers are dead, the server applies the deletion without answering.
 */
export async function deleteStub(context: StepContext): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const stub = await askStub(context);
  const seen = stub.kind === "silent" ? [stub.text] : await blockAndSave(context, stub.info);
  // Delete the stream even if it was not found: on 2.10, an interrupted restore leaves a name that is listed and taken.
  try {
    return { evidence: [...seen, await ask(api, `STREAM.DELETE.${streamOf(context)}`)] };
  } catch (error) {
    if (isRelightError(error, "STREAM_NOT_FOUND")) return { evidence: [...seen, "it was already deleted"] };
    throw error;
  }
}

type Stub =
  | { readonly kind: "answered"; readonly info: StreamInfo }
  | { readonly kind: "silent"; readonly text: string };

/** Throws if a stream with a leader does not answer: it may hold new messages. */
async function askStub(context: StepContext): Promise<Stub> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const hasLeader = context.view.streamsByKey.get(keyOf(context))?.leader != null;
  try {
    const info = hasLeader
      ? await api.streamInfo(stream)
      : await api.request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, { timeoutMs: 2_000 });
    return { kind: "answered", info };
  } catch (error) {
    if (!isRelightError(error)) throw error;
    if (error.code !== "STREAM_NOT_FOUND" && (hasLeader || !silence.has(error.code))) throw error;
    return { kind: "silent", text: `it did not answer: ${error.message}` };
  }
}

/** Returns what the stream held, in words. Throws if that could not be saved. The stream takes messages again then. */
async function blockAndSave(context: StepContext, found: StreamInfo): Promise<readonly string[]> {
  const session = accountOf(context);
  const { messages, last_seq } = found.state;
  const held = `it held ${messages} messages and ended at sequence ${last_seq}`;
  const isCutOff = context.step.arguments.lastSeq !== null;
  // No publisher has reached it.
  if (isCutOff && (asideStage(found.config) === "restored" || restoreLeftover(found.config))) return [held];
  if (messages === 0 && found.cluster && !found.cluster.leader) return [held];
  const isExpected = isCutOff || isNamed(context.view.request.words, keyOf(context)) || pendingRestoreOf(context);
  if (messages > 0 && !isExpected) {
    throw planOutdated(`${streamOf(context)} holds ${messages} messages, so it is not an empty stub`);
  }
  const config = withoutAside(found.config);
  try {
    const info = await blockPublishers(session, found).catch((error: unknown) => {
      // A broken cluster may refuse every update. That must not keep the stream from coming back.
      if (isRelightError(error, "API_ERROR")) return session.api.streamInfo(config.name);
      throw error;
    });
    if (!hasSomethingNew(context, info)) return [held];
    const safety = await RecoverySafety.open(context);
    const { history } = await safety.save(info, { config, backups: [] });
    const { state } = await session.api.streamInfo(config.name);
    // A mirror cannot be blocked, and is not merged: its origin has acknowledged what it receives.
    if (config.mirror) await safety.end(config.name).then(() => safety.close());
    else if (state.last_seq > history.lastSequence) throw stillChanging(config.name);
    return safety.evidence;
  } catch (error) {
    // If this fails too, the next run finds the stream blocked, and goes on.
    await openStream(session, config).catch(() => {});
    throw error;
  }
}

/** Whether a stub has messages that the backup lacks, or consumers that were made since the loss. */
function hasSomethingNew(context: StepContext, { state }: StreamInfo): boolean {
  const { step, view } = context;
  const { lastSeq } = step.arguments;
  const health = view.streamsByKey.get(keyOf(context));
  const backup = view.backups.get(streamOf(context))?.find(({ path }) => path === step.givesUp[0]?.backup?.backup);
  const isOld = Date.parse(state.last_ts) <= Date.parse(backup?.trace?.lastTime ?? "");
  if (state.messages > 0 && !(lastSeq !== null && state.last_seq <= lastSeq && isOld)) return true;
  if (!health?.seen || !backup) return false;
  const seen = knownOr(health.seen.consumers, null);
  return (seen !== null && state.consumer_count > seen.length) || newConsumers(health, backup).length > 0;
}
