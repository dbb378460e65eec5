import { RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { configToSend, lateConsumers, setInterestRetention } from "../plan/interest-last.ts";
import type { KeysOutcome } from "../plan/keys-plan.ts";
import type { DataGap } from "../plan/loss-report.ts";
import { deletionNotes } from "../plan/plan-lifetimes.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { inHomeCluster } from "../plan/prepare-restore.ts";
import type { Reach } from "../plan/receiving-streams.ts";
import { remarkText, withRemarkCodes } from "../plan/remarks.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { isSentAsV1 } from "../plan/sent-format.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import { assignIgnoredConsumers } from "./assign-consumers.ts";
import { confirmJumps, findUnknownStarts, lostConsumerFault, skippedFault } from "./consumer-faults.ts";
import { type BlockEnds, encryptBlocks } from "./encrypt-blocks.ts";
import { proveWorkQueue } from "./publish/prove-work-queue.ts";
import { publishRestore } from "./publish/publish-restore.ts";
import { recreateConsumers } from "./publish/recreate-consumers.ts";
import {
  type ConsumerRepair,
  proveAfterLostAnswer,
  proveRestored,
  type ReadBack,
  settleConfig,
  withoutConsumers,
} from "./read-back.ts";
import { removeHalfMade } from "./remove-half-made.ts";
import { resetToFloors, restoreMemoryStorage } from "./repair-consumers.ts";
import { scaleUp, withOneReplica } from "./scale-up.ts";
import { findSentBlocks, PlanChanged, type SendBackupOptions, sendBackup } from "./send-backup.ts";
import type { RestoreOutcome } from "./verify-restored.ts";

export interface ExecuteOptions extends SendBackupOptions, Context {
  /** Restores on one server first, and then adds the replicas. The stream must not take messages yet. */
  readonly scalesUp?: boolean;
  /** Skips the transfer, which an interrupted run has completed. The backup must be verified. */
  readonly isSent?: boolean;
  /**
   * A merge that lacks consumers normally fails, so that its swap sends it again. `required` recreates them instead, and
   * `best-effort` also accepts the stream if that fails.
   */
  readonly consumerRepair?: "required" | "best-effort" | undefined;
  /** Fails instead of recreating replicated consumers that the meta leader ignores, so that the caller can send them again. */
  readonly failsIfIgnored?: boolean | undefined;
}

/** The backup is verified while it is sent, which updates the plan. Cleanup needs that update even if sending throws. */
interface RestoreAttempt {
  prepared: PreparedRestore;
  /** Set if this run has sent an archive with an index. */
  blockEnds?: BlockEnds;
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
  /** The periods of a swap in which publishes without an acknowledgement were not kept. */
  readonly missedPublishes?: readonly DataGap[] | undefined;
  /** The interval in which publishers were blocked, in ms since 1970. */
  readonly blocked?: { readonly from: number; readonly until: number } | undefined;
  /** For an append: what each downstream stream receives, by name. */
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
  initial: PreparedRestore,
  options: ExecuteOptions,
): Promise<ExecutedRestore> {
  const clock = clockOf(options);
  const started = clock.now();
  const attempt: RestoreAttempt = { prepared: initial };
  try {
    const { route } = initial.plan;
    const isRepublished = route === "by-message" || route === "through-mirror";
    const { info, outcome } = isRepublished
      ? await publish(session, initial, options)
      : await transfer(session, attempt, options);
    const { prepared } = attempt;
    return {
      plan: prepared.plan,
      doubts: [...prepared.backup.warnings, ...(prepared.content.warnings ?? [])],
      info,
      outcome: withInexactConsumers(await withSkippedMessages(session, { info, outcome }), prepared),
      seconds: (clock.now() - started) / 1000,
    };
  } catch (error) {
    const { prepared } = attempt;
    const left = await removeHalfMade(options, session, prepared, error, started);
    throw error instanceof PlanChanged ? error : withLeftover(error, left);
  }
}

/** Adds a fault for each consumer that skips messages. */
async function withSkippedMessages({ api }: Session, { info, outcome }: ReadBack): Promise<RestoreOutcome> {
  if (!outcome.jumps) return outcome;
  const jumps = await confirmJumps(api, info, outcome.jumps);
  const faults = [...(outcome.faults ?? []), ...jumps.map((jump) => skippedFault(info.config.name, jump))];
  return { ...outcome, jumps, faults };
}

/** Adds the consumers that were inexact in the backup already, which reading the stream back cannot show. */
function withInexactConsumers(outcome: RestoreOutcome, { backup }: PreparedRestore): RestoreOutcome {
  const inexact = new Map(
    [...findUnknownStarts(backup), ...backup.inexact].map((consumer) => [consumer.name, consumer]),
  );
  const consumers = outcome.consumers.map((consumer) =>
    consumer.outcome === "exact" ? (inexact.get(consumer.name) ?? consumer) : consumer,
  );
  const unreported = consumers.filter(
    (consumer) => consumer === inexact.get(consumer.name) && !backup.warnings.includes(consumer.text),
  );
  return { ...outcome, consumers, notes: [...outcome.notes, ...unreported.map(({ text }) => text)] };
}

/** A stream is created with `sentConfig`, updated to `interimConfig`, and finally gets the plan's configuration. */
interface ConfigStages {
  /** The interim configuration, possibly scaled down to one replica or pinned to its cluster. */
  readonly sentConfig: StreamConfig;
  readonly isScaledDown: boolean;
  readonly isPinned: boolean;
  /** The plan's configuration, without postponed settings such as interest retention. */
  readonly interimConfig: StreamConfig;
  readonly hasPostponedSettings: boolean;
}

function planConfigStages(session: Session, prepared: PreparedRestore, { scalesUp }: ExecuteOptions): ConfigStages {
  // Each of the three functions returns the same configuration object if it has nothing to change.
  const interimConfig = configToSend(session, prepared);
  const hasPostponedSettings = interimConfig !== prepared.plan.config;

  const scaledConfig = scalesUp ? withOneReplica(prepared, interimConfig) : interimConfig;
  const isScaledDown = scaledConfig !== interimConfig;

  const sentConfig = inHomeCluster(prepared, scaledConfig);
  const isPinned = sentConfig !== scaledConfig;
  return { sentConfig, isScaledDown, isPinned, interimConfig, hasPostponedSettings };
}

/** Restores by sending an archive. */
async function transfer(session: Session, attempt: RestoreAttempt, options: ExecuteOptions): Promise<ReadBack> {
  const { api } = session;
  const stages = planConfigStages(session, attempt.prepared, options);
  const { sentConfig, isScaledDown, isPinned, interimConfig, hasPostponedSettings } = stages;
  const earlyResult = await sendOrRecover(session, attempt, sentConfig, options);
  const { prepared } = attempt;
  const restoredAt = clockOf(options).now();

  const recreated = await assignIgnoredConsumers(uncancelled(options), api, prepared, sentConfig, options);
  // Scaling up applies all of `interimConfig`, so it also removes the pin.
  if (isScaledDown) await scaleUp(session, prepared, interimConfig, uncancelled(options));
  else if (isPinned) await retryUntilFound(api, () => api.updateStream(interimConfig), uncancelled(options));
  // An archive's configuration file may have fields that this server cannot load after a restart. A stream that is
  // restored closed to publishers gets a new file anyway, when it is opened.
  const needsConfigRewrite = prepared.plan.settleConfig && !prepared.closing;
  if (needsConfigRewrite) await retryUntilFound(api, () => settleConfig(session, interimConfig), options);
  // Consumers without a position cannot be sent in a v2 archive, and those in memory lose theirs in a v1 archive.
  await recreateConsumers(options, api, interimConfig, { ...prepared.facts, consumers: lateConsumers(prepared) });
  await restoreMemoryStorage(options, api, prepared);
  const mayLosePositions = !options.isSent && isSentAsV1(prepared.plan);
  if (mayLosePositions) await resetToFloors(api, prepared, (consumer) => consumer.config.mem_storage === true);

  // A read-back from before the updates above has a temporary configuration, and does not cover new replicas.
  const hasMemoryConsumers = prepared.facts.consumers.some(({ config }) => config.mem_storage === true);
  const reusableResult = isScaledDown || isPinned || hasMemoryConsumers ? undefined : earlyResult;
  let result = await verifyAndRepair(session, prepared, { interimConfig, reusableResult, recreated }, options);
  const blockEnds = async (): Promise<BlockEnds> =>
    options.isSent ? await findSentBlocks(session, prepared, sentConfig, options) : (attempt.blockEnds ?? []);
  const plaintext = await encryptBlocks(api, result.info, blockEnds);
  if (hasPostponedSettings) {
    await retryUntilFound(api, () => setInterestRetention(session, prepared, options), options);
    const lost = result.outcome.consumers.flatMap(({ name, outcome }) => (outcome === "missing" ? name : []));
    const { info, outcome } = await proveRestored(session, withoutConsumers(prepared, lost), options);
    const faults = [...(outcome.faults ?? []), ...lost.map((name) => lostConsumerFault(info.config.name, name))];
    result = { info, outcome: lost.length > 0 ? { ...outcome, faults } : outcome };
  }
  if (plaintext)
    result = { ...result, outcome: { ...result.outcome, faults: [...(result.outcome.faults ?? []), plaintext] } };
  return withExpiryNotes(withRecreated(result, recreated), prepared, restoredAt);
}

/**
 * Sends the backup, and updates `attempt` once it is verified. Normally returns undefined. If the server's response is
 * lost, it reads the stream back to see whether the transfer succeeded, and returns that result.
 */
async function sendOrRecover(
  session: Session,
  attempt: RestoreAttempt,
  config: StreamConfig,
  options: ExecuteOptions,
): Promise<ReadBack | undefined> {
  const onVerified = (verified: PreparedRestore): void => {
    attempt.prepared = verified;
  };
  const onIndex = (blockEnds: BlockEnds): void => {
    attempt.blockEnds = blockEnds;
  };
  try {
    if (!options.isSent) await sendBackup(session, attempt.prepared, config, { ...options, onVerified, onIndex });
    return undefined;
  } catch (error) {
    // The end of an unverified archive is never sent, so that transfer cannot have succeeded.
    if (attempt.prepared.content.basis !== "verified") throw error;
    const earlyResult = await proveAfterLostAnswer(session, attempt.prepared, error, options);
    if (!earlyResult) throw error;
    return earlyResult;
  }
}

/**
 * Verifies the stream, and repairs the consumers that the server has dropped. Adds their names to `recreated`.
 *
 * Half a minute after its start, a clustered server deletes consumers that are not assigned yet. They are then missing,
 * or the cluster recreates them without a position. Source: nats-server `server/jetstream_cluster.go`
 * (`checkForOrphans`).
 */
async function verifyAndRepair(
  session: Session,
  prepared: PreparedRestore,
  { interimConfig, reusableResult, recreated }: Verification,
  options: ExecuteOptions,
): Promise<ReadBack> {
  const repair: ConsumerRepair = {
    isBestEffort: options.consumerRepair === "best-effort",
    recreate: async (names) => {
      for (const name of names) recreated.add(name);
      const consumers = prepared.facts.consumers.filter(({ name }) => names.includes(name));
      await recreateConsumers(options, session.api, interimConfig, { ...prepared.facts, consumers });
    },
  };
  const isMerge = prepared.plan.action === "merge";
  const isReplicatedQueue = interimConfig.retention === "workqueue" && (interimConfig.num_replicas ?? 1) > 1;
  // A mismatch of a merge or a resumed transfer throws. The calling swap then restores again, which keeps exact positions.
  const swapRepair = options.consumerRepair && repair;
  if (isMerge && isReplicatedQueue) return await proveWorkQueue(options, session, prepared, swapRepair);
  if (isMerge || options.isSent) return reusableResult ?? (await proveRestored(session, prepared, options, swapRepair));

  const result = reusableResult ?? (await proveRestored(session, prepared, options, repair));
  const { unstarted: withoutPosition = [] } = result.outcome;
  const needsReset = (name: string): boolean => withoutPosition.includes(name) && !recreated.has(name);
  const hasReset = await resetToFloors(session.api, prepared, ({ name }) => needsReset(name));
  return hasReset ? await proveRestored(session, prepared, options) : result;
}

interface Verification {
  readonly interimConfig: StreamConfig;
  readonly reusableResult: ReadBack | undefined;
  readonly recreated: Set<string>;
}

/** A consumer that this run has recreated counts its deliveries from 0, which is no sign of another client. Pure. */
function withRecreated(
  { info, outcome: { overtaken, ...outcome } }: ReadBack,
  recreated: ReadonlySet<string>,
): ReadBack {
  const byOthers = overtaken?.filter((name) => !recreated.has(name)) ?? [];
  const notes = outcome.consumers
    .filter((consumer) => recreated.has(consumer.name) && consumer.outcome !== "missing")
    .map(({ name }) => `consumer "${name}" was missing after the restore and was recreated`);
  return withNotes({ info, outcome: { ...outcome, ...(byOthers.length > 0 && { overtaken: byOthers }) } }, notes);
}

/** Restores by publishing the messages, or through a mirror. */
async function publish(session: Session, prepared: PreparedRestore, options: ExecuteOptions): Promise<ReadBack> {
  const { notes, positions } = await publishRestore(session, prepared, options);
  const restoredAt = clockOf(options).now();
  const result = await proveRestored(session, withEquivalentPositions(prepared, positions), options);
  return withExpiryNotes(withNotes(result, notes), prepared, restoredAt);
}

/** A moved consumer stands at its last matching message, which may be before its ack floor. That is no deviation. Pure. */
function withEquivalentPositions(prepared: PreparedRestore, positions: ReadonlyMap<string, number>): PreparedRestore {
  const consumers = prepared.facts.consumers.map((consumer) => {
    const { name, state } = consumer;
    const stream_seq = positions.get(name);
    if (!state || state.pending > 0 || stream_seq === undefined) return consumer;
    const position = { ...state.ack_floor, stream_seq };
    return { ...consumer, state: { ...state, delivered: position, ack_floor: position } };
  });
  return { ...prepared, facts: { ...prepared.facts, consumers } };
}

/** Prepends notes to those of the verification. */
function withNotes({ info, outcome }: ReadBack, notes: readonly string[]): ReadBack {
  return { info, outcome: { ...outcome, notes: [...notes, ...outcome.notes] } };
}

/** Adds notes about consumers that the server will delete if no client uses them. */
function withExpiryNotes(result: ReadBack, { facts, live }: PreparedRestore, restoredAt: number): ReadBack {
  const { outcome } = result;
  const idle = facts.consumers.filter(({ name }) => !live.inUse?.includes(name));
  const existing = idle.filter(({ name }) =>
    outcome.consumers.some(
      (consumer) => consumer.name === name && consumer.outcome !== "missing" && consumer.outcome !== "no-state",
    ),
  );
  const deletions = deletionNotes(existing, restoredAt);
  const notes = [...outcome.notes, ...deletions.map(remarkText)];
  return { ...result, outcome: withRemarkCodes({ ...outcome, notes }, deletions) };
}

function withLeftover(error: unknown, left: string | undefined): unknown {
  if (left === undefined || !(error instanceof RelightError)) return error;
  return new RelightError(error.code, `${error.message}; ${left}`, {
    cause: error,
    context: { ...error.context, left },
    hint: error.hint,
  });
}
