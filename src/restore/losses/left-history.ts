import { ignoring } from "../../errors.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import type { ComparedBackup, TailOfBackup } from "../../repository/restores/restore-records.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { clockOf } from "../../system/context.ts";
import type { EndedStream } from "../job/loss-review.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { Missing } from "./count-missing.ts";

/** What a restore has left out before its tail. */
export interface LeftHistory {
  readonly tail: TailOfBackup;
  /**
   * The messages that have not expired, if the stream can have none of them. A comparison with the server could read them
   * all, and would only take away those that the stream's limits leave no room for.
   */
  readonly missing: Missing | undefined;
}

/** The sequence before which a restore leaves messages out, or 0. Only the oldest source has one. Pure. */
export const startOf = ([oldest]: readonly BackupSource[]): number =>
  oldest instanceof RepositorySource ? oldest.firstSequence : 0;

/** The same sources without their start. */
export const withHistory = (sources: readonly BackupSource[]): readonly BackupSource[] =>
  sources.map((one) => (one instanceof RepositorySource ? one.ofState({ ...one.state, start: undefined }) : one));

/** Undefined unless the restore has left out history, and nothing else. It throws no RelightError. */
export async function leftHistory(
  { choices, context }: RestoreJob,
  { plan, sources, done }: EndedStream,
): Promise<LeftHistory | undefined> {
  const [oldest] = sources;
  const isTail = oldest instanceof RepositorySource && oldest.firstSequence > 0 && !oldest.hasLostMessages;
  if (!isTail || choices.cut || !(done ?? plan.merge)) return undefined;
  const { facts, live, lastBefore } = (await withHistory([oldest])[0]?.describe().catch(ignoring())) ?? {};
  if (!facts?.lastTime || !live) return undefined;
  const { firstSequence, state } = oldest;
  const maxAgeMs = limitOf(plan.config.max_age) / 1e6;
  const expires = Number.isFinite(maxAgeMs);
  const expiresAt = expires ? new Date(Date.parse(facts.lastTime) + maxAgeMs).toISOString() : undefined;
  const lastExpired = expires ? lastBefore?.(BigInt(Math.round(clockOf(context).now() - maxAgeMs)) * 1_000_000n) : 0;
  const { found, returning } = plan.merge ?? {};
  const hasNone = done !== undefined || found === "missing" || (found === "created-anew" && returning?.messages !== 0);
  return {
    tail: { firstSequence, chosenAt: state.chosenAt, lastTime: facts.lastTime, expiresAt },
    missing: hasNone
      ? { count: live.upTo(firstSequence - 1).above(lastExpired ?? 0).count, unit: "message" }
      : undefined,
  };
}

/**
 * The record that makes the history a loss of a stream that had none: after a replacement, or once the backup's site has
 * moved to the servers. Undefined for a backup of another account. Throws the errors of the store and of the API.
 */
export async function lossOfHistory(
  { log }: RestoreJob,
  source: RepositorySource,
  { tail, missing }: LeftHistory,
  safetySnapshot: string | undefined,
): Promise<ComparedBackup | undefined> {
  if (!missing || missing.count === 0 || source.state.entry.account !== (await log.account())) return undefined;
  const { takenAt, record } = await source.newestEntry();
  // A loss is open only if it names the stream's last entry, and a replacement has just added one.
  const { repository } = source;
  const safety = safetySnapshot === undefined ? undefined : await findSnapshot(repository, safetySnapshot);
  const saved = safety ? (await repository.readSnapshot(safety)).streams : [];
  const savedAt = saved.filter((entry) => keyOf(entry) === keyOf(source.state.entry)).map((entry) => entry.takenAt);
  const backups = [record.followed?.since ?? [], takenAt, savedAt].flat();
  return { backups, missing: missing.count, isPart: true, part: { firstSequence: tail.firstSequence }, tail };
}
