import { type ErrorCode, isRelightError } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { holderOf, isUnopened } from "../../../jetstream/name-holder.ts";
import { withoutAside } from "../../../jetstream/set-aside-config.ts";
import { keepAtOrigins } from "../../../restore/swap/keep-at-origins.ts";
import { saveAndDeleteStream } from "../../../restore/swap/save-and-delete.ts";
import { isLossAllowed } from "../../plan/coverage.ts";
import { isDamagedMirror } from "../../plan/damaged-mirrors.ts";
import { isDiscard } from "../../plan/discard-stream.ts";
import { newConsumers } from "../../plan/merged-in-place.ts";
import { originsOfLost } from "../../plan/plan-losses.ts";
import { isNamedByOperator } from "../../plan/plan-request.ts";
import { knownOr } from "../../state/known.ts";
import { RecoverySafety } from "./recovery-safety.ts";
import {
  accountOf,
  type CarriedOut,
  outdatedStepError,
  pendingRestoreOf,
  type StepContext,
  sendStepRequest,
  stepStreamKey,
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
  const willBeRestored = !isDiscard(context.step);
  if (stub.kind === "answered" && !willBeRestored)
    throw outdatedStepError(`stream ${streamOf(context)} is responding again and was not deleted`);
  if (stub.kind === "answered" && !isReleasedAsDamaged(context) && mayHaveSomethingNew(context, stub.info))
    return await saveAndDelete(context, stub.info);
  const seen = [stub.kind === "silent" ? stub.text : heldText(stub.info)];
  if (willBeRestored)
    await keepAtOrigins(api, { name: streamOf(context), sources: livingOrigins(context).map((name) => ({ name })) });
  // Delete the stream even if it was not found: on 2.10, an interrupted restore leaves a name that is listed and taken.
  try {
    return { evidence: [...seen, await sendStepRequest(api, `STREAM.DELETE.${streamOf(context)}`)] };
  } catch (error) {
    if (isRelightError(error, "STREAM_NOT_FOUND")) return { evidence: [...seen, "the stream was already deleted"] };
    throw error;
  }
}

/** Whether the operator has accepted the loss of a mirror that cannot be saved. */
function isReleasedAsDamaged(context: StepContext): boolean {
  const { step, view } = context;
  const isDamaged = isDamagedMirror(view.streamsByKey.get(stepStreamKey(context)));
  return isDamaged && isLossAllowed(view, step.target.account ?? "", streamOf(context));
}

/** The living origins in the stream's account. An interest stream drops what it has kept for a deleted copy. */
function livingOrigins(context: StepContext): string[] {
  const { step, view } = context;
  const account = step.target.account ?? "";
  const key = stepStreamKey(context);
  return originsOfLost(view, { account, key, health: view.streamsByKey.get(key) ?? null }).flatMap((originKey) => {
    const origin = view.streamsByKey.get(originKey);
    return origin?.leader && origin.account === account && !origin.remembered?.owed ? origin.name : [];
  });
}

type Stub =
  | { readonly kind: "answered"; readonly info: StreamInfo }
  | { readonly kind: "silent"; readonly text: string };

/** Throws if a stream with a leader does not answer: it may hold new messages. */
async function askStub(context: StepContext): Promise<Stub> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const hasLeader = context.view.streamsByKey.get(stepStreamKey(context))?.leader != null;
  try {
    const info = hasLeader
      ? await api.streamInfo(stream)
      : await api.request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, { timeoutMs: 2_000 });
    return { kind: "answered", info };
  } catch (error) {
    if (!isRelightError(error)) throw error;
    if (error.code !== "STREAM_NOT_FOUND" && (hasLeader || !silence.has(error.code))) throw error;
    return { kind: "silent", text: `the stream did not respond: ${error.message}` };
  }
}

const heldText = ({ state }: StreamInfo): string =>
  `the stream contained ${state.messages} messages (last sequence ${state.last_seq})`;

/** Whether publishers can have reached the stream. Throws PLAN_OUTDATED if it has messages that the plan does not expect. */
function mayHaveSomethingNew(context: StepContext, { config, state: { messages }, cluster }: StreamInfo): boolean {
  const isCutOff = context.step.arguments.lastSeq !== null;
  if ((isCutOff && isUnopened(holderOf({ config }))) || (messages === 0 && cluster && !cluster.leader)) return false;
  const isExpected =
    isCutOff || isNamedByOperator(context.view.request.words, stepStreamKey(context)) || pendingRestoreOf(context);
  if (messages === 0 || isExpected) return true;
  throw outdatedStepError(
    `expected ${streamOf(context)} to be an empty placeholder stream, but it contains ${messages} messages`,
  );
}

/** Throws if the stream could not be saved. It takes messages again then. */
async function saveAndDelete(context: StepContext, live: StreamInfo): Promise<CarriedOut> {
  const config = withoutAside(live.config);
  const kept = await RecoverySafety.open(context);
  const job = { journal: kept, safety: kept.safety, session: accountOf(context) };
  await saveAndDeleteStream({ signal: context.signal }, job, {
    entry: { config, backups: [] },
    live,
    isContinued: (await kept.unfinished(config.name)) !== undefined,
    // A broken cluster may refuse every update. That must not keep the stream from coming back.
    mayGoUnblocked: true,
    isWorthSaving: (blocked) => hasSomethingNew(context, blocked),
  });
  if (config.mirror && !kept.hasNoted) await kept.end(config.name).then(() => kept.close());
  return { evidence: [...(kept.evidence.length > 0 ? kept.evidence : [heldText(live)]), "the stream was deleted"] };
}

/** Whether a stub has messages that the backup lacks, or consumers that were made since the loss. */
function hasSomethingNew(context: StepContext, { state }: StreamInfo): boolean {
  const { step, view } = context;
  const { lastSeq } = step.arguments;
  const health = view.streamsByKey.get(stepStreamKey(context));
  const backup = view.backups.get(streamOf(context))?.find(({ path }) => path === step.givesUp[0]?.backup?.backup);
  const isOld = Date.parse(state.last_ts) <= Date.parse(backup?.trace?.lastTime ?? "");
  if (state.messages > 0 && !(lastSeq !== null && state.last_seq <= lastSeq && isOld)) return true;
  if (!health?.seen || !backup) return false;
  const seen = knownOr(health.seen.consumers, null);
  return (seen !== null && state.consumer_count > seen.length) || newConsumers(health, backup).length > 0;
}
