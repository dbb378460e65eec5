import { asRelightError, isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { hasCapacityLimits, removesAcknowledged } from "../../jetstream/limit-of.ts";
import { placeSafetyHold } from "../../repository/retention/holds.ts";
import { clockOf } from "../../system/context.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import { backUpRestored, takeSafetySnapshot } from "../journal/safety/safety-snapshot.ts";
import { joinFindings, withFaults } from "../plan/fault.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import { verifyCapacity } from "../swap/verify-capacity.ts";
import { withdrawSwap } from "../swap/withdraw-swap.ts";
import { appendMessages } from "./append/append-messages.ts";
import type { EarlierAppends } from "./append/earlier-appends.ts";
import type { PlannedAppend } from "./append/plan-append.ts";
import { type LiveHistory, liveHistory } from "./live-history.ts";
import type { PlannedMerge } from "./planned-merge.ts";

export interface AppendShared extends SwapJob {
  readonly account: RestoreTarget["account"];
  readonly earlier: EarlierAppends;
  /** Records the finished append. Returns notes for its result. */
  readonly record: (info: StreamInfo) => Promise<readonly string[]>;
}

/**
 * Carries out a merge by publishing the lost messages at the end of the live stream. The stream stays online, and the
 * messages get new sequences. Throws the errors of `appendMessages` and `verifyCapacity`.
 */
export async function appendToStream(
  job: RestoreJob,
  shared: AppendShared,
  planned: PlannedMerge,
  append: PlannedAppend,
): Promise<StreamRestoreResult> {
  const { session, context } = job;
  const { plan } = planned.prepared;
  const { stream } = plan;
  const { info: before, reported: consumers } = planned.live as LiveHistory;
  const clock = clockOf(context);
  const started = clock.now();
  // Unlike a swap, an append stages no archive on the server.
  await verifyCapacity(context, shared, before, { grows: append.bytes, stages: 0 });

  // An interrupted swap may have left a journal entry, or consumers on hold. The append replaces that swap.
  const hasAbandonedSwap = planned.unfinished || consumers.some(({ config }) => isMarked(config));
  const rollback = hasAbandonedSwap ? await withdrawSwap(context, session.api, shared.journal, before.config) : {};
  const saved = await saveBeforeAppend(job, before);
  const liftsMaxAge = plan.config.max_age !== before.config.max_age;
  if (liftsMaxAge) {
    const { config } = await session.api.streamInfo(stream);
    await session.api.updateStream({ ...config, max_age: 0 });
  }

  const historyOf = (info: StreamInfo): Promise<LiveHistory> => liveHistory(session, info, context.signal);
  const appendJob = { session, account: shared.account, earlier: shared.earlier, historyOf };
  const appended = await appendMessages(context, appendJob, append, before).catch((error: unknown) => {
    // The stream filled up after some messages were published, so the predicted downstream faults still apply.
    throw isRelightError(error, "NO_ROOM_LEFT") ? withFaults(error, append.faults) : error;
  });

  const { info } = appended;
  const notes = [...appended.notes, ...planned.notes.map(({ text }) => text), ...(await shared.record(info))];
  if (saved.snapshot) notes.push(...(await backUpAfterAppend(job, info)));
  const findings = joinFindings([rollback, saved, { notes, faults: [...append.faults, ...appended.faults] }]);
  const outcome = { mismatches: [], consumers: [], arrived: 0, ...findings };
  const seconds = (clock.now() - started) / 1000;
  return {
    stream,
    status: "restored",
    plan,
    done: {
      plan,
      info,
      outcome,
      doubts: [],
      seconds,
      refusedSeconds: 0,
      safetySnapshot: saved.snapshot,
      reach: append.reach,
    },
  };
}

/**
 * Takes a safety backup of a stream with size limits. An append deletes nothing itself, but it fills the stream, and
 * the limits may then evict live messages. A read-only repository does not prevent the append.
 */
async function saveBeforeAppend(
  { session, context, options: { repository, tool } }: RestoreJob,
  { config }: StreamInfo,
): Promise<{ readonly snapshot?: string; readonly notes?: readonly string[] }> {
  // With `asOf`, the store is a read-only view of an earlier time.
  if (!repository || repository.store.asOf || !hasCapacityLimits(config)) return {};
  try {
    const live = [await session.api.streamInfo(config.name)];
    const { id, entries } = await takeSafetySnapshot(repository, session, live, { tool, signal: context.signal });
    return { snapshot: await placeSafetyHold(repository, id, entries.values()) };
  } catch (error) {
    if (!isRelightError(error, "STORE_DENIED", "FILE_SYSTEM")) throw error;
    return { notes: [`failed to create a safety backup of the stream: ${error.message}`] };
  }
}

/**
 * Backs up a queue again. If the safety backup stayed its latest backup, a later merge would restore all of it,
 * including the jobs that were finished since. Returns a note if the backup fails.
 */
async function backUpAfterAppend({ session, context, log, options }: RestoreJob, info: StreamInfo): Promise<string[]> {
  const { repository, tool } = options;
  if (!repository || !removesAcknowledged(info.config)) return [];
  await log.settled();
  try {
    await backUpRestored(repository, session, [info], { tool, signal: context.signal });
    return [];
  } catch (error) {
    return [
      `the automatic backup failed. Run a backup before the next undo to avoid duplicate messages. Cause: ${asRelightError(error).message}`,
    ];
  }
}
