import { ignoring } from "../../errors.ts";
import { type Absences, noAbsences } from "../../source/compare/count-messages.ts";
import { uncancelled } from "../../system/context.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { liveHistory } from "./live-history.ts";
import { needsCheck, type PlannedMerge } from "./planned-merge.ts";

/** What a stream lacks of its backups when its merge has ended. Undefined if the comparison fails, or is not the point. */
export async function countMerged(job: RestoreJob, planned: PlannedMerge): Promise<Absences | undefined> {
  const { check, append, moved, merge, merged, live, config } = planned;
  if (job.choices.dryRun || job.choices.missed || moved?.isAlone) return undefined;
  if (!append && check.counts) return check.counts.absent;
  if (!needsCheck(planned)) return noAbsences();
  // The result decides whether a loss is closed, and the stream has been changed by now.
  const context = append ? uncancelled(job.context) : job.context;
  const count = async (): Promise<Absences> => {
    if (!append || !live) return (await check.count(context, merged)).absent;
    const after = await liveHistory(job.session, await job.session.api.streamInfo(config.name));
    const removedSince = after.lastSequence - live.lastSequence - after.sequences.above(live.lastSequence).count;
    // The headers of an append take room, so it can leave out messages that a swap would have kept.
    const withoutRoom = merge.returning.count - append.sequences.count;
    return (await check.count(context, after, { removedSince, withoutRoom })).absent;
  };
  return await count().catch(ignoring());
}
