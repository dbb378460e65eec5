import { isRelightError } from "../../errors.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { type Answer, askReplicas } from "../../jetstream/unused-name.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { PlanInput, RestoreJob } from "../job/restore-job.ts";
import type { Leftovers, RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { holdsNothing } from "../swap/contested-name.ts";

/**
 * Finds the leftovers of interrupted restores: partial streams, and names that a cluster still reserves. Returns the
 * target with those names treated as free. This deletes nothing, but a creation later deletes a leftover without a
 * safety backup. So each needs evidence: a creation marker, the run's journal, or a pending-restore note.
 */
export async function findLeftovers(
  job: RestoreJob,
  { target, pending }: PlanInput,
  wantedNames: readonly string[],
): Promise<RestoreTarget> {
  const leftovers = new Map(job.journal?.leftovers);

  for (const info of target.streams) {
    const { name } = info.config;
    // A creation that is still running holds the lock on its name.
    const isInterruptedCreation = holderOf(info).kind === "creating" && !(await job.lock?.isTaken(name));
    if (isInterruptedCreation) leftovers.set(name, info);
  }

  for (const { restore, running } of pending.found) {
    const { stream } = restore;
    const isInterruptedReplacement = restore.before && !restore.merge && !running;
    if (!isInterruptedReplacement || !wantedNames.includes(stream)) continue;
    const info = targetStreams(target).byName.get(stream);
    // A cluster may still reserve an unlisted name, or complete the transfer later. `target.missing` has the streams
    // that exist but do not respond, which are checked below.
    const mayBeReserved = !info && target.clustered && !target.missing.includes(stream);
    if (mayBeReserved || holderOf(info).hasOnlyBackup) leftovers.set(stream, info);
  }

  const unresponsive = target.missing.filter((name) => wantedNames.includes(name) && !leftovers.has(name));
  await inParallel(unresponsive, 16, async (name) => {
    const answers = await askReplicas(job.session.api, name, job.context);
    if (replicasShowLeftover(answers, pending.noted.has(name))) leftovers.set(name, undefined);
  });
  return withLeftovers(target, leftovers);
}

/** Classifies a stream without a leader from the responses of its replicas. */
function replicasShowLeftover(answers: readonly Answer[], hasNote: boolean): boolean {
  const holders = answers.flatMap((answer) => (isRelightError(answer) ? [] : holderOf(answer)));
  if (holders.some(({ kind }) => kind === "creating")) return true;
  if (!hasNote) return false;
  return holdsNothing(answers) || holders.some(({ hasOnlyBackup }) => hasOnlyBackup);
}

/** Moves the leftovers out of the target's stream lists, so that planning treats their names as free. Pure. */
export function withLeftovers(target: RestoreTarget, leftovers: Leftovers): RestoreTarget {
  if (leftovers.size === 0) return target;
  return {
    ...target,
    streams: target.streams.filter(({ config }) => !leftovers.has(config.name)),
    missing: target.missing.filter((name) => !leftovers.has(name)),
    leftovers: new Map([...(target.leftovers ?? []), ...leftovers]),
  };
}
