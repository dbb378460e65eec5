import { RelightError } from "../../errors.ts";
import { checkOptions, optionType } from "../../system/check-options.ts";
import { systemClock } from "../../system/clock.ts";
import { currentDate } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { defaultMomentsMs, type LogExpiry, planExpiry } from "../log/expire-log.ts";
import type { Repository } from "../repository.ts";
import { removeTruncatedObjects } from "../runs/truncated-objects.ts";
import { readSites } from "../sites/site-list.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { readLastBackups } from "../snapshots/last-backups.ts";
import { keyOf, readableSnapshots, readUndamaged } from "../snapshots/latest-entries.ts";
import { isReleased, readReleases } from "../snapshots/releases.ts";
import type { Shard } from "../snapshots/shard.ts";
import { newestCover, overlaps, ShardCover, shardKey } from "../snapshots/shard-cover.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { isInFuture } from "../snapshots/times.ts";
import { tryDelete } from "../store/deletions.ts";
import { heldSnapshots } from "./holds.ts";
import { unreleasedLosses } from "./unreleased-losses.ts";
import { noteUnwanted } from "./unwanted.ts";

/** A retention policy. A snapshot is forgotten unless at least one rule keeps it. It needs either a rule or `only`. */
export interface ForgetPolicy {
  readonly last?: number | undefined;
  /** Keep the last snapshot of this many hours, days, weeks and months. Times are UTC, and weeks start on Monday. */
  readonly hourly?: number | undefined;
  readonly daily?: number | undefined;
  readonly weekly?: number | undefined;
  readonly monthly?: number | undefined;
  /** Keep all snapshots up to this age, in milliseconds. */
  readonly withinMs?: number | undefined;
  /** Keep every followed moment up to this age, and the snapshots that those need. Default: two days. */
  readonly momentsMs?: number | undefined;
  /** Ids of snapshots to forget. All others are kept. */
  readonly only?: readonly string[] | undefined;
}

export interface ForgetDecision {
  readonly snapshot: SnapshotName;
  /** Why the snapshot is kept. Empty if it is forgotten. */
  readonly reasons: readonly string[];
}

/** Why a policy cannot be meant: it would keep nothing, or it both names snapshots and has rules. Pure. */
export function policyFault({
  last,
  hourly,
  daily,
  weekly,
  monthly,
  withinMs,
  only,
}: ForgetPolicy): "no rule" | "both" | undefined {
  const hasRule = [last, hourly, daily, weekly, monthly].some(Boolean) || typeof withinMs === "number";
  if (only) return hasRule ? "both" : undefined;
  return hasRule ? undefined : "no rule";
}

/** Throws USAGE. */
function checkPolicy(policy: ForgetPolicy): void {
  const { count, milliseconds, strings } = optionType;
  const counts = { last: count, hourly: count, daily: count, weekly: count, monthly: count };
  checkOptions("the policy", policy, { ...counts, withinMs: milliseconds, momentsMs: milliseconds, only: strings });
  const fault = policyFault(policy);
  if (fault === undefined) return;
  const message =
    fault === "both" ? 'the policy has both "only" and rules' : "the policy has no rule that keeps snapshots";
  throw new RelightError("USAGE", message, {
    hint: "Pass rules such as { last: 10, daily: 14 }, or name snapshots: { only: [id] }.",
  });
}

const day = 86_400_000;
const periods = {
  hourly: (time: Date) => time.toISOString().slice(0, 13),
  daily: (time: Date) => time.toISOString().slice(0, 10),
  // 1 January 1970 was a Thursday.
  weekly: (time: Date) => String(Math.floor((time.getTime() / day + 3) / 7)),
  monthly: (time: Date) => time.toISOString().slice(0, 7),
} as const;

