import { ignoring } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type Absences, classifyAbsent, noAbsences } from "../../source/compare/count-messages.ts";
import { clockOf } from "../../system/context.ts";
import type { EndedStream } from "../job/loss-review.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { liveHistory } from "../merge/live-history.ts";
import { countDisplaced } from "../plan/count-displaced.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { countLostRevisions } from "./count-missing.ts";

/** The messages that a restore has read, that the operator wanted, and that the stream lacks. */
export interface LeftInBackup {
  /** Nothing explains their absence. */
  readonly missing: number;
  /** `max_age` has removed them before a consumer processed them. */
  readonly expired: number;
  /** Their TTL has done so. */
  readonly ttl: number;
  /** The stream has no room for them, and they are unprocessed or newer than live ones. */
  readonly limit: number;
  /** The earlier values of a bucket's keys. */
  readonly revisions: number;
  /** The last sequence that a change of the stream's limits can still bring back, or 0. */
  readonly lastSequence: number;
}

export const sumLeft = ({ missing, expired, ttl, limit, revisions }: LeftInBackup): number =>
  missing + expired + ttl + limit + revisions;

/** Pure. */
export function selectWanted({ missing, expired, ttl, limit }: Absences, plan: RestorePlan): LeftInBackup {
  // While a full queue is compared, the jobs that its workers finish look like those that a limit removes.
  const withoutRoom = (plan.merge?.removedAgain ?? [])
    .filter(({ limit }) => limit === "max_msgs" || limit === "max_bytes")
    .reduce((sum, { messages }) => sum + messages, 0);
  return {
    missing: missing.messages,
    expired: expired.unprocessed,
    ttl: ttl.unprocessed,
    limit: Math.max(countDisplaced(plan), Math.min(limit.unprocessed, withoutRoom)),
    revisions: 0,
    lastSequence: Math.max(expired.lastSequence, withoutRoom > 0 ? limit.lastSequence : 0),
  };
}

/** Undefined if the restore has read no backup, or if the comparison has failed. It throws no RelightError. */
export async function countLeftInBackup(job: RestoreJob, ended: EndedStream): Promise<LeftInBackup | undefined> {
  const { plan, done, sources } = ended;
  if (plan.keys) {
    const comparison = { stream: plan.stream, backups: sources, select: job.choices.cut?.select, parts: [] };
    const counting = job.choices.bucket?.keys?.length ? 0 : countLostRevisions(job.context, job.session, comparison);
    const revisions = await Promise.resolve(counting).catch(ignoring());
    return revisions === undefined ? undefined : { ...selectWanted(noAbsences(), plan), revisions };
  }
  const absent = done && !plan.merge ? await countDropped(job, ended).catch(ignoring()) : ended.absent;
  return absent && selectWanted(absent, plan);
}

/**
 * Counts what a server has dropped from a plain restore. The read-back has verified the rest, so only the messages whose
 * sequences the stream lacks are read, and only if it can have expired any.
 */
async function countDropped(
  { session, context, choices }: RestoreJob,
  { plan, sources }: EndedStream,
): Promise<Absences> {
  const [source] = sources;
  const { config, expected } = plan;
  if (!source || !(config.max_age || config.allow_msg_ttl) || expected.messages === 0) return noAbsences();
  const { signal } = context;
  const info = await session.api.streamInfo(plan.stream);
  const live = await liveHistory(session, info, signal);
  const sent = SequenceRanges.from([[expected.firstSequence, expected.lastSequence]]);
  const sequences = (await source.describe(signal)).live ?? sent;
  const backup = { source, sequences, consumers: await source.consumers(signal) };
  const unlimited = Number.POSITIVE_INFINITY;
  return await classifyAbsent([sent.intersection(sequences).difference(live.sequences)], {
    config,
    signal,
    backups: [backup],
    select: choices.cut?.select,
    now: Date.parse(info.ts ?? "") || clockOf(context).now(),
    claims: { finished: unlimited, superseded: unlimited, limit: unlimited, excluded: unlimited },
  });
}
