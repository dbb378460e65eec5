import { RelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import { isNear } from "../jetstream/is-near.ts";
import type { Session } from "../jetstream/session.ts";
import type { DebtNotes, Owed } from "./pending/debt-notes.ts";
import { conversionSpec } from "./plan/conversion-spec.ts";
import { archiveToSend, lateConsumers } from "./plan/edited-copy.ts";
import { configToSend, setInterestRetention } from "./plan/interest-last.ts";
import { deletionNotes } from "./plan/plan-lifetimes.ts";
import type { PreparedRestore } from "./plan/prepare-restore.ts";
import { type Patience, replicasBehind } from "./plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "./plan/restore-events.ts";
import { refusal } from "./plan/restore-refusal.ts";
import { sendArchive } from "./plan/send-archive.ts";
import { publishRestore } from "./publish/publish-restore.ts";
import { recreateConsumers } from "./publish/recreate-consumers.ts";
import { replaceStream, restoredInstead } from "./replace/replace-stream.ts";
import type { ReplacedStream } from "./replace/replaced-stream.ts";
import type { SafetyPlace } from "./replace/safety-place.ts";
import { withMixedVersionsHint } from "./send/mixed-versions-hint.ts";
import { onceKnown } from "./send/once-known.ts";
import { proveAfterLostAnswer, proveRestored, type ReadBack } from "./send/read-back.ts";
import { removeHalfMade } from "./send/remove-half-made.ts";
import { RestoredOrigins } from "./send/restored-origins.ts";
import { sendDespiteDeletion } from "./send/send-despite-deletion.ts";
import { settleConfig } from "./send/settle-config.ts";
import type { RestoreOutcome } from "./send/verify-restored.ts";
import { wakeConsumers } from "./send/wake-consumers.ts";

export interface ExecuteOptions {
  readonly chunkSize?: number | undefined;
  readonly inFlight?: number | undefined;
  /** Where the safety backup of a replaced stream goes. Undefined: no stream is replaced. */
  readonly safety?: SafetyPlace | undefined;
  readonly tool: string;
  /** Where to note that a stream is missing until it is restored. Undefined: that was done already. */
  readonly debts: DebtNotes | undefined;
  /** Streams that are restored together with this one, with the last sequence that each has in its backup. */
  readonly restored?: ReadonlyMap<string, number>;
  /** Learns the result, for streams that copy from this one. */
  readonly origins?: RestoredOrigins;
  /** The original stream, if it was deleted already. */
  readonly replaced?: ReplacedStream | undefined;
  /** How long to wait for replicas, for all streams of a run together. */
  readonly patience: Patience;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

export interface ExecutedRestore {
  readonly info: StreamInfo;
  readonly outcome: RestoreOutcome;
  readonly seconds: number;
  /** The safety backup of the stream that was replaced. */
  readonly safety?: string | undefined;
}

/**
 * Carries out one plan: makes a safety backup if a stream is replaced, sends the archive, and verifies the restored
 * stream. On failure it removes what it created, and puts a replaced stream back.
 *
 * Throws RESTORE_REFUSED, STREAM_EXISTS, RESTORE_FAILED, RESTORE_MISMATCH, CONNECTION_LOST, TIMEOUT, CANCELLED. The
 * message says if something was left on the server.
 */
export async function executeRestore(
  session: Session,
  prepared: PreparedRestore,
  options: ExecuteOptions,
): Promise<ExecutedRestore> {
  const { plan } = prepared;
  if (plan.action === "refuse" || plan.action === "skip") throw refusal(prepared);
  const started = Date.now();
  const { origins = new RestoredOrigins(), debts } = options;
  let { replaced } = options;
  if (plan.action === "replace" && !replaced && debts && options.safety) {
    replaced = await replaceStream(session, prepared, {
      safety: options.safety,
      tool: options.tool,
      debts,
      restore: executeRestore,
      signal: options.signal,
      onEvent: options.onEvent,
    });
  }
  const begun = replaced ? undefined : await noteHalfMade(session, prepared, debts);
  try {
    const oneByOne = plan.route === "by-message" || plan.route === "through-mirror";
    const { info, outcome: proven } = await (oneByOne ? publish : transfer)(session, prepared, options);
    const seconds = (Date.now() - (prepared.early?.started ?? started)) / 1000;
    origins.wasRestored(prepared, replaced);
    await (replaced ?? begun)?.paid();
    await debts?.settle(plan.stream);
    const outcome = { ...proven, notes: [...proven.notes, ...(await replicaNotes(session, plan.stream, options))] };
    return {
      info,
      outcome,
      seconds,
      safety: replaced?.directory,
    };
  } catch (error) {
    const left = await removeHalfMade(session, prepared, error, started);
    if (left === undefined) await begun?.paid();
    else begun?.told();
    const told = withLeftover(withMixedVersionsHint(error, prepared, session), left);
    const all = replaced ? await replaced.putBack(told, origins) : told;
    origins.failed(prepared, replaced);
    throw all;
  }
}

/** Notes that a stream may be half-made, unless this server leaves nothing behind when a restore is killed. */
async function noteHalfMade(
  { api }: Session,
  prepared: PreparedRestore,
  debts: DebtNotes | undefined,
): Promise<Owed | undefined> {
  const { route, format, stream } = prepared.plan;
  const atOnce = route === "as-v1" || (route === "as-is" && format === "v1");
  if (atOnce && !api.connection.info?.cluster) return undefined;
  return await debts?.owe(stream, null, restoredInstead(prepared));
}

async function transfer(session: Session, prepared: PreparedRestore, options: ExecuteOptions): Promise<ReadBack> {
  const { plan, early } = prepared;
  const config = configToSend(session, prepared);
  const local = early?.local ?? (await isNear(session));
  const conversion = conversionSpec(session, prepared, { local, restored: options.restored });
  let late: ReadBack | undefined;
  await using own = await archiveToSend(prepared, options);
  try {
    if (early?.fits({ foreseen: prepared, conversion })) await early.finish(config);
    else {
      await early?.close();
      const send = (): Promise<void> =>
        sendArchive(session, { ...own, stream: plan.stream, conversion, local, config }, options);
      await sendDespiteDeletion(session, prepared, send);
    }
  } catch (error) {
    late = await proveAfterLostAnswer(session, prepared, error);
    if (!late) throw error;
  }
  const answered = Date.now();
  if (plan.settleConfig) await onceKnown(session, () => settleConfig(session, config));
  await recreateConsumers(session.api, config, { ...prepared.facts, consumers: lateConsumers(prepared) });
  const proven = late ?? (await proveRestored(session, prepared));
  if (config === plan.config) return withDeletions(proven, prepared, answered);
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
async function replicaNotes(
  { api }: Session,
  stream: string,
  { patience, signal, onEvent }: ExecuteOptions,
): Promise<string[]> {
  try {
    const behind = await replicasBehind(api, stream, patience, {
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
