import { isRelightError } from "../../errors.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { askReplicas } from "../../jetstream/unused-name.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { Ground, RestoreJob } from "../job/restore-job.ts";
import type { Leftovers, RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { holdsNothing } from "../swap/contested-name.ts";

/**
 * Returns the account with the names free that killed restores have taken. A stream with a creation's mark says so
 * itself. For the others, the run's record or a note has to. `names`: those that the job wants. Changes nothing.
 */
export async function findLeftovers(
  { session: { api }, lock, journal, context }: RestoreJob,
  { target, pending }: Ground,
  names: readonly string[],
): Promise<RestoreTarget> {
  const leftovers = new Map(journal?.leftovers);
  for (const info of target.streams.filter((info) => holderOf(info).kind === "creating")) {
    if (!(await lock?.isTaken(info.config.name))) leftovers.set(info.config.name, info);
  }
  // A killed replacement has saved the old stream. A cluster may still hold its name, or complete what it was sent.
  for (const { restore, running } of pending.found) {
    const { stream, before, merge } = restore;
    if (!before || merge || running || !names.includes(stream)) continue;
    const info = targetStreams(target).byName.get(stream);
    if (info ? holderOf(info).hasOnlyBackup : target.clustered && !target.missing.includes(stream))
      leftovers.set(stream, info);
  }
  const silent = target.missing.filter((name) => names.includes(name) && !leftovers.has(name));
  await inParallel(silent, 16, async (name) => {
    const answers = await askReplicas(api, name, context);
    const holders = answers.flatMap((one) => (isRelightError(one) ? [] : holderOf(one)));
    const isNoted = pending.noted.has(name) && (holdsNothing(answers) || holders.some((one) => one.hasOnlyBackup));
    if (isNoted || holders.some(({ kind }) => kind === "creating")) leftovers.set(name, undefined);
  });
  return withLeftovers(target, leftovers);
}

/** The account with these names free. Pure. */
export function withLeftovers(target: RestoreTarget, leftovers: Leftovers): RestoreTarget {
  if (leftovers.size === 0) return target;
  return {
    ...target,
    streams: target.streams.filter(({ config }) => !leftovers.has(config.name)),
    missing: target.missing.filter((name) => !leftovers.has(name)),
    leftovers: new Map([...(target.leftovers ?? []), ...leftovers]),
  };
}
