import { crc32 } from "node:zlib";
import { unfinishedDrills } from "../maintenance/overview/drill-attempts.ts";
import {
  copyReport,
  type DrillAttempt,
  type RepositoryFacts,
  type StreamDrills,
} from "../maintenance/overview/facts.ts";
import type { RepositoryOverview, StreamOverview } from "../maintenance/overview/overview.ts";
import { wholeSite } from "../maintenance/overview/site-facts.ts";
import { restoresSince } from "../repository/restores/restore-records.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../repository/snapshots/shard.ts";
import { ageOf, isInFuture } from "../repository/snapshots/times.ts";
import { hourMs } from "../time/duration.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { isDue, longestGap, nextDue, type Schedule } from "./schedule.ts";

/** An account as the agent knows it. */
export interface DueAccount {
  readonly label: string;
  /** null: it was never reached. */
  readonly name: string | null;
  /** When this process last tried to back it up. */
  readonly triedAt?: string | undefined;
}

/** What has to be done now. */
export interface DueWork {
  /** Labels of accounts. */
  readonly backups: readonly string[];
  readonly verification: boolean;
  readonly retention: boolean;
  /** Streams, as "ACCOUNT/STREAM": those that were not drilled for longest. */
  readonly drills: readonly string[];
  /** Names of the further repositories. */
  readonly copies: readonly string[];
}

/** A drill restores so many streams at once. The others follow. */
const maxStreamsPerDrill = 50;

type Schedules = Pick<AgentSettings, "backup" | "verify" | "retention" | "drill" | "copies">;

type Known = { readonly facts: RepositoryFacts; readonly overview: RepositoryOverview };

/** What a shard decides by: its own streams. That another shard has failed must not postpone its backups. Pure. */
export function partOfShard({ facts, overview }: Known, shard: Shard | undefined): Known {
  if (shard === undefined) return { facts, overview };
  const isOwn = (one: Pick<StreamOverview, "account" | "stream">): boolean => isInShard(one, shard);
  return {
    facts: { ...facts, streams: facts.streams.filter(isOwn), unexpected: [] },
    overview: { ...overview, streams: overview.streams.filter(isOwn) },
  };
}

/** Decides from the settings, from what the repository says was done, and from the time. Pure. */
export function dueWork(
  { backup, verify, retention, drill, copies }: Schedules,
  accounts: readonly DueAccount[],
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  hasBackups = facts.streams.length > 0,
): DueWork {
  const now = new Date(overview.at);
  const since = (time: string | undefined): Date | undefined => (time === undefined ? undefined : new Date(time));
  const { verification: verified, retention: retained } = facts.newest;
  const unfinished = unfinishedDrills(facts);
  const drilled = overview.streams
    .filter(({ isPresent }) => isPresent)
    .filter((stream) => isDrillDue(drill, stream, facts.drills.get(keyOf(stream)), now))
    .map((stream) => ({ name: keyOf(stream), last: facts.drills.get(keyOf(stream))?.lastAt }))
    .sort((a, b) => ((a.last ?? "") < (b.last ?? "") ? -1 : 1))
    .map(({ name }) => name);
  const usual = drilled.filter((name) => !unfinished.has(name)).slice(0, maxStreamsPerDrill);
  // A stream whose drill did not end comes last and alone, so that it takes no others along again.
  const retried = drilled.find((name) => mayRetry(drill, unfinished.get(name), now));
  const lastAttempt = attemptFinder(facts, overview);
  return {
    backups: accounts
      .filter(
        (account) =>
          isDue(backup, { last: since(lastAttempt(account)), name: "backup" }, now) ||
          wasRestored(facts, overview, account),
      )
      .map(({ label }) => label),
    verification: hasBackups && isDue(verify.when, { last: since(verified?.at), name: "verification" }, now),
    retention: hasBackups && isDue(retention.when, { last: since(retained?.at), name: "retention" }, now),
    drills: usual.length === 0 && retried !== undefined ? [retried] : usual,
    copies: copies
      .filter(({ name, repository: { repository: place }, when }) => {
        const { doneAt, agentDoneAt = doneAt } = copyReport(facts.newest, { name, place });
        return hasBackups && isDue(when, { last: since(agentDoneAt ?? undefined), name }, now);
      })
      .map(({ name }) => name),
  };
}

