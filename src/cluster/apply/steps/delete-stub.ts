// The "delete-stub" step frees the name of a lost stream so that it can be restored. The stub is whatever holds that
// name: an empty stream that the cluster created in its place, the remains of an interrupted restore, or an assignment
// to dead servers.
//
// Invariant: a message that is not in the backup is saved before the stub is deleted, unless the operator has accepted
// its loss. Publishers race with this step, so the plan's view is not trusted. The stub is read again, and once more
// after its publishers are blocked.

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
import { isNamedByOperator, type UsableBackup } from "../../plan/plan-request.ts";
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

/** The errors of a request to a stream whose servers are dead. */
const noResponseCodes: ReadonlySet<ErrorCode> = new Set(["TIMEOUT", "STREAM_OFFLINE", "JETSTREAM_UNAVAILABLE"]);

/** Throws PLAN_OUTDATED if the stub is not what the plan expected, and the errors of the API and the safety backup. */
export async function deleteStub(context: StepContext): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const stub = await readStub(context);
  const willBeRestored = !isDiscard(context.step);
  if (stub.kind === "answered") {
    if (!willBeRestored) throw outdatedStepError(`stream ${stream} is responding again and was not deleted`);
    if (!isReleasedAsDamaged(context) && canHaveNewData(context, stub.info)) {
      refuseUnexpectedMessages(context, stub.info);
      return await saveAndDelete(context, stub.info);
    }
  }
  // Nothing can or must be saved: the stub does not respond, has no new data, or its loss was accepted.
  const lastState = stub.kind === "silent" ? stub.text : describeContent(stub.info);
  if (willBeRestored) {
    await keepAtOrigins(api, { name: stream, sources: intactOrigins(context).map((name) => ({ name })) });
  }
  // Delete the stream even if it was not found: on 2.10, an interrupted restore leaves a name that is listed and taken.
  // If the stream's servers are dead, the cluster applies the deletion without responding.
  try {
    return { evidence: [lastState, await sendStepRequest(api, `STREAM.DELETE.${stream}`)] };
  } catch (error) {
    if (isRelightError(error, "STREAM_NOT_FOUND")) return { evidence: [lastState, "the stream was already deleted"] };
    throw error;
  }
}

/** Whether the operator has accepted the loss of a mirror that cannot be saved. */
function isReleasedAsDamaged(context: StepContext): boolean {
  const { step, view } = context;
  const isDamaged = isDamagedMirror(view.streamsByKey.get(stepStreamKey(context)));
  return isDamaged && isLossAllowed(view, step.target.account ?? "", streamOf(context));
}

/**
 * The intact streams in the same account that the lost stream mirrors or sources. One with interest retention would
 * drop the messages that it holds for the lost stream once the stub is deleted.
 */
function intactOrigins(context: StepContext): string[] {
  const { step, view } = context;
  const account = step.target.account ?? "";
  const key = stepStreamKey(context);
  return originsOfLost(view, { account, key, health: view.streamsByKey.get(key) ?? null }).flatMap((originKey) => {
    const origin = view.streamsByKey.get(originKey);
    const isRestorePending = Boolean(origin?.remembered?.owed);
    const isIntact = origin?.leader && !isRestorePending;
    return isIntact && origin.account === account ? origin.name : [];
  });
}

type Stub =
  { readonly kind: "answered"; readonly info: StreamInfo } | { readonly kind: "silent"; readonly text: string };

/** Throws if a stream with a leader does not answer: it may hold new messages. */
async function readStub(context: StepContext): Promise<Stub> {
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
    const isOnDeadServers = !hasLeader && noResponseCodes.has(error.code);
    if (error.code !== "STREAM_NOT_FOUND" && !isOnDeadServers) throw error;
    return { kind: "silent", text: `the stream did not respond: ${error.message}` };
  }
}

const describeContent = ({ state }: StreamInfo): string =>
  `the stream contained ${state.messages} messages (last sequence ${state.last_seq})`;

