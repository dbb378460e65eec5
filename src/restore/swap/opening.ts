import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { holderOf, isUnopened } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { Context } from "../../system/context.ts";
import { awaitQuorum, replicaWait } from "../plan/replicas-behind.ts";
import { addReplicas } from "../send/scale-up.ts";
import { openStream } from "./block-publishers.ts";
import { isSameRestore, toStreamMark } from "./stream-mark.ts";
import { canChangeSubjects } from "./swap-conditions.ts";
import { stillChanging } from "./swap-errors.ts";
import { findPlannedFact, hasGivenUp } from "./swap-facts.ts";
import { type ServerFact, type SwapJob, takenStreams } from "./swap-job.ts";
import type { SwapContent, SwapOrder } from "./swap-order.ts";

// The end of a swap. To fence off publishers, the old stream is blocked and the new one is usually restored closed:
// both have renamed subjects. Opening a stream gives it its real subjects back, which `withoutAside` computes.

export interface Opening {
  readonly order: SwapOrder;
  readonly restored: StreamInfo;
  /** The final configuration. */
  readonly config: StreamConfig;
  /** The stream was restored from its safety backup. */
  readonly isRollback: boolean;
  /** False if the stream was restored with its final configuration. A merge always needs the update. */
  readonly needsUpdate: boolean;
}

export function planOpening(facts: readonly ServerFact[], restored: StreamInfo): Opening {
  const { order } = findPlannedFact(facts);
  const isMerge = order.keeps;
  const [original] = takenStreams(facts);
  if (hasGivenUp(facts) && original) {
    const config = withoutAside(original.info.config);
    return { order, restored, config, isRollback: true, needsUpdate: isMerge || canChangeSubjects(facts) };
  }
  const config = (order.content as SwapContent).openConfig(restored);
  const isClosed = holderOf(restored).stage !== undefined;
  return { order, restored, config, isRollback: false, needsUpdate: isMerge || isClosed };
}

/** An interrupted run may have restored only one replica. */
export async function addMissingReplicas(context: Context, session: Session, opening: Opening): Promise<void> {
  const { order, restored, config } = opening;
  const { num_replicas = 1 } = config;
  const isFromInterruptedRun = order.work === "open";
  if (isFromInterruptedRun && (restored.config.num_replicas ?? 1) < num_replicas)
    await addReplicas(session, { ...restored.config, num_replicas }, restored.state.bytes, context);
}

/** Best effort, because a failure here must not keep publishers blocked. */
export async function prepareForClients(context: Context, job: SwapJob, opening: Opening): Promise<void> {
  const { order, restored, config, isRollback, needsUpdate } = opening;
  const { num_replicas = 1, retention = "limits" } = config;
  const tasks: Promise<unknown>[] = [];
  if (needsUpdate && num_replicas > 1)
    tasks.push(awaitQuorum(job.session.api, order.entry.config.name, replicaWait(), context));
  // Once consumers have emptied a queue, only the journal can tell a resumed run that the restore was complete.
  if (!isRollback && retention !== "limits") tasks.push(job.journal.noteComplete(order.entry, restored));
  await Promise.allSettled(tasks);
}

/** An update applies to whichever stream has the name. Only the leader's response identifies that stream. */
export function requireSameStream({ order, restored }: Opening, updated: StreamInfo): void {
  const isOtherStream = isLeaderResponse(updated) && !isSameRestore(toStreamMark(restored), toStreamMark(updated));
  if (isOtherStream) throw stillChanging(order.entry.config.name);
}

/** Rolls back a swap that has no saved stream to restore. */
export async function unblockOrDelete(
  session: Session,
  facts: readonly ServerFact[],
  current: StreamInfo,
): Promise<void> {
  const { order, wasClosed } = findPlannedFact(facts);
  const holder = holderOf(current);
  if (holder.stage === "blocked") {
    // The stream of an interrupted restore may lack messages or consumers, so it goes back to being closed.
    const closedConfig = wasClosed ? order.live?.config : undefined;
    await openStream(session, closedConfig ?? withoutAside(current.config));
  } else if (!order.live && isUnopened(holder)) {
    // The name was free at planning time, so this is a partial restore.
    await session.api.deleteStream(order.entry.config.name);
  }
}