/** Pure. `snapshots`: oldest first. `held`: ids that a person holds. */
export function planForget(
  snapshots: readonly SnapshotName[],
  policy: ForgetPolicy,
  { now, held }: { readonly now: Date; readonly held: ReadonlySet<string> },
): readonly ForgetDecision[] {
  // A snapshot from the future must not take the place of another. The next backup corrects its time.
  const future = policy.only ? [] : snapshots.filter(({ time }) => isInFuture(time, now));
  const newest = snapshots.slice(0, snapshots.length - future.length).reverse();
  const reasons = new Map<string, string[]>(snapshots.map(({ id }) => [id, []]));
  const keep = ({ id }: SnapshotName, why: string): void => void reasons.get(id)?.push(why);
  for (const one of future) keep(one, "dated in the future");
  for (const { shard } of new Map(newest.map((one) => [shardKey(one), one])).values()) {
    const related = newest.filter((one) => overlaps(one.shard, shard));
    for (const one of newestPerPeriod(related, shard, policy.last)) keep(one, "last");
    for (const [rule, periodOf] of Object.entries(periods)) {
      for (const one of newestPerPeriod(related, shard, policy[rule as keyof typeof periods], periodOf))
        keep(one, rule);
    }
  }
  for (const one of newest) {
    if (now.getTime() - one.time.getTime() <= (policy.withinMs ?? Number.NEGATIVE_INFINITY)) keep(one, "within");
    if (policy.only && !policy.only.includes(one.id)) keep(one, "not named");
    if (held.has(one.id)) keep(one, "held");
  }
  return snapshots.map((snapshot) => ({ snapshot, reasons: reasons.get(snapshot.id) ?? [] }));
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

/**
 * Deletes snapshots by a policy, but keeps the last backup of each stream until it is released. The newest snapshot
 * of a shard lists its streams, including vanished ones. Overlapping runs may each hold some of the last backups.
 *
 * A snapshot that the store refuses to delete is returned as kept. If reading the snapshots fails, it throws before it
 * deletes anything. Throws USAGE for a policy with an unknown key, a wrong value or no rule.
 */
export async function forgetSnapshots(
  catalogue: Catalogue | Repository,
  policy: ForgetPolicy,
  { dryRun = false }: { readonly dryRun?: boolean | undefined } = {},
): Promise<readonly ForgetDecision[]> {
  checkPolicy(policy);
  if (!dryRun) await removeTruncatedObjects(catalogue);
  const wanted = await retryIfForgotten(() => decide(catalogue, policy));
  if (dryRun) return wanted.decisions;
  const keptLog = (await Array.fromAsync(wanted.expired, (own) => deleteInTurn(catalogue, own))).flat();
  // What is left of the log still builds on its snapshots.
  const withLog = { ...policy, momentsMs: Number.POSITIVE_INFINITY };
  const possible = keptLog.length === 0 ? wanted : await retryIfForgotten(() => decide(catalogue, withLog));
  const needed = new Set(
    possible.decisions.flatMap(({ snapshot, reasons }) => (reasons.length > 0 ? snapshot.id : [])),
  );
  const locked = new Set<SnapshotName>();
  for (const { snapshot } of wanted.decisions.filter(({ reasons }) => reasons.length === 0)) {
    if (needed.has(snapshot.id) || !(await tryDelete(catalogue.deleting, snapshot.name))) locked.add(snapshot);
  }
  const names = [...keptLog, ...[...locked].map(({ name }) => name)];
  await noteUnwanted(catalogue, { names, by: policy.only ? "person" : "policy" });
  return wanted.decisions.map((one) => (locked.has(one.snapshot) ? { ...one, reasons: ["locked by the store"] } : one));
}

/** Stops at the first refusal, so that the log has no holes. Returns the names that are left. */
async function deleteInTurn({ store }: Catalogue, objects: LogExpiry["expired"][number]): Promise<readonly string[]> {
  for (const [at, { name, covered }] of objects.entries()) {
    // Covered objects go first, or they would count again.
    for (const one of [...covered, name]) {
      if (!(await tryDelete(store, one))) return objects.slice(at).map((left) => left.name);
    }
  }
  return [];
}

/** Returns the store's time, or this host's if that is much earlier. A clock that is ahead makes snapshots look old. */
export async function earlierClock({ store }: Catalogue): Promise<Date> {
  const now = await store.now();
  return isInFuture(now, systemClock.now()) ? currentDate() : now;
}

interface Decided extends Pick<LogExpiry, "expired"> {
  readonly decisions: readonly ForgetDecision[];
}

/** The last snapshots of servers that claim the site back. If they get it, their next backup is compared with those. */
async function beforeClaims(
  repository: Catalogue | Repository,
  names: readonly SnapshotName[],
): Promise<readonly SnapshotName[]> {
  if (!("site" in repository)) return [];
  const questions = (await readSites(repository)).flatMap(({ question }) => question ?? []);
  return questions.flatMap(({ site: claimed, displacedAt }) =>
    claimed === repository.site?.id && displacedAt
      ? newestCover(names.filter(({ time }) => time.toISOString() < displacedAt)).items
      : [],
  );
}

async function decide(catalogue: Catalogue | Repository, policy: ForgetPolicy): Promise<Decided> {
  const names = await catalogue.snapshots();
  const held = await heldSnapshots(catalogue);
  const damaged = new Set<string>();
  const backups = await lastBackups(catalogue, names, (id) => damaged.add(id));
  // A damaged snapshot must not take the place of a good one. It stays, because somebody may have a copy of it.
  const judged = policy.only ? names : names.filter(({ id }) => !damaged.has(id));
  const now = await earlierClock(catalogue);
  const planned = planForget(judged, policy, { now, held });
  const reasonsOf = new Map(planned.map(({ snapshot, reasons }) => [snapshot, reasons]));
  const releases = await readReleases(catalogue);
  const kept = [...backups.values()].filter(({ entry }) => !isReleased(releases, entry));
  const last = new Map(kept.map(({ entry }) => [keyOf(entry), entry]));
  const before = now.getTime() - (policy.momentsMs ?? defaultMomentsMs);
  const log = policy.only ? undefined : await planExpiry(catalogue, { before, snapshots: names, last });
  const needed = new Map([...(log?.needed ?? [])].map((id) => [id, "followed moments"]));
  // Without it, a shard that has no streams would count as one that never ran.
  for (const { id, shard } of policy.only ? [] : newestCover(judged).items)
    if (shard) needed.set(id, "last of a shard");
  for (const { id } of policy.only ? [] : await beforeClaims(catalogue, judged)) needed.set(id, "open claim");
  for (const { id } of kept) needed.set(id, "last backup of a stream");
  // A safety snapshot does not take the place of the backup before it.
  const holders = kept.some(({ entry }) => entry.isSafety) ? (await readLastBackups(catalogue)).holders : [];
  for (const id of holders) needed.set(id, "last backup of a stream");
  for (const [id, stream] of await lastBeforeLosses(catalogue, names, kept))
    needed.set(id, `before a loss of ${stream}`);
  const decisions = names.map((snapshot) => {
    const reasons = reasonsOf.get(snapshot) ?? ["damaged"];
    const need = needed.get(snapshot.id);
    return { snapshot, reasons: reasons.length === 0 && need !== undefined ? [need] : reasons };
  });
  return { decisions, expired: log?.expired ?? [] };
}

/** Finds the snapshots that hold the last backup before a loss, and one affected stream for each. */
async function lastBeforeLosses(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  last: readonly { readonly entry: StreamEntry }[],
): Promise<ReadonlyMap<string, string>> {
  const losses = unreleasedLosses(last.map(({ entry }) => entry));
  const wanted = new Set(losses.flatMap((loss) => loss.backups.map((time) => `${keyOf(loss)} ${time}`)));
  const found = new Map<string, string>();
  if (wanted.size === 0) return found;
  for await (const { id, streams } of readableSnapshots(catalogue, names)) {
    for (const entry of streams) if (wanted.delete(`${keyOf(entry)} ${entry.takenAt}`)) found.set(id, entry.stream);
    if (wanted.size === 0) break;
  }
  return found;
}

/** The last backup of every stream, and the newest snapshot that has it. */
export async function lastBackups(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  onDamaged?: (id: string) => void,
): Promise<ReadonlyMap<string, { readonly entry: StreamEntry; readonly id: string }>> {
  const last = new Map<string, { readonly entry: StreamEntry; readonly id: string }>();
  const read = readAhead(names, 8, async (name) => [name.id, await readUndamaged(catalogue, name)] as const);
  for await (const [id, snapshot] of read) {
    if (snapshot === undefined) onDamaged?.(id);
    for (const entry of snapshot?.streams ?? []) {
      const known = last.get(keyOf(entry));
      if (known === undefined || known.entry.takenAt <= entry.takenAt) last.set(keyOf(entry), { entry, id });
    }
  }
  return last;
}
