import { RelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { setCopyStarts, wakeCopies } from "./copies/continue-copies.ts";
import type { OpenNote, PendingRestores } from "./pending/pending-restores.ts";
import { configToSend, lateConsumers, setInterestRetention } from "./plan/interest-last.ts";
import type { KeysOutcome } from "./plan/keys-plan.ts";
import { withContentNow, withCopiesNow } from "./plan/observe-live.ts";
import { deletionNotes } from "./plan/plan-lifetimes.ts";
import { type PreparedRestore, refusal } from "./plan/prepare-restore.ts";
import { replicasBehind, type WaitBudget } from "./plan/replicas-behind.ts";
import type { RestorePlan } from "./plan/restore-plan.ts";
import { proveWorkQueue } from "./prove-work-queue.ts";
import { publishRestore } from "./publish/publish-restore.ts";
import { recreateConsumers } from "./publish/recreate-consumers.ts";
import { type ReplacedStream, replaceStream, restoredInstead } from "./replace/replace-stream.ts";
import { placeFields, type SafetyBackupOptions } from "./replace/safety-backup.ts";
import type { SafetyPlace } from "./replace/safety-place.ts";
import { onceKnown, proveAfterLostAnswer, proveRestored, type ReadBack, settleConfig } from "./send/read-back.ts";
import { removeHalfMade, sendDespiteDeletion, withMixedVersionsHint } from "./send/remove-half-made.ts";
import { RestoredOrigins } from "./send/restored-origins.ts";
import { scaleUp, withOneReplica } from "./send/scale-up.ts";
import { PlanChanged, type SendBackupOptions, sendBackup } from "./send/send-backup.ts";
import type { RestoreOutcome } from "./send/verify-restored.ts";
import { wakeConsumers } from "./send/wake-consumers.ts";

export interface ExecuteOptions extends SendBackupOptions, Pick<SafetyBackupOptions, "repository" | "safetySnapshot"> {
  /** Where the safety backup of a replaced stream goes. Undefined: no stream is replaced. */
  readonly safety?: SafetyPlace | undefined;
  readonly tool: string;
  /** Where to note that a stream is missing until it is restored. Undefined: that was done already. */
  readonly pending: PendingRestores | undefined;
  /** Learns the result, for streams that copy from this one. */
  readonly origins?: RestoredOrigins;
  /** The original stream, if it was deleted already. */
  readonly replaced?: ReplacedStream | undefined;
  /** How long to wait for replicas, for all streams of a run together. */
  readonly wait: WaitBudget;
  /** Restores on one server first, and then adds the replicas. The stream must not take messages yet. */
  readonly scalesUp?: boolean;
}

export interface ExecutedRestore {
  /** The plan, with what verifying the backup has found. */
  readonly plan: RestorePlan;
  /** The warnings of the plan that are about the backup, not about this server. */
  readonly doubts: readonly string[];
  readonly info: StreamInfo;
  readonly outcome: RestoreOutcome;
  readonly seconds: number;
  /** The safety backup of the stream that was replaced. */
  readonly safety?: string | undefined;
  /** The held snapshot that has the stream as it was before. */
  readonly safetySnapshot?: string | undefined;
  /** A merge: how long publishers were blocked. */
  readonly refusedSeconds?: number | undefined;
  /** A merge into a live bucket: what was written. */
  readonly keys?: KeysOutcome | undefined;
}

/**
 * Carries out one plan: verifies the backup, makes a safety backup if a stream is replaced, sends the backup, and
 * compares the restored stream with it. On failure it removes what it created, and puts a replaced stream back.
 *
 * Throws {@link PlanChanged} if verifying leads to a refusal or another route, what the source throws, RESTORE_REFUSED,
 * STREAM_EXISTS, RESTORE_FAILED, RESTORE_MISMATCH, CONNECTION_LOST, TIMEOUT, CANCELLED. The message says if something
 * was left on the server.
 */
export async function executeRestore(
  session: Session,
  given: PreparedRestore,
  options: ExecuteOptions,
): Promise<ExecutedRestore> {
  const { action, stream } = given.plan;
  if (action === "refuse" || action === "skip") throw refusal(given);
  const started = Date.now();
  const { origins = new RestoredOrigins(), pending, safety, signal } = options;
  let { replaced } = options;
  let prepared = given;
  if (action === "replace" && !replaced && pending && safety) {
    prepared = await withContentNow(session.api, given, signal);
    replaced = await replaceStream(session, prepared, { ...options, safety, pending, restore: executeRestore });
  }
  const begun = replaced ? undefined : await noteHalfMade(session, given, pending);
  const onVerified = (verified: PreparedRestore): void => {
    prepared = verified;
  };
  try {
    prepared = await withCopiesNow(session.api, prepared, replaced?.lastSequence, signal);
    const { route, refusals, copies = [] } = prepared.plan;
    if (refusals.length > 0) throw refusal(prepared);
    const notes = await setCopyStarts(session.api, copies, prepared.live.copies);
    const oneByOne = route === "by-message" || route === "through-mirror";
    const { info, outcome } = oneByOne
      ? await publish(session, prepared, options)
      : await transfer(session, prepared, { ...options, onVerified });
    const seconds = (Date.now() - started) / 1000;
    origins.wasRestored(prepared, replaced);
    await (replaced ?? begun)?.remove();
    await pending?.settle(stream);
    // A merge opens its stream first.
    if (action !== "merge") notes.push(...(await replicaNotes(session, info, options)));
    notes.push(...(await wakeCopies(session.api, copies, prepared.live.copies)));
    return {
      plan: prepared.plan,
      doubts: [...prepared.backup.warnings, ...(prepared.content.warnings ?? [])],
      info,
      outcome: withInexact(outcome, prepared, notes),
      seconds,
      ...(replaced && placeFields(replaced.place)),
    };
  } catch (error) {
    const left = await removeHalfMade(session, prepared, error, started);
    if (left === undefined) await begun?.remove();
    else begun?.told();
    if (error instanceof PlanChanged) throw error;
    const told = withLeftover(withMixedVersionsHint(error, prepared, session), left);
    throw replaced ? await replaced.putBack(told, origins) : told;
  }
}

/** Adds the consumers that were inexact in the backup already, which reading the stream back cannot show. */
function withInexact(outcome: RestoreOutcome, { backup }: PreparedRestore, more: readonly string[]): RestoreOutcome {
  const inexact = new Map(backup.inexact.map((one) => [one.name, one]));
  const consumers = outcome.consumers.map((one) => (one.outcome === "exact" && inexact.get(one.name)) || one);
  const untold = consumers.filter((one) => one === inexact.get(one.name) && !backup.warnings.includes(one.text));
  return { ...outcome, consumers, notes: [...outcome.notes, ...more, ...untold.map(({ text }) => text)] };
}

/** Notes that a stream may be half-made, unless this server leaves nothing behind when a restore is killed. */
async function noteHalfMade(
  { api }: Session,
  prepared: PreparedRestore,
  pending: PendingRestores | undefined,
): Promise<OpenNote | undefined> {
  const { route, format, stream } = prepared.plan;
  const atOnce = route === "as-v1" || (route === "as-is" && format === "v1");
  if (atOnce && !api.connection.info?.cluster) return undefined;
  return await pending?.note(stream, null, restoredInstead(prepared));
}

async function transfer(
  session: Session,
  given: PreparedRestore,
  options: ExecuteOptions & { readonly onVerified: (verified: PreparedRestore) => void },
): Promise<ReadBack> {
  const config = configToSend(session, given);
  const sent = options.scalesUp ? withOneReplica(given, config) : config;
  let prepared = given;
  const onVerified = (verified: PreparedRestore): void => {
    prepared = verified;
    options.onVerified(verified);
  };
  let late: ReadBack | undefined;
  try {
    await sendDespiteDeletion(session, given, () => sendBackup(session, given, sent, { ...options, onVerified }));
  } catch (error) {
    if (prepared.content.basis === "verified") late = await proveAfterLostAnswer(session, prepared, error);
    if (!late) throw error;
  }
  const { plan } = prepared;
  const answered = Date.now();
  if (sent !== config) await scaleUp(session, prepared, config);
  if (plan.settleConfig) await onceKnown(session, () => settleConfig(session, config));
  await recreateConsumers(session.api, config, { ...prepared.facts, consumers: lateConsumers(prepared) });
  const isReplicatedQueue = config.retention === "workqueue" && (config.num_replicas ?? 1) > 1;
  // A proof from before the scale-up says nothing about the new replicas.
  if (sent !== config) late = undefined;
  const proven =
    plan.action === "merge" && isReplicatedQueue
      ? await proveWorkQueue(session, prepared)
      : (late ?? (await proveRestored(session, prepared)));
  if (config === given.plan.config) return withDeletions(proven, prepared, answered);
  await onceKnown(session, () => setInterestRetention(session, prepared, options));
  return withDeletions(await proveRestored(session, prepared), prepared, answered);
}

/** Restores by publishing the messages, or through a mirror. */
async function publish(session: Session, prepared: PreparedRestore, options: ExecuteOptions): Promise<ReadBack> {
  const notes = await publishRestore(session, prepared, options);
  const answered = Date.now();
  const found = withDeletions(await proveRestored(session, prepared), prepared, answered);
  return { ...found, outcome: { ...found.outcome, notes: [...notes, ...found.outcome.notes] } };
}

/** Adds notes about consumers that the server will delete if no client uses them. */
function withDeletions(found: ReadBack, { facts }: PreparedRestore, since: number): ReadBack {
  const { outcome } = found;
  const there = facts.consumers.filter(({ name }) =>
    outcome.consumers.some((one) => one.name === name && one.outcome !== "missing" && one.outcome !== "no-state"),
  );
  return { ...found, outcome: { ...outcome, notes: [...outcome.notes, ...deletionNotes(there, since)] } };
}

/** Waits for the replicas. The stream is restored already, so an error here is only a note. */
export async function replicaNotes(
  { api }: Session,
  { config: { name: stream, num_replicas = 1 } }: StreamInfo,
  { wait, signal, onEvent }: Pick<ExecuteOptions, "wait" | "signal" | "onEvent">,
): Promise<string[]> {
  if (num_replicas <= 1) return [];
  try {
    const behind = await replicasBehind(api, stream, wait, {
      signal,
      onWait: () => onEvent?.({ kind: "replicating", stream }),
    });
    return [...(behind === undefined ? [] : [behind]), ...(await wakeConsumers(api, stream, signal))];
  } catch (error) {
    return [
      `cannot check whether all replicas have caught up: ${error instanceof Error ? error.message : String(error)}`,
    ];
  }
}

function withLeftover(error: unknown, left: string | undefined): unknown {
  if (left === undefined || !(error instanceof RelightError)) return error;
  return new RelightError(error.code, `${error.message}; ${left}`, {
    cause: error,
    context: { ...error.context, left },
    hint: error.hint,
  });
}
