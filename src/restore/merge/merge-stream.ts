import { hasCapacityLimits, limitNames, limitOf } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { followsLiveMessages } from "../../source/merge/merge-histories.ts";
import { type Context, clockOf, type EventContext } from "../../system/context.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import { killedSwapGaps } from "../plan/plain-publishes.ts";
import { refusal } from "../plan/prepare-restore.ts";
import { withRemarkCodes } from "../plan/remarks.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { settleReplicas } from "../send/settle-replicas.ts";
import { Swap, type Swapped } from "../swap/swap.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { Change, SwapOrder } from "../swap/swap-order.ts";
import { lostPosition } from "./lost-positions.ts";
import { MergedContent } from "./merged-content.ts";
import { awaySince, type PlannedMerge, withPlan } from "./planned-merge.ts";
import { guardedSequences } from "./renumbered-jobs.ts";
import { swapSummary } from "./swap-summary.ts";

/** What became of one planned merge. */
export interface MergeResult {
  /** The plan that was carried out last. */
  readonly planned: PlannedMerge;
  /** Undefined if another process has completed the stream meanwhile. */
  readonly done: ExecutedRestore | undefined;
}

export interface MergeRequest {
  readonly planned: PlannedMerge;
  /** When publishers were blocked, if that happened before this swap; ms since 1970. */
  readonly blockedAt?: number | undefined;
  /** Whether mirrors or sources refer to the stream's sequences. If so, it matters how many are renumbered. */
  readonly hasCopies: boolean;
  /** Returns a new, unchecked plan. The journal is read again too, unless the stream has only grown. */
  readonly planFromCurrentState: (change: Change) => Promise<PlannedMerge>;
}

/**
 * Carries out a planned merge as a swap: block the live stream, save it, delete it, and restore the merged stream in its
 * place. {@link Swap} runs those steps. Throws the errors of the swap.
 */
export async function mergeStream(
  context: EventContext<StreamRestoreEvent>,
  job: SwapJob,
  request: MergeRequest,
): Promise<MergeResult> {
  const { session } = job;
  const clock = clockOf(context);
  const startedAt = clock.now();
  const planner = new SwapPlanner(context, session, request);
  const swapped = await new Swap(context, job, planner.firstOrder()).run();

  const { planned, content } = planner;
  const { info, sent, workers } = swapped;
  // Another process has completed the stream. Nothing is reported, but the watch on its consumers has to end.
  if (!info || planned.work === "none") {
    workers?.stop();
    await workers?.findings;
    return { planned, done: undefined };
  }
  const replicas = await settleReplicas(session, info, { ...context, wait: replicaWait() });
  const serverNotes = replicas.notes;
  const finished = { planned, content, swapped, serverNotes };
  const result = sent
    ? { ...(await describeRebuilt(context, finished, sent)), ...measureDowntime(request, swapped) }
    : describeOpened(finished);
  const faults = [...(result.outcome.faults ?? []), ...replicas.faults];
  const outcome = withRemarkCodes({ ...result.outcome, faults }, replicas.remarks);
  const { blockedAt } = request;
  const wasAway = blockedAt === undefined ? undefined : new Date(blockedAt).toISOString();
  const missedPublishes = [...killedSwapGaps(info.config, wasAway, swapped.endedAt), ...swapped.missedPublishes];
  return {
    planned,
    done: { ...result, outcome, info, workers, missedPublishes, seconds: (clock.now() - startedAt) / 1000 },
  };
}

/**
 * Gives a swap its instructions (a {@link SwapOrder}), and new ones whenever the swap finds that the stream has changed.
 * After the swap, `planned` and `content` describe what was actually restored.
 */
class SwapPlanner {
  planned: PlannedMerge;
  content: MergedContent;
  readonly #context: Context;
  readonly #session: Session;
  readonly #request: MergeRequest;

  constructor(context: Context, session: Session, request: MergeRequest) {
    this.#context = context;
    this.#session = session;
    this.#request = request;
    this.planned = request.planned;
    this.content = new MergedContent(context, session, this.planned);
  }

  firstOrder(): SwapOrder {
    return this.#buildOrder({ canGrow: true });
  }

