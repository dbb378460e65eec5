import { isRelightError } from "../../errors.ts";
import { creationMark } from "../../jetstream/aside.ts";
import { askReplicas } from "../../jetstream/unused-name.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { Leftovers, RestoreTarget } from "../plan/restore-plan.ts";
import type { Ground, RestoreJob } from "../restore-job.ts";
import { holdsNothing } from "../swap/contested-name.ts";

/**
 * Returns the account with the names free that killed restores have taken. A stream with a creation's mark says so
 * itself. For the others, the run's record or a note has to. `names`: those that the job wants. Changes nothing.
 */
export async function findLeftovers(
  { session: { api }, lock, options, context }: RestoreJob,
  { target, pending }: Ground,
  names: readonly string[],
): Promise<RestoreTarget> {
  const leftovers = new Map(options.journal?.leftovers);
  for (const info of target.streams.filter(({ config }) => creationMark(config))) {
    if (!(await lock?.isTaken(info.config.name))) leftovers.set(info.config.name, info);
  }
  const silent = target.missing.filter((name) => names.includes(name) && !leftovers.has(name));
  await inParallel(silent, 16, async (name) => {
    const answers = await askReplicas(api, name, context);
    const isMarked = answers.some((one) => !isRelightError(one) && creationMark(one.config));
    if (isMarked || (pending.noted.has(name) && holdsNothing(answers))) leftovers.set(name, undefined);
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