/** The plan sets `lastSeq` only for the remains of an interrupted restore. It is the end of the restored data. */
const isInterruptedRestore = ({ step }: StepContext): boolean => step.arguments.lastSeq !== null;

/** False if no publisher can have reached the stub. */
function canHaveNewData(context: StepContext, { config, state, cluster }: StreamInfo): boolean {
  const wasNeverOpened = isInterruptedRestore(context) && isUnopened(holderOf({ config }));
  const isEmptyAndLeaderless = state.messages === 0 && cluster && !cluster.leader;
  return !wasNeverOpened && !isEmptyAndLeaderless;
}

/** Messages that nothing explains may mean that someone recreated the stream on purpose. */
function refuseUnexpectedMessages(context: StepContext, { state: { messages } }: StreamInfo): void {
  const isRestoreRequested = isNamedByOperator(context.view.request.words, stepStreamKey(context));
  if (messages === 0 || isInterruptedRestore(context) || isRestoreRequested || pendingRestoreOf(context)) return;
  throw outdatedStepError(
    `expected ${streamOf(context)} to be an empty placeholder stream, but it contains ${messages} messages`,
  );
}

/** Blocks publishers, saves any new data for the restore to merge, and deletes the stub. A failure unblocks it. */
async function saveAndDelete(context: StepContext, live: StreamInfo): Promise<CarriedOut> {
  const config = withoutAside(live.config);
  const journal = await RecoverySafety.open(context);
  const job = { journal, safety: journal.safety, session: accountOf(context) };
  await saveAndDeleteStream({ signal: context.signal }, job, {
    entry: { config, backups: [] },
    live,
    isContinued: (await journal.unfinished(config.name)) !== undefined,
    // A broken cluster may refuse every update. That must not prevent the restore.
    mayGoUnblocked: true,
    isWorthSaving: (blocked) => hasNewMessages(context, blocked) || hasNewConsumers(context, blocked),
  });
  // A mirror with nothing to merge is restored from its backup alone, so no merge would close its journal entry.
  if (config.mirror && !journal.hasNoted) {
    await journal.end(config.name);
    await journal.close();
  }
  const evidence = journal.evidence.length > 0 ? journal.evidence : [describeContent(live)];
  return { evidence: [...evidence, "the stream was deleted"] };
}

/** The backup that the stream will be restored from. */
function plannedBackup(context: StepContext): UsableBackup | undefined {
  const plannedPath = context.step.givesUp[0]?.backup?.backup;
  return context.view.backups.get(streamOf(context))?.find(({ path }) => path === plannedPath);
}

/**
 * Whether the stub has messages that the backup lacks. All are new, except those of an interrupted restore. Sequences
 * alone do not prove that: if a restore of 500 messages stopped at 300, a new message gets sequence 301.
 */
function hasNewMessages(context: StepContext, { state }: StreamInfo): boolean {
  const { lastSeq } = context.step.arguments;
  const backupLastTime = plannedBackup(context)?.trace?.lastTime ?? "";
  const isWithinBackupSequences = lastSeq !== null && state.last_seq <= lastSeq;
  const isWithinBackupTime = Date.parse(state.last_ts) <= Date.parse(backupLastTime);
  const hasOnlyRestoredMessages = isWithinBackupSequences && isWithinBackupTime;
  return state.messages > 0 && !hasOnlyRestoredMessages;
}

/** Whether the stub has consumers that were created after the loss. */
function hasNewConsumers(context: StepContext, { state }: StreamInfo): boolean {
  const health = context.view.streamsByKey.get(stepStreamKey(context));
  const backup = plannedBackup(context);
  if (!health?.seen || !backup) return false;
  const probedConsumers = knownOr(health.seen.consumers, null);
  const wasAddedSinceProbe = probedConsumers !== null && state.consumer_count > probedConsumers.length;
  return wasAddedSinceProbe || newConsumers(health, backup).length > 0;
}
