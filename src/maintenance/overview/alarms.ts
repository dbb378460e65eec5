import { actionsOf, type Hint, hintText } from "../../hints/hint.ts";
import { completeHint, nowhere, type Whereabouts } from "../../hints/suggested-commands.ts";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { type Alarm, type AlarmChanges, type DraftAlarm, isSeenByAgent, type RaisedAlarm } from "./alarm.ts";
import { consumerAlarms } from "./consumer-alarms.ts";
import type { RepositoryFacts } from "./facts.ts";
import { contentAlarms, historyAlarms } from "./history-alarms.ts";
import { loadAlarms } from "./load-alarms.ts";
import type { RepositoryOverview } from "./overview.ts";
import { questionAlarm } from "./question-alarm.ts";
import { replicaAlarms, withoutRepeats } from "./replica-alarms.ts";
import { sharedAlarms } from "./shared-alarms.ts";
import { siteAlarms, siteFaults } from "./site-alarms.ts";
import { causesOf, followingAlarms, stalledStreams } from "./stalled-streams.ts";
import { accountAlarms, neverBackedUp } from "./target-alarms.ts";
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
    return completeAlarm(alarm, { ...nowhere, repository: whereabouts(null).repository });
  });
  if (targets === undefined) return questions;
  const losses = historyAlarms(facts, overview);
  if (facts.standing?.retired) {
    // No backup of it is due, but a decision about sites undoes no loss.
    return [...questions, ...losses.map((one) => completeAlarm(one, whereabouts(one.account)))];
  }
  const now = Date.parse(overview.at);
  const stalled = stalledStreams(facts, overview);
  const causeOf = causesOf(facts, stalled);
  const shared = sharedAlarms(facts, overview, causeOf);
  const ofSite = siteAlarms(facts, overview);
  const unread = new Set(ofSite.flatMap(({ account }) => account ?? []));
  const ofLoading = loadAlarms(facts, overview);
  const notLoaded = new Set(ofLoading.map(({ account, stream }) => `${account}/${stream}`));
  const byAccount = Map.groupBy(overview.streams, ({ account }): string | null => account);
  const ofAccounts = targets.content.accounts.flatMap(({ label, name }) => {
    if (name !== null && unread.has(name)) return [];
    const known = byAccount.get(name) ?? [];
    const streams = known.filter(
      (one) => one.isPresent && !shared.streams.has(keyOf(one)) && !notLoaded.has(keyOf(one)),
    );
    // All that was backed up is gone, so nothing more can be lost.
    if (known.length > 0 && streams.length === 0) return [];
    const reason = facts.unexpected.findLast(({ account, stream }) => {
      return stream === "*" && (account === label || account === name);
    });
    // Its streams may be new, or belong to a shard that has not run. They have their own alarms.
    if (known.length === 0 && (facts.shards || targets.content.allAccounts) && !reason) return [];
    // Without a backup to count from, the RPO of an offline leaf node counts from the start of the outage.
    const outage = known.length === 0 && siteFaults(facts).find((fault) => fault.isLeafOutage && fault.about === name);
    if (outage && ageOf(outage.since, now) <= targets.content.loseAtMostMs) return [];
    return accountAlarms({ label, name, streams, reason, facts, now, causeOf });
  });
  // If a whole account is late, one alarm is enough.
  const late = new Set(ofAccounts.filter(({ kind }) => kind === "no-backup").map(({ account }) => account));
  const told = new Set(facts.newest.alarms?.content.lasting.map(({ id }) => id));
  const alarms = [
    ...shared.alarms,
    ...ofSite,
    ...ofLoading,
    ...ofAccounts,
    ...neverBackedUp(facts, targets.content, now, causeOf)
      .filter(({ account, stream }) => !shared.streams.has(`${account}/${stream}`) && !unread.has(account ?? ""))
      .filter(({ id, account }) => told.has(id) || !late.has(account)),
    ...uncoveredAlarms(facts, now),
    ...upkeepAlarms(facts, overview),
    ...replicaAlarms(facts),
    ...unfinishedAlarms(facts),
    ...losses,
    ...consumerAlarms(facts, overview, losses),
    ...contentAlarms(facts, overview),
    ...(facts.newest.alarms?.content.lasting ?? []).filter(isSeenByAgent),
  ];
  // `relight status` may know only the repository. The agent has left the flags that lead to the servers.
  const servers = new Map(facts.newest.alarms?.content.servers?.map(({ account, ...flags }) => [account, flags]));
  const whereaboutsOf = (account: string | null): Whereabouts => {
    const own = whereabouts(account);
    return own.connection.length > 0 ? own : { ...own, ...servers.get(account) };
  };
  const ofBackups = withoutExplained([...alarms, ...followingAlarms(facts, overview, stalled, alarms)], told)
    .map((alarm) => namedAlarm(alarm, facts.site?.names))
    .map((alarm) => completeAlarm(alarm, whereaboutsOf(alarm.account)));
  return [...questions, ...ofBackups];
}

