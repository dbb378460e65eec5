import { dayMs } from "../../time/duration.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import type { Shard } from "../snapshots/shard.ts";
import { overlaps, ShardCover, shardKey } from "../snapshots/shard-cover.ts";
import { isInFuture } from "../snapshots/times.ts";
import type { KeepRules } from "./policy.ts";

const periods = {
  hourly: (time: Date) => time.toISOString().slice(0, 13),
  daily: (time: Date) => time.toISOString().slice(0, 10),
  // 1 January 1970 was a Thursday.
  weekly: (time: Date) => String(Math.floor((time.getTime() / dayMs + 3) / 7)),
  monthly: (time: Date) => time.toISOString().slice(0, 7),
  yearly: (time: Date) => time.toISOString().slice(0, 4),
} as const;

/**
 * The snapshots that the rules select, each with the names of those rules. `snapshots`: oldest first. One that is not
 * counted can only be kept by its age. Pure.
 */
export function selectSnapshots(
  snapshots: readonly SnapshotName[],
  rules: KeepRules,
  now: Date,
  isCounted: (snapshot: SnapshotName) => boolean = () => true,
): ReadonlyMap<SnapshotName, readonly string[]> {
  // A snapshot from the future must not take the place of another. The next backup corrects its time.
  const future = snapshots.filter(({ time }) => isInFuture(time, now));
  const newest = snapshots.slice(0, snapshots.length - future.length).reverse();
  const reasons = new Map<SnapshotName, readonly string[]>();
  const select = (selected: readonly SnapshotName[], reason: string): void => {
    for (const snapshot of selected) reasons.set(snapshot, [...(reasons.get(snapshot) ?? []), reason]);
  };
  select(future, "dated in the future");
  for (const { shard } of new Map(newest.map((snapshot) => [shardKey(snapshot), snapshot])).values()) {
    const related = newest.filter((snapshot) => overlaps(snapshot.shard, shard) && isCounted(snapshot));
    select(newestPerPeriod(related, shard, rules.last), "last");
    for (const [rule, periodOf] of Object.entries(periods))
      select(newestPerPeriod(related, shard, rules[rule as keyof typeof periods], periodOf), rule);
  }
  const isWithin = ({ time }: SnapshotName): boolean =>
    now.getTime() - time.getTime() <= (rules.withinMs ?? Number.NEGATIVE_INFINITY);
  select(newest.filter(isWithin), "within");
  return reasons;
}

/** Whether a rule such as "daily" counts two times as one period. False for rules without periods. Pure. */
export function isSamePeriod(rule: string, time: Date, other: Date): boolean {
  const periodOf = Object.hasOwn(periods, rule) ? periods[rule as keyof typeof periods] : undefined;
  return periodOf !== undefined && periodOf(time) === periodOf(other);
}

/**
 * A shard's newest snapshot in each of the last `most` periods; without `periodOf`, in each round. Other snapshots count
 * only where they have all of its streams, so those of an earlier number of shards age like any others.
 */
function newestPerPeriod(
  newest: readonly SnapshotName[],
  shard: Shard | undefined,
  most = 0,
  periodOf?: (time: Date) => string,
): readonly SnapshotName[] {
  const covers = new Map<string, ShardCover>();
  const kept: SnapshotName[] = [];
  let complete = 0;
  for (const one of newest) {
    if (complete >= most) break;
    const period = periodOf?.(one.time) ?? String(complete);
    const cover = covers.get(period) ?? new ShardCover(shard);
    covers.set(period, cover);
    if (!cover.add(one.shard)) continue;
    if (shardKey(one) === shardKey({ shard })) kept.push(one);
    if (cover.isComplete) complete++;
  }
  return kept;
}