  async #orderAfter(change: Change): Promise<SwapOrder> {
    this.planned = await replanAndCheck(this.#request, this.planned, change);
    this.content = new MergedContent(this.#context, this.#session, this.planned);
    // The swap reports growth after it has blocked publishers, so the stream cannot outgrow the new plan too.
    return this.#buildOrder({ canGrow: change !== "growth" });
  }

  #buildOrder({ canGrow }: { readonly canGrow: boolean }): SwapOrder {
    const { planned, content } = this;
    const liveConfig = planned.live && withoutAside(planned.live.info.config);
    return {
      pausesExpiry: limitOf(liveConfig?.max_age) < limitOf(planned.config.max_age),
      work: planned.work,
      // Unlike a replacement, a merge keeps the live messages.
      keeps: true,
      isContinued: planned.unfinished !== undefined,
      holdsUpTo: canGrow ? lastSequenceWithinPlan(planned, this.#request.hasCopies) : undefined,
      entry: planned,
      live: planned.live?.info,
      content,
      reuse: guardedSequences(planned),
      planAgain: (_info, change) => this.#orderAfter(change),
    };
  }
}

/** A new plan may be refused like the first, because the swap deletes the live stream on the strength of it. */
async function replanAndCheck(request: MergeRequest, previous: PlannedMerge, change: Change): Promise<PlannedMerge> {
  // "foreign": another client has deleted, recreated or reconfigured the stream, so the operator must review it again.
  if (previous.live && change === "foreign") throw outdatedSwapError(previous.config.name);
  const planned = await request.planFromCurrentState(change);
  if (planned.prepared.plan.action === "refuse") throw refusal(planned.prepared);
  if (!previous.live || planned.work !== "swap") return planned;
  // A blocked stream is planned from the previous plan's configuration, which already has the changes of settings.
  const plan = { ...planned.prepared.plan, changes: previous.prepared.plan.changes };
  return withPlan(planned, plan);
}

interface FinishedSwap {
  readonly planned: PlannedMerge;
  readonly content: MergedContent;
  readonly swapped: Swapped;
  /** Notes about replicas and server restarts. */
  readonly serverNotes: readonly string[];
}

type SwapResult = Omit<ExecutedRestore, "info" | "seconds">;

/** The result for a stream that an interrupted merge had restored, and that only had to be opened. */
function describeOpened({ planned, swapped, serverNotes }: FinishedSwap): SwapResult {
  const notes = [...swapped.notes, ...serverNotes];
  const outcome = { mismatches: [], notes, consumers: [], arrived: 0, faults: swapped.faults };
  return { plan: planned.prepared.plan, doubts: [], outcome };
}

/** Wakes the mirrors and sources of a rebuilt stream, and returns the stream's result. */
async function describeRebuilt(
  context: EventContext<StreamRestoreEvent>,
  { planned, content, swapped, serverNotes }: FinishedSwap,
  sent: ExecutedRestore,
): Promise<SwapResult> {
  const { merge, notes } = swapSummary(planned, content, swapped);
  const { overtaken = [], jumps = [], faults = [] } = sent.outcome;
  const positionFaults = planned.merged.consumers
    .filter(({ name }) => overtaken.includes(name) && !jumps.some((jump) => jump.name === name))
    .map((consumer) => lostPosition(consumer, sent.plan.stream, consumer.state?.ackFloor.stream));
  const copyNotes = await content.copies.wake(context);
  const safetyBackup = swapped.deleted[0]?.taken.saved.place;
  return {
    ...sent,
    outcome: {
      ...sent.outcome,
      faults: [...faults, ...positionFaults, ...swapped.faults],
      notes: [...notes, ...serverNotes, ...copyNotes, ...sent.outcome.notes],
    },
    plan: { ...content.copies.plan, expected: sent.plan.expected, merge },
    ...(safetyBackup && placeFields(safetyBackup)),
  };
}

function measureDowntime(request: MergeRequest, swapped: Swapped): Pick<ExecutedRestore, "refusedSeconds" | "blocked"> {
  const from = request.blockedAt ?? swapped.blockedAt;
  if (from === undefined) return { refusedSeconds: undefined, blocked: undefined };
  // The total is unknown if an interrupted run had blocked the stream before.
  const refusedSeconds = awaySince(request.planned) ? undefined : (swapped.endedAt - from) / 1000;
  return { refusedSeconds, blocked: { from, until: swapped.endedAt } };
}

/**
 * Publishers continue until the swap blocks them. If the stream has passed this sequence by then, it is planned again.
 * Zero forces a new plan, and undefined allows any growth. Pure.
 */
function lastSequenceWithinPlan(planned: PlannedMerge, hasCopies: boolean): number | undefined {
  // An unsettled stream is still sourcing messages that its backup has too, so any new message invalidates the plan.
  if (!planned.isSettled) return planned.live?.lastSequence;
  const last = Math.min(lastSequenceWithinLimits(planned), hasCopies ? lastSequenceSafeForCopies(planned) : Infinity);
  return Number.isFinite(last) ? last : undefined;
}

/** How far the live stream can grow before its limits remove messages that the plan expects to stay. */
function lastSequenceWithinLimits(planned: PlannedMerge): number {
  const { live, config: mergedConfig } = planned;
  if (!live) return Infinity;
  // Lower limits than the plan's keep removing messages until the stream is blocked, so always plan again.
  const hasLowerLimits = limitNames.some((name) => limitOf(live.info.config[name]) < limitOf(mergedConfig[name]));
  return hasLowerLimits ? 0 : live.lastSequence + messagesThatFit(planned);
}

/** Beyond this, a mirror or source would see live messages at the sequences that are reserved for renumbered ones. */
function lastSequenceSafeForCopies({ renumbering }: PlannedMerge): number {
  return renumbering ? renumbering.last : Infinity;
}

/** Estimates how many new messages fit before the limits change which lost ones can be restored. */
function messagesThatFit({ config, merge, merged }: PlannedMerge): number {
  // Limits evict the oldest messages. If those are live ones, an estimate is not safe enough.
  if (hasCapacityLimits(config) && followsLiveMessages(merge, merged)) return 0;
  const { facts } = merged.description;
  const bytes = facts.bytes ?? 0;
  const averageBytes = Math.max(1, bytes / Math.max(1, facts.messages));
  const fitByCount = limitOf(config.max_msgs) - facts.messages;
  const fitBySize = (limitOf(config.max_bytes) - bytes) / averageBytes;
  return Math.max(0, Math.min(fitByCount, fitBySize));
}
