import { nowhere, type Whereabouts, withWhereabouts } from "../../hints/suggested-commands.ts";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { type Targets, targetFinder } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf, isInFuture } from "../../repository/snapshots/times.ts";
import { timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { newestTime } from "../../time/newest-time.ts";
import {
  type Alarm,
  type AlarmChanges,
  causedBy,
  isSeenByAgent,
  overdue,
  overdueSince,
  type RaisedAlarm,
} from "./alarm.ts";
import type { NewStream, RepositoryFacts } from "./facts.ts";
import { contentAlarms, historyAlarms } from "./history-alarms.ts";
import { streamsWithoutBackup } from "./new-streams.ts";
import type { RepositoryOverview, StreamOverview } from "./overview.ts";
import { questionAlarm } from "./question-alarm.ts";
import { sharedAlarms } from "./shared-alarms.ts";
import { siteAlarms } from "./site-alarms.ts";
import { type CauseOf, causesOf, followingAlarms, stalledStreams } from "./stalled-streams.ts";
import { uncoveredAlarms } from "./uncovered-streams.ts";
import { unfinishedAlarms } from "./unfinished-alarms.ts";
import { upkeepAlarms } from "./upkeep-alarms.ts";

/**
 * All that is wrong now, from what the repository says. Work that did not happen counts like work that failed.
 * `whereabouts` gives the flags for the commands in a hint. Pure.
 */
export function alarmsOf(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  whereabouts: (account: string | null) => Whereabouts = () => nowhere,
): readonly Alarm[] {
  const { targets } = facts.newest;
  const questions = (facts.standing?.questions ?? []).map(questionAlarm).map((alarm) => {
    // Their commands need no server, and name their sites.
    return { ...alarm, hint: withWhereabouts(alarm.hint, { ...nowhere, repository: whereabouts(null).repository }) };
  });
  if (targets === undefined) return questions;
  if (facts.standing?.retired) {
    // No backup of it is due, but a decision about sites undoes no loss.
    const losses = historyAlarms(facts, overview);
    return [
      ...questions,
      ...losses.map((one) => ({ ...one, hint: withWhereabouts(one.hint, whereabouts(one.account)) })),
    ];
  }
  const now = Date.parse(overview.at);
  const stalled = stalledStreams(facts, overview);
  const causeOf = causesOf(facts, stalled);
  const shared = sharedAlarms(facts, overview, causeOf);
  const ofSite = siteAlarms(facts, overview);
  const unread = new Set(ofSite.flatMap(({ account }) => account ?? []));
  const byAccount = Map.groupBy(overview.streams, ({ account }): string | null => account);
  const ofAccounts = targets.content.accounts.flatMap(({ label, name }) => {
    if (name !== null && unread.has(name)) return [];
    const known = byAccount.get(name) ?? [];
    const streams = known.filter((one) => one.vanishedAt === null && !shared.streams.has(keyOf(one)));
    // All that was backed up is gone, so nothing more can be lost.
    if (known.length > 0 && streams.length === 0) return [];
    const reason = facts.unexpected.findLast(({ account, stream }) => {
      return stream === "*" && (account === label || account === name);
    });
    // Its streams may be new, or belong to a shard that has not run. They have their own alarms.
    if (known.length === 0 && (facts.shards || targets.content.allAccounts) && !reason) return [];
    return accountAlarms({ label, name, streams, reason, facts, now, causeOf });
  });
  // If a whole account is late, one alarm is enough.
  const late = new Set(ofAccounts.filter(({ kind }) => kind === "no-backup").map(({ account }) => account));
  const told = new Set(facts.newest.alarms?.content.lasting.map(({ id }) => id));
  const alarms = [
    ...shared.alarms,
    ...ofSite,
    ...ofAccounts,
    ...neverBackedUp(facts, targets.content, now, causeOf)
      .filter(({ account, stream }) => !shared.streams.has(`${account}/${stream}`) && !unread.has(account ?? ""))
      .filter(({ id, account }) => told.has(id) || !late.has(account)),
    ...uncoveredAlarms(facts, now),
    ...upkeepAlarms(facts, overview),
    ...unfinishedAlarms(facts),
    ...historyAlarms(facts, overview),
    ...contentAlarms(facts, overview),
    ...(facts.newest.alarms?.content.lasting ?? []).filter(isSeenByAgent),
  ];
  // `relight status` may know only the repository. The agent has left the flags that lead to the servers.
  const servers = new Map(facts.newest.alarms?.content.servers?.map(({ account, ...flags }) => [account, flags]));
  const whereaboutsOf = (account: string | null): Whereabouts => {
    const own = whereabouts(account);
    return own.connection.length > 0 ? own : { ...own, ...servers.get(account) };
  };
  const ofBackups = [...alarms, ...followingAlarms(facts, overview, stalled, alarms)]
    .map((alarm) => namedAlarm(alarm, facts.site?.names))
    .map((alarm) => ({ ...alarm, hint: withWhereabouts(alarm.hint, whereaboutsOf(alarm.account)) }));
  return [...questions, ...ofBackups];
}

/** Puts names in the place of keys where people read them. Pure. */
export function namedAlarm<Given extends Alarm>(alarm: Given, names: AccountNames | undefined): Given {
  if (names === undefined) return alarm;
  const { account, text, cause, hint } = alarm;
  const accountName = account === null ? null : names.nameOf(account);
  return {
    ...alarm,
    text: names.inText(text),
    hint: names.inText(hint),
    ...(cause !== undefined && { cause: names.inText(cause) }),
    ...(accountName !== account && { accountName }),
  };
}

interface AccountState {
  readonly label: string;
  readonly name: string | null;
  readonly streams: readonly StreamOverview[];
  /** Why the last backup of the whole account failed. */
  readonly reason: RepositoryFacts["unexpected"][number] | undefined;
  readonly facts: RepositoryFacts;
  readonly now: number;
  readonly causeOf: CauseOf;
}

const pastLimit = (ms: number): string => `so more than the allowed ${spanText(ms)} of messages would be lost`;
const streamHint = "See what is wrong with the stream: relight cluster status";
const unfinished = {
  text: "its first backup has not finished",
  hint: "A large stream takes a while. Check the agent's log for errors.",
};

function accountAlarms({ label, name, streams, reason, facts, now, causeOf }: AccountState): readonly Alarm[] {
  const { targets } = facts.newest;
  // Before the first backup, the time counts from when the targets were stored. Each new account stores them again.
  const seen = facts.newest["new-streams"]?.content.streams.filter(({ account }) => account === name) ?? [];
  const [began = ""] = [
    targets?.at ?? "",
    ...(targets?.content.allAccounts ? seen.map(({ since }) => since) : []),
  ].sort();
  const last = newestTime(streams.map(({ safeUntil }) => safeUntil));
  const lossMs = now - Date.parse(last || began);
  const strictest = Math.min(
    ...streams.map(({ target }) => target.loseAtMostMs),
    ...(last === "" ? [targets?.content.loseAtMostMs ?? 0] : []),
  );
  const { failures } = facts;
  const repositoryFailure = failures?.repository ?? failures?.backup;
  const alarms: Alarm[] = [];
  const who = name ? `account ${name}` : label;
  if (last !== "" && isInFuture(last, now)) {
    return [
      {
        id: `no-backup ${label}`,
        kind: "no-backup",
        account: name,
        stream: null,
        until: null,
        text: `the last backup of ${who} is dated in the future, at ${timeText(last)}, so its age is unknown`,
        hint: "When the clocks are right, the next backup corrects the date. Compare them with: relight check",
      },
    ];
  }
  // The streams of one run become late a moment apart, and share one alarm.
  const isOfLastRun = ({ lossMs: own }: StreamOverview): boolean => own - lossMs <= strictest / 10;
  const isLate = lossMs > strictest || streams.some((one) => one.lossMs > one.target.loseAtMostMs && isOfLastRun(one));
  if (isLate) {
    const since = last === "" ? "has never been backed up" : `has not been backed up since ${timeText(last)}`;
    const hint = "Check the server and the credentials with: relight agent --check";
    const failed = reason && reason.at > last ? { text: reason.text, hint } : undefined;
    const failure = repositoryFailure ?? failed ?? streams.map(causeOf).find(Boolean);
    alarms.push({
      id: `no-backup ${label}`,
      kind: "no-backup",
      account: name,
      stream: null,
      until: null,
      since: overdueSince(last || began, strictest),
      ...overdue(`${who} ${since}, ${pastLimit(strictest)}`, failure, failures),
    });
  }
  for (const { account, stream, target, lossMs: own, safeUntil, restoreMs } of streams) {
    const about = { account, stream, until: null };
    // Where the whole account is late, one alarm says so.
    if (own > target.loseAtMostMs && (!isLate || own - lossMs > target.loseAtMostMs)) {
      const failed = facts.unexpected.findLast(
        (one) => one.account === account && [stream, "*"].includes(one.stream) && one.at >= safeUntil,
      );
      alarms.push({
        id: `stream-not-backed-up ${account}/${stream}`,
        kind: "stream-not-backed-up",
        ...about,
        since: overdueSince(safeUntil, target.loseAtMostMs),
        ...overdue(
          `${account}/${stream} has not been backed up since ${timeText(safeUntil)}, ${pastLimit(target.loseAtMostMs)}`,
          failed ? { text: failed.text, hint: streamHint } : (repositoryFailure ?? causeOf(about)),
          failures,
        ),
      });
    }
    if (restoreMs !== null && target.backWithinMs !== null && restoreMs > target.backWithinMs) {
      alarms.push({
        id: `slow-restore ${account}/${stream}`,
        kind: "slow-restore",
        ...about,
        text: `a restore of ${account}/${stream} would take about ${spanText(restoreMs)} by its last drill, but \`back within\` allows ${spanText(target.backWithinMs)}`,
        hint: "Give the stream limits, split it, or allow more time with `back within`.",
      });
    }
  }
  return alarms;
}

/** Streams that have waited too long for their first backup, whether it failed, still runs or never began. */
function neverBackedUp(facts: RepositoryFacts, targets: Targets, now: number, causeOf: CauseOf): readonly Alarm[] {
  const targetOf = targetFinder(targets);
  const failures = new Map(facts.unexpected.filter(({ code }) => code === "failed").map((one) => [keyOf(one), one]));
  // With all accounts, nobody has chosen the stream or tried its user, so a failure is told at once.
  const isRefused = (one: NewStream): boolean =>
    targets.allAccounts === true && (failures.get(keyOf(one))?.at ?? "") >= one.since;
  return streamsWithoutBackup(facts)
    .filter((one) => ageOf(one.since, now) > targetOf(one).loseAtMostMs || isRefused(one))
    .map(({ account, stream, since }) => {
      const key = keyOf({ account, stream });
      const failure = failures.get(key) ?? failures.get(keyOf({ account, stream: "*" }));
      return {
        id: `stream-not-backed-up ${key}`,
        kind: "stream-not-backed-up",
        account,
        stream,
        until: null,
        since: overdueSince(since, targetOf({ account, stream }).loseAtMostMs),
        ...causedBy(
          `${key} has never been backed up`,
          (failure && { text: failure.text, hint: streamHint }) ??
            facts.failures?.["first-backup"] ??
            causeOf({ account, stream }) ??
            unfinished,
        ),
      };
    });
}

/** Each alarm is raised once, and its end is told once. Pure. */
export function alarmChanges(before: readonly RaisedAlarm[], now: readonly Alarm[], at: string): AlarmChanges {
  const known = new Map(before.map((alarm) => [alarm.id, alarm]));
  const began = ({ since = at }: Alarm): string => (since < at ? since : at);
  const lasting = now.map((alarm): RaisedAlarm => {
    const told = known.get(alarm.id);
    // A repair changes what is left to do.
    if (told?.kind === "damaged")
      return { ...told, text: alarm.text, hint: alarm.hint, ...(alarm.cause && { cause: alarm.cause }) };
    if (told?.kind !== "history") return told ?? { ...alarm, since: began(alarm) };
    // The advice for a loss depends on which others are still open.
    const { incident: _earlier, ...rest } = told;
    return { ...rest, hint: alarm.hint, ...(alarm.incident && { incident: alarm.incident }) };
  });
  const ids = new Set(now.map(({ id }) => id));
  return {
    lasting,
    began: lasting.filter(({ id }) => !known.has(id)),
    ended: before.filter(({ id }) => !ids.has(id)),
  };
}
