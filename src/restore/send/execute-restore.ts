import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, clockOf, type EventContext, uncancelled } from "../../system/context.ts";
import { configToSend, lateConsumers, setInterestRetention } from "../plan/interest-last.ts";
import type { KeysOutcome } from "../plan/keys-plan.ts";
import { deletionNotes } from "../plan/plan-lifetimes.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { inHomeCluster } from "../plan/prepare-restore.ts";
import type { Reach } from "../plan/receiving-streams.ts";
import { remarkText, withRemarkCodes } from "../plan/remarks.ts";
import { replicasBehind, type WaitBudget } from "../plan/replicas-behind.ts";
import type { RestorePlan, StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import { proveWorkQueue } from "./publish/prove-work-queue.ts";
import { publishRestore } from "./publish/publish-restore.ts";
import { recreateConsumers, recreateDropped, resetToFloors } from "./publish/recreate-consumers.ts";
import {
  proveAfterLostAnswer,
  proveRestored,
  type ReadBack,
  type RecreateConsumers,
  settleConfig,
} from "./read-back.ts";
import { removeHalfMade, withMixedVersionsHint } from "./remove-half-made.ts";
import { scaleUp, withOneReplica } from "./scale-up.ts";
import { PlanChanged, type SendBackupOptions, sendBackup } from "./send-backup.ts";
import type { RestoreOutcome } from "./verify-restored.ts";
import { wakeConsumers } from "./wake-consumers.ts";

export interface ExecuteOptions extends SendBackupOptions, Context {
  /** Restores on one server first, and then adds the replicas. The stream must not take messages yet. */
  readonly scalesUp?: boolean;
  /** A killed restore has sent the backup, so only the rest is done. It must be verified. */
  readonly isSent?: boolean;
}

export interface ExecutedRestore {
  /** The plan, with what verifying the backup has found. */
  readonly plan: RestorePlan;
  /** The warnings of the plan that are about the backup, not about this server. */
  readonly doubts: readonly string[];
  readonly info: StreamInfo;
  readonly outcome: RestoreOutcome;
  /** Set until `awaitWorkers` has added its findings to the outcome. */
  readonly workers?: WorkerWatch | undefined;
  readonly seconds: number;
  /** The safety backup of the stream that was replaced. */
  readonly safety?: string | undefined;
  /** The held snapshot that has the stream as it was before. */
  readonly safetySnapshot?: string | undefined;
  /** A merge: how long publishers were refused. */
  readonly refusedSeconds?: number | undefined;
  /** From when until when that was, in ms since 1970. */
  readonly blocked?: { readonly from: number; readonly until: number } | undefined;
  /** Set for an append. */
  readonly reach?: Reach | undefined;
  /** A merge into a live bucket: what was written. */
  readonly keys?: KeysOutcome | undefined;
}

/**
 * Sends a backup under a name that is free, and compares the restored stream with it. On failure it removes what it
 * created, unless a swap does that.
 *
 * Throws {@link PlanChanged} if verifying leads to a refusal or another route, what the source throws, STREAM_EXISTS,
 * RESTORE_FAILED, RESTORE_MISMATCH, CONNECTION_LOST, TIMEOUT, CANCELLED. If something was left on the server, the message
 * says so, and the context has `left`.
 */
export async function executeRestore(
  session: Session,
  given: PreparedRestore,
  options: ExecuteOptions,
): Promise<ExecutedRestore> {
  const clock = clockOf(options);
  const started = clock.now();
  let prepared = given;
  const onVerified = (verified: PreparedRestore): void => {
    prepared = verified;
  };
  try {
    const { route } = given.plan;
    const oneByOne = route === "by-message" || route === "through-mirror";
    const { info, outcome } = oneByOne
      ? await publish(session, prepared, options)
      : await transfer(session, prepared, { ...options, onVerified });
    return {
      plan: prepared.plan,
      doubts: [...prepared.backup.warnings, ...(prepared.content.warnings ?? [])],
      info,
      outcome: withInexact(outcome, prepared),
      seconds: (clock.now() - started) / 1000,
    };
  } catch (error) {
    const left = await removeHalfMade(options, session, prepared, error, started);
    throw error instanceof PlanChanged ? error : withLeftover(withMixedVersionsHint(error, prepared, session), left);
  }
}

/** Adds the consumers that were inexact in the backup already, which reading the stream back cannot show. */
function withInexact(outcome: RestoreOutcome, { backup }: PreparedRestore): RestoreOutcome {
  const inexact = new Map(backup.inexact.map((one) => [one.name, one]));
  const consumers = outcome.consumers.map((one) => (one.outcome === "exact" && inexact.get(one.name)) || one);
  const untold = consumers.filter((one) => one === inexact.get(one.name) && !backup.warnings.includes(one.text));
  return { ...outcome, consumers, notes: [...outcome.notes, ...untold.map(({ text }) => text)] };
}

async function transfer(
  session: Session,
  given: PreparedRestore,
  options: ExecuteOptions & { readonly onVerified: (verified: PreparedRestore) => void },
): Promise<ReadBack> {
  const config = configToSend(session, given);
  const sent = options.scalesUp ? withOneReplica(given, config) : config;
  const pinned = inHomeCluster(given, sent);
  let prepared = given;
  const onVerified = (verified: PreparedRestore): void => {
    prepared = verified;
    options.onVerified(verified);
  };
  let late: ReadBack | undefined;
  try {
    if (!options.isSent) await sendBackup(session, given, pinned, { ...options, onVerified });
  } catch (error) {
    if (prepared.content.basis === "verified") late = await proveAfterLostAnswer(session, prepared, error, options);
    if (!late) throw error;
  }
  const { plan } = prepared;
  const answered = clockOf(options).now();
  if (sent !== config) await scaleUp(session, prepared, config, uncancelled(options));
  else if (pinned !== sent)
    await retryUntilFound(session.api, () => session.api.updateStream(config), uncancelled(options));
  // The update that opens a closed stream does the same.
  if (plan.settleConfig && !prepared.closing)
    await retryUntilFound(session.api, () => settleConfig(session, config), options);
  await recreateConsumers(session.api, config, { ...prepared.facts, consumers: lateConsumers(prepared) });
  if (!options.isSent) await resetToFloors(session.api, prepared, (one) => one.config.mem_storage === true);
  const isReplicatedQueue = config.retention === "workqueue" && (config.num_replicas ?? 1) > 1;
  // A proof from before the update has the temporary configuration, and says nothing about new replicas.
  if (pinned !== config) late = undefined;
  const notes: string[] = [];
  const recreate = (names: readonly string[]): Promise<void> => {
    notes.push(...names.map((name) => `consumer "${name}" was missing after the restore and was recreated`));
    return recreateDropped(session.api, config, prepared, names);
  };
  let proven =
    plan.action === "merge" && isReplicatedQueue
      ? await proveWorkQueue(options, session, prepared)
      : await proveWithConsumers(session, prepared, { recreate, late }, options);
  if (config !== given.plan.config) {
    await retryUntilFound(session.api, () => setInterestRetention(session, prepared, options), options);
    proven = await proveRestored(session, prepared, options);
  }
  return withDeletions(withNotes(proven, notes), prepared, answered);
}

/**
 * Proves the stream, and gives it the consumers and positions back that the server has dropped. Half a minute after its
 * start, a server of a cluster deletes the consumers that are not assigned yet. They are then missing, or the cluster
 * creates them empty. Source: nats-server `server/jetstream_cluster.go` (`checkForOrphans`). A merge restores once more
 * instead.
 */
async function proveWithConsumers(
  session: Session,
  prepared: PreparedRestore,
  { recreate, late }: { readonly recreate: RecreateConsumers; readonly late: ReadBack | undefined },
  { isSent, ...context }: ExecuteOptions,
): Promise<ReadBack> {
  if (isSent || prepared.plan.action === "merge") return late ?? (await proveRestored(session, prepared, context));
  const proven = late ?? (await proveRestored(session, prepared, context, recreate));
  const { unstarted = [] } = proven.outcome;
  const hasReset = await resetToFloors(session.api, prepared, ({ name }) => unstarted.includes(name));
  return hasReset ? await proveRestored(session, prepared, context) : proven;
}

/** Restores by publishing the messages, or through a mirror. */
async function publish(session: Session, prepared: PreparedRestore, options: ExecuteOptions): Promise<ReadBack> {
  const notes = await publishRestore(session, prepared, options);
  const answered = clockOf(options).now();
  return withDeletions(withNotes(await proveRestored(session, prepared, options), notes), prepared, answered);
}

/** Puts notes of what was done before those of the proof. */
function withNotes({ info, outcome }: ReadBack, notes: readonly string[]): ReadBack {
  return { info, outcome: { ...outcome, notes: [...notes, ...outcome.notes] } };
}

/** Adds notes about consumers that the server will delete if no client uses them. */
function withDeletions(found: ReadBack, { facts, live }: PreparedRestore, since: number): ReadBack {
  const { outcome } = found;
  const idle = facts.consumers.filter(({ name }) => !live.inUse?.includes(name));
  const there = idle.filter(({ name }) =>
    outcome.consumers.some((one) => one.name === name && one.outcome !== "missing" && one.outcome !== "no-state"),
  );
  const deletions = deletionNotes(there, since);
  const notes = [...outcome.notes, ...deletions.map(remarkText)];
  return { ...found, outcome: withRemarkCodes({ ...outcome, notes }, deletions) };
}

/** Waits for the replicas. The stream is restored already, so an error here is only a note. */
export async function replicaNotes(
  { api }: Session,
  { config: { name: stream, num_replicas = 1 } }: StreamInfo,
  { wait, signal, clock, onEvent }: EventContext<StreamRestoreEvent> & { readonly wait: WaitBudget },
): Promise<string[]> {
  if (num_replicas <= 1) return [];
  try {
    const behind = await replicasBehind(api, stream, wait, {
      signal,
      clock,
      onWait: () => onEvent?.({ kind: "replicating", stream }),
    });
    return [...(behind === undefined ? [] : [behind]), ...(await wakeConsumers(api, stream, signal, clock))];
  } catch (error) {
    return [
      `cannot check whether all replicas have caught up: ${error instanceof Error ? error.message : String(error)}`,
    ];
  }
}

/** After a swap, a follower sometimes begins to copy 5 s late, while the server calls it current. Pure. */
export function restartNotes({ config: { num_replicas = 1 } }: StreamInfo): readonly string[] {
  const why = "a replica may still be catching up. First compare the replicas with relight cluster verify";
  return num_replicas > 1 ? [`do not restart servers or change leaders yet: ${why}`] : [];
}

function withLeftover(error: unknown, left: string | undefined): unknown {
  if (left === undefined || !(error instanceof RelightError)) return error;
  return new RelightError(error.code, `${error.message}; ${left}`, {
    cause: error,
    context: { ...error.context, left },
    hint: error.hint,
  });
}