function completeAlarm(alarm: DraftAlarm, whereabouts: Whereabouts): Alarm {
  const hint = completeHint(alarm.hint, whereabouts);
  const actions = actionsOf(hint);
  return { ...alarm, hint: hintText(hint), ...(actions.length > 0 && { actions }) };
}

/** Leaves out new alarms about a stream whose trouble an alarm of the cluster explains. `told`: ids of raised alarms. Pure. */
export function withoutExplained<Given extends DraftAlarm>(
  alarms: readonly Given[],
  told: ReadonlySet<string>,
): Given[] {
  const explained = new Set(alarms.flatMap(({ streams = [] }) => streams));
  const isExplained = ({ kind, account, stream }: Given): boolean =>
    (kind === "history" || kind === "consumer" || kind === "stream-not-backed-up") &&
    explained.has(`${account}/${stream}`);
  return alarms.filter((alarm) => told.has(alarm.id) || !isExplained(alarm));
}

/** Puts names in the place of keys where people read them. Pure. */
export function namedAlarm<Given extends DraftAlarm>(alarm: Given, names: AccountNames | undefined): Given {
  if (names === undefined) return alarm;
  const { account, text, cause, hint } = alarm;
  const accountName = account === null ? null : names.nameOf(account);
  const namedPart = (part: Hint[number]): Hint[number] =>
    typeof part === "string" ? names.inText(part) : { ...part, words: part.words.map((word) => names.inText(word)) };
  return {
    ...alarm,
    text: names.inText(text),
    hint: typeof hint === "string" ? names.inText(hint) : hint.map(namedPart),
    ...(cause !== undefined && { cause: names.inText(cause) }),
    ...(accountName !== account && { accountName }),
  };
}

/** Each alarm is raised once, and its end is told once. Pure. */
export function alarmChanges(before: readonly RaisedAlarm[], found: readonly Alarm[], at: string): AlarmChanges {
  const known = new Map(before.map((alarm) => [alarm.id, alarm]));
  const now = withoutRepeats(found, new Set(known.keys()));
  const began = ({ since = at }: Alarm): string => (since < at ? since : at);
  const lasting = now.map(({ actions: _actions, ...alarm }): RaisedAlarm => {
    const told = known.get(alarm.id);
    if (told?.kind === "cluster") return { ...told, ...alarm, since: told.since };
    // A repair changes what is left to do. And an alarm can be raised before its cause is known: a timeout may turn out
    // to be an expired certificate.
    const hasNewCause = told?.kind !== "history" && alarm.cause !== undefined && alarm.cause !== told?.cause;
    if (told && (told.kind === "damaged" || hasNewCause))
      return { ...told, text: alarm.text, hint: alarm.hint, ...(alarm.cause && { cause: alarm.cause }) };
    if (told?.kind !== "history") return told ?? { ...alarm, since: began(alarm) };
    // The advice for a loss depends on which others are still open, and its audit event may be stored late.
    const { incident: _earlier, ...rest } = told;
    return {
      ...rest,
      text: alarm.text,
      hint: alarm.hint,
      ...(alarm.audit && { audit: alarm.audit }),
      ...(alarm.incident && { incident: alarm.incident }),
    };
  });
  const ids = new Set(now.map(({ id }) => id));
  return {
    lasting,
    began: lasting.filter(({ id }) => !known.has(id)),
    ended: before.filter(({ id }) => !ids.has(id)),
  };
}
