import { limitNames, limitOf } from "../../jetstream/limit-of.ts";
import { followsLiveMessages, verifyMerge } from "../../source/merge/merge-histories.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import { refusal } from "../plan/prepare-restore.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { type ExecutedRestore, replicaNotes, restartNotes } from "../send/execute-restore.ts";
import { Swap } from "../swap/swap.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { Change, SwapOrder } from "../swap/swap-order.ts";
import { hasCapacityLimits } from "./append/live-capacity.ts";
import { lostPosition } from "./lost-positions.ts";
import { MergedContent } from "./merged-content.ts";
import { awaySince, type PlannedMerge } from "./planned-merge.ts";
import { swapSummary } from "./swap-summary.ts";

/** What became of one planned merge. */
export interface MergedOne {
  /** The plan that was carried out last. */
  readonly planned: PlannedMerge;
  /** Undefined if another process has completed the stream meanwhile. */
  readonly done: ExecutedRestore | undefined;
}

export interface MergeRequest {
  readonly planned: PlannedMerge;
  /** When the stream was blocked, if it is already; ms since 1970. */
  readonly blockedAt?: number | undefined;
  /** Whether other streams name its sequences, so that it matters how many of them move. */
  readonly hasCopies: boolean;
  /** Plans from the server as it is then. Unless it has only grown, the journal is read again too. */
  readonly planAgain: (change: Change) => Promise<PlannedMerge>;
}

/** Swaps a live stream for the merged one. Throws what {@link Swap} throws. */
export async function mergeStream(
  context: EventContext<StreamRestoreEvent>,
  job: SwapJob,
  { planned: first, blockedAt, hasCopies, planAgain }: MergeRequest,
): Promise<MergedOne> {
  const { session } = job;
  const clock = clockOf(context);
  const started = clock.now();
  let planned = first;
  let content = new MergedContent(session, first);
  const orderOf = (isBlocked = false): SwapOrder => ({
    work: planned.work,
    keeps: true,
    isContinued: planned.unfinished !== undefined,
    holdsUpTo: isBlocked ? undefined : roomOf(planned, hasCopies),
    entry: planned,
    live: planned.live?.info,
    content,
    planAgain: async (_found, change) => {
      if (planned.live && change === "foreign") throw outdatedSwapError(planned.config.name);
      const again = await planAgain(change);
      if (again.prepared.plan.action === "refuse") throw refusal(again.prepared);
      // Growth adds nothing to what the backups give.
      if (again.work === "swap" && again.live && change !== "growth") await verifyMerge(again.merge, {});
      [planned, content] = [again, new MergedContent(session, again)];
      return orderOf(change === "growth");
    },
  });
  const swapped = await new Swap(context, job, orderOf()).run();
  const { info, sent, workers } = swapped;
  if (!info || planned.work === "none") {
    workers?.stop();
    await workers?.findings;
    return { planned, done: undefined };
  }
  const since = blockedAt ?? swapped.blockedAt;
  // Nobody knows when a killed run has blocked the stream.
  const refusedSeconds = since === undefined || awaySince(first) ? undefined : (swapped.endedAt - since) / 1000;
  const replicas = await replicaNotes(session, info, { ...context, wait: replicaWait() });
  replicas.push(...restartNotes(info));
  const seconds = (): number => (clock.now() - started) / 1000;
  if (!sent) {
    const outcome = {
      mismatches: [],
      notes: [...swapped.notes, ...replicas],
      consumers: [],
      arrived: 0,
      faults: swapped.faults,
    };
    return { planned, done: { plan: planned.prepared.plan, info, doubts: [], seconds: seconds(), outcome, workers } };
  }
  const { merge, notes } = swapSummary(planned, content, swapped);
  const place = swapped.deleted[0]?.taken.saved.place;
  const floors = new Map(planned.merged.consumers.map(({ name, state }) => [name, state?.ackFloor.stream]));
  const done: ExecutedRestore = {
    ...sent,
    outcome: {
      ...sent.outcome,
      faults: [
        ...(sent.outcome.overtaken ?? []).map((name) => lostPosition(name, sent.plan.stream, floors.get(name))),
        ...swapped.faults,
      ],
      notes: [...notes, ...replicas, ...(await content.copies.wake(context)), ...sent.outcome.notes],
    },
    info,
    workers,
    seconds: seconds(),
    refusedSeconds,
    blocked: since === undefined ? undefined : { from: since, until: swapped.endedAt },
    plan: { ...content.copies.plan, expected: sent.plan.expected, merge },
    ...(place && placeFields(place)),
  };
  return { planned, done };
}

/** The last sequence that the plan has room for. Only a blocked stream gets no more messages. Pure. */
function roomOf(planned: PlannedMerge, hasCopies: boolean): number | undefined {
  const { live, isSettled, renumbering } = planned;
  if (!isSettled) return live?.lastSequence;
  // Until it is blocked, its lower limits go on removing messages that the plan takes to stay.
  if (live && limitNames.some((name) => limitOf(live.info.config[name]) < limitOf(planned.config[name]))) return 0;
  const withinLimits = live ? live.lastSequence + messagesThatFit(planned) : Number.POSITIVE_INFINITY;
  const last = Math.min(withinLimits, (hasCopies ? renumbering?.last : undefined) ?? withinLimits);
  return Number.isFinite(last) ? last : undefined;
}

/** How many new messages the limits allow before they change what comes back. No live message may depend on a guess. */
function messagesThatFit({ config, merge, merged }: PlannedMerge): number {
  if (hasCapacityLimits(config) && followsLiveMessages(merge, merged)) return 0;
  const { messages, bytes } = merged.description.facts;
  const usual = Math.max(1, (bytes ?? 0) / Math.max(1, messages));
  return Math.max(0, Math.min(limitOf(config.max_msgs) - messages, (limitOf(config.max_bytes) - (bytes ?? 0)) / usual));
}
