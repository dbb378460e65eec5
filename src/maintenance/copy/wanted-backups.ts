import { planExpiry } from "../../repository/log/expire-log.ts";
import type { Repository } from "../../repository/repository.ts";
import { type ForgetPolicy, type KeepRules, StreamPolicies } from "../../repository/retention/policy.ts";
import { earlierClock } from "../../repository/retention/retention-facts.ts";
import { selectSnapshots } from "../../repository/retention/select-snapshots.ts";
import { withExpired } from "../../repository/snapshots/expired-backups.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { lastRuns } from "../../repository/snapshots/latest-entries.ts";
import { newestCover, overlaps } from "../../repository/snapshots/shard-cover.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type Context, clockOf } from "../../system/context.ts";

/** The backups that the policy of a copy would not remove at once. */
export interface WantedBackups {
  /** The ids of the snapshots that have one. */
  readonly snapshots: ReadonlySet<string>;
  /** The start of the log that some stream keeps, in ms. */
  readonly logSince: number;
  /** Moves the entries that are not wanted from `streams` to `expired`. */
  filter(snapshot: Snapshot): Snapshot;
}

/** It reads only the newest snapshots, because copies may run every few minutes. Throws the store's errors. */
export async function findWantedBackups(
  context: Context,
  source: Repository,
  policy: ForgetPolicy,
): Promise<WantedBackups> {
  const all = await source.snapshots();
  const now = await earlierClock(source);
  const policies = new StreamPolicies(policy);
  const allRules = [policy, ...(policy.perStream ?? []), ...(policy.atLeast ?? [])];
  const selectedBy = (rules: KeepRules): ReadonlySet<string> =>
    new Set([...selectSnapshots(all, rules, now).keys()].map(({ id }) => id));
  const selections = new Map<KeepRules, ReadonlySet<string>>(allRules.map((rules) => [rules, selectedBy(rules)]));
  const logSince = clockOf(context).now() - Math.max(...allRules.map((rules) => policies.momentsMsIn(rules)));
  const { needed } = await planExpiry(source, { before: logSince, snapshots: all, last: new Map() });
  const whole = new Set([...needed, ...(await snapshotsWithLastBackups(source))]);
  const isWanted = (id: string, entry: StreamEntry): boolean =>
    whole.has(id) || policies.rulesOf(entry).some((rules) => selections.get(rules)?.has(id));
  const filter = (snapshot: Snapshot): Snapshot => withExpired(snapshot, (entry) => !isWanted(snapshot.id, entry));
  return { snapshots: new Set([whole, ...selections.values()].flatMap((ids) => [...ids])), logSince, filter };
}

/** The last run, all runs that overlapped it, and those before safety snapshots. */
async function snapshotsWithLastBackups(source: Repository): Promise<readonly string[]> {
  const last = await lastRuns(source);
  const newest = newestCover(last).items;
  const overlapsNewest = ({ shard, finished }: Snapshot): boolean =>
    newest.some((run) => overlaps(run.shard, shard) && finished >= run.started);
  const { holders } = await readLastBackups(source);
  return [...holders, ...last.filter(overlapsNewest).map(({ id }) => id)];
}