/** When the first of the accounts is due for a backup; RFC 3339; null: never. Pure. */
export function nextBackup(
  when: Schedule,
  accounts: readonly DueAccount[],
  facts: RepositoryFacts,
  overview: RepositoryOverview,
): string | null {
  const lastAttempt = attemptFinder(facts, overview);
  const times = accounts.flatMap((account) => {
    const last = lastAttempt(account);
    const lastTime = { last: last === undefined ? undefined : new Date(last), name: "backup" };
    return nextDue(when, lastTime, new Date(overview.at))?.toISOString() ?? [];
  });
  return times.sort()[0] ?? null;
}

/** A restored stream is backed up at once: until then, no backup has it as it is, and none has confirmed the restore. */
function wasRestored(
  facts: RepositoryFacts,
  { at: now }: RepositoryOverview,
  { label, name, triedAt = "" }: DueAccount,
): boolean {
  const fresh = facts.restores.filter(
    ({ account, at, isElsewhere }) =>
      (account === name || label === wholeSite) && !isElsewhere && triedAt < at && at <= now,
  );
  const since = restoresSince(fresh);
  return fresh.length > 0 && facts.streams.some((entry) => since(entry).length > 0);
}

/** The pause after a drill that did not end is an hour at first, and grows fourfold up to the time between drills. */
function mayRetry(when: Schedule, attempt: DrillAttempt | undefined, now: Date): boolean {
  if (attempt === undefined) return false;
  const gap = longestGap(when, now);
  return ageOf(attempt.at, now) >= Math.min(gap, Math.min(hourMs, gap / 8) * 4 ** (attempt.count - 1));
}

/** Streams share this many moments in each period. Otherwise each would need its own server start and report. */
const drillGroups = 28;

function isDrillDue(when: Schedule, stream: StreamOverview, drills: StreamDrills | undefined, now: Date): boolean {
  // A drill of an old backup postpones the next one only by an hour.
  const isSettled = drills?.hasFailed === false && ageOf(drills.lastAt, now.getTime()) > hourMs;
  const last = drills && new Date((isSettled && stream.testedBackup?.isOld && stream.provenAt) || drills.lastAt);
  if (isDue(when, { last, name: `drill ${crc32(keyOf(stream)) % drillGroups}` }, now)) return true;
  if (!drills?.proven || drills.hasFailed || "cron" in when || !Number.isFinite(when.everyMs)) return false;
  // The drill of a much smaller stream says little about how long a restore takes now.
  const hasGrown = stream.messages > 10 * Math.max(10, drills.proven.messages);
  return hasGrown && now.getTime() - Date.parse(drills.lastAt) > hourMs;
}

/** Finds when a whole account was last backed up, or when that was last tried. It reads the streams once for all. */
function attemptFinder(
  { unexpected, streams: entries }: RepositoryFacts,
  { streams, at }: RepositoryOverview,
): (account: DueAccount) => string | undefined {
  const now = Date.parse(at);
  const takenAt = new Map(entries.map((entry) => [keyOf(entry), entry.takenAt]));
  const present = streams.filter(({ isPresent }) => isPresent);
  const byAccount = Map.groupBy(present, ({ account }): string | null => account);
  const ofAccounts = unexpected.filter(({ stream }) => stream === "*");
  return ({ label, name, triedAt }) => {
    // The oldest backup counts: a person who backs up one stream must not postpone the others.
    // Nor must a follower postpone snapshots.
    const [oldest] = (byAccount.get(name) ?? []).map((one) => takenAt.get(keyOf(one)) ?? one.safeUntil).sort();
    const failures = ofAccounts.filter(({ account }) => account === name || account === label);
    return [oldest, triedAt, ...failures.map((one) => one.at)]
      .filter((time) => time !== undefined && !isInFuture(time, now))
      .sort()
      .at(-1);
  };
}
