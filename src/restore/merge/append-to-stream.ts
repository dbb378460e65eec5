import { asRelightError, isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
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
import { hasCapacityLimits } from "./append/live-capacity.ts";
import type { PlannedAppend } from "./append/plan-append.ts";
import { type LiveHistory, liveHistory } from "./live-history.ts";
import type { PlannedMerge } from "./planned-merge.ts";

export interface AppendShared extends SwapJob {
  readonly account: RestoreTarget["account"];
  readonly earlier: EarlierAppends;
  /** Records the finished append. Returns notes for its result. */
  readonly record: (info: StreamInfo) => Promise<readonly string[]>;
}

/** Does a merge by appending the lost messages to the live stream. Throws what `appendMessages` and `verifyCapacity` throw. */
export async function appendToStream(
  job: RestoreJob,
  shared: AppendShared,
  planned: PlannedMerge,
  append: PlannedAppend,
): Promise<StreamRestoreResult> {
  const { session, context } = job;
  const { plan } = planned.prepared;
  const { stream } = plan;
  const { info: seen, reported } = planned.live as LiveHistory;
  const clock = clockOf(context);
  const started = clock.now();
  await verifyCapacity(context, shared, seen, { grows: append.bytes, stages: 0 });
  const isHolding = planned.unfinished || reported.some(({ config }) => isMarked(config));
  const released = isHolding ? await withdrawSwap(context, session.api, shared.journal, seen.config) : {};
  const saved = await saveBeforeAppend(job, seen);
  if (plan.config.max_age !== seen.config.max_age) {
    await session.api.updateStream({ ...(await session.api.streamInfo(stream)).config, max_age: 0 });
  }
  const historyOf = (info: StreamInfo): Promise<LiveHistory> => liveHistory(session, info, context.signal);
  const appending = { session, account: shared.account, earlier: shared.earlier, historyOf };
  const { info, notes, faults } = await appendMessages(context, appending, append, seen).catch((error: unknown) => {
    throw isRelightError(error, "NO_ROOM_LEFT") ? withFaults(error, append.faults) : error;
  });
  const own = { notes: [...notes, ...(await shared.record(info))], faults: [...append.faults, ...faults] };
  if (saved.snapshot) own.notes.push(...(await backUpAfterAppend(job, info)));
  const outcome = { mismatches: [], consumers: [], arrived: 0, ...joinFindings([released, saved, own]) };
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

/** Only a stream's limits can cost it live messages, once the old ones have taken its room. */
async function saveBeforeAppend(
  { session, context, options: { repository, tool } }: RestoreJob,
  { config }: StreamInfo,
): Promise<{ readonly snapshot?: string; readonly notes?: readonly string[] }> {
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

/** A later merge takes all messages of a safety snapshot that is the last backup, also the jobs that were done since. */
async function backUpAfterAppend({ session, context, log, options }: RestoreJob, info: StreamInfo): Promise<string[]> {
  const { repository, tool } = options;
  if (!repository || !removesAcknowledged(info.config)) return [];
  await log.settled();
  return await backUpRestored(repository, session, [info], { tool, signal: context.signal }).then(
    () => [],
    (error: unknown) => [
      `the automatic backup failed. Run a backup before the next undo to avoid duplicate messages. Cause: ${asRelightError(error).message}`,
    ],
  );
}
