import { actionsOf, type Hint, hintText, hintWith } from "../../hints/hint.ts";
import { completeHint, nowhere, type Whereabouts } from "../../hints/suggested-commands.ts";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { noticeRemedy } from "../../repository/losses/loss-remedy.ts";
import type { StreamNotice } from "../../repository/losses/open-findings.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import type { Alarm, DraftAlarm, RaisedAlarm } from "./alarm.ts";
import { evidenceOf } from "./alarm-evidence.ts";
import { type AlarmObservation, nextAlarms } from "./alarm-life.ts";
import { backlogAlarms } from "./backlog-alarms.ts";
import { consumerAlarms } from "./consumer-alarms.ts";
import type { RepositoryFacts } from "./facts.ts";
import { findingAlarms } from "./finding-alarms.ts";
import { contentAlarms, historyAlarms } from "./history-alarms.ts";
import { loadAlarms } from "./load-alarms.ts";
import { noticeAlarms, openNotices } from "./notice-alarms.ts";
import type { RepositoryOverview } from "./overview.ts";
import { questionAlarm } from "./question-alarm.ts";
import { replicaAlarms } from "./replica-alarms.ts";
import { setAsideAlarms } from "./set-aside-alarms.ts";
import { sharedAlarms } from "./shared-alarms.ts";
import { redirectedAlarms, siteAlarms, siteFaults } from "./site-alarms.ts";
import { causesOf, followingAlarms, stalledStreams } from "./stalled-streams.ts";
import { accountAlarms, neverBackedUp } from "./target-alarms.ts";
import { droppedAlarms, uncoveredAlarms } from "./uncovered-streams.ts";
import { unfinishedAlarms } from "./unfinished-alarms.ts";
import { upkeepAlarms } from "./upkeep-alarms.ts";

const catchUpMs = 60_000;

type WhereaboutsOf = (account: string | null) => Whereabouts;

/** The alarms that are open now: those that the agent has stored, after one more step. Pure. */
export function alarmsOf(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  whereabouts: WhereaboutsOf = () => nowhere,
): readonly (Alarm & RaisedAlarm)[] {
  const observation = observeAlarms(facts, overview, whereabouts);
  const actions = new Map(observation.found.map(({ id, actions }) => [id, actions && { actions }]));
  const { lasting } = nextAlarms(facts.newest.alarms?.content.lasting ?? [], observation);
  return lasting.map((alarm) => ({ ...alarm, ...actions.get(alarm.id) }));
}

/** What the repository says for and against alarms. `whereabouts` gives the flags for the commands in a hint. Pure. */
export const observeAlarms = (
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  whereabouts: WhereaboutsOf = () => nowhere,
): AlarmObservation => ({
  at: overview.at,
  found: findAlarms(facts, overview, whereabouts),
  isOver: evidenceOf(facts, overview),
});

/** Runs all rules. Work that did not happen counts like work that failed. */
function findAlarms(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  whereabouts: WhereaboutsOf,
): readonly Alarm[] {
  const { targets } = facts.newest;
  const questions = (facts.standing?.questions ?? []).map(questionAlarm).map((alarm) => {
    // Their commands need no server, and name their sites.
    return completeAlarm(alarm, { ...nowhere, repository: whereabouts(null).repository });
  });
  // Without an agent, there are no targets if every snapshot is damaged.
  if (targets === undefined)
    return [...questions, ...findingAlarms(facts).map((alarm) => completeAlarm(alarm, whereabouts(null)))];
  const losses = historyAlarms(facts, overview);
  if (facts.standing?.retired) {
    // No backup of it is due, but a decision about sites undoes no loss.
    return [...questions, ...losses.map((one) => completeAlarm(one, whereabouts(one.account)))];
  }
  const now = Date.parse(overview.at);
  const stalled = stalledStreams(facts, overview);
  const causeOf = causesOf(facts, stalled);
  const shared = sharedAlarms(facts, overview, causeOf);
  const ofSite = siteAlarms(facts);
  const open = facts.newest.alarms?.content.lasting ?? [];
  const isOver = evidenceOf(facts, overview);
  // When an account can be read again, its alarm also covers the time until the shards have backed it up.
  const catchingUp = open.filter(
    (alarm) =>
      alarm.kind === "no-access" && ageOf(facts.newest["site-faults"]?.at ?? "", now) < catchUpMs && !isOver(alarm),
  );
  const unread = new Set([...ofSite, ...catchingUp].flatMap(({ account }) => account ?? []));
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
    if (known.length > 0 && streams.length === 0) return redirectedAlarms(facts, name);
    const reason = facts.unexpected.findLast(({ account, stream }) => {
      return stream === "*" && (account === label || account === name);
    });
    const redirected = known.length === 0 && reason ? redirectedAlarms(facts, name) : [];
    if (redirected.length > 0) return redirected;
    // Its streams may be new, or belong to a shard that has not run. They have their own alarms.
    if (known.length === 0 && (facts.shards || targets.content.allAccounts) && !reason) return [];
    // Without a backup to count from, the RPO of an offline leaf node counts from the start of the outage.
    const outage = known.length === 0 && siteFaults(facts).find((fault) => fault.isLeafOutage && fault.about === name);
    if (outage && ageOf(outage.since, now) <= targets.content.loseAtMostMs) return [];
    return accountAlarms({ label, name, streams, reason, facts, now, causeOf });
  });
  // If a whole account is late, one alarm is enough.
  const late = new Set(ofAccounts.filter(({ kind }) => kind === "no-backup").map(({ account }) => account));
  const told = new Set(open.map(({ id }) => id));
  const alarms = [
    ...shared.alarms,
    ...ofSite,
    ...ofLoading,
    ...ofAccounts,
    ...neverBackedUp(facts, targets.content, now, causeOf)
      .filter(({ account, stream }) => !shared.streams.has(`${account}/${stream}`) && !unread.has(account ?? ""))
      .filter(({ id, account }) => told.has(id) || !late.has(account)),
    ...uncoveredAlarms(facts, now),
    ...droppedAlarms(facts, now),
    ...upkeepAlarms(facts, overview),
    ...replicaAlarms(facts),
    ...unfinishedAlarms(facts),
    ...losses,
    ...setAsideAlarms(facts),
    ...consumerAlarms(facts, overview, losses),
    ...backlogAlarms(facts, overview),
    ...noticeAlarms(facts, overview),
    ...contentAlarms(facts, overview),
  ];
  const whereaboutsOf = withAgentServers(facts, whereabouts);
  const ofBackups = [...alarms, ...followingAlarms(facts, overview, stalled, alarms)]
    .map((alarm) => namedAlarm(alarm, facts.site?.names))
    .map((alarm) => completeAlarm(alarm, whereaboutsOf(alarm.account)));
  return [...questions, ...ofBackups];
}

/** `relight status` may know only the repository. The agent has left the flags that lead to the servers. */
function withAgentServers(facts: RepositoryFacts, whereabouts: WhereaboutsOf): WhereaboutsOf {
  const servers = new Map(facts.newest.alarms?.content.servers?.map(({ account, ...flags }) => [account, flags]));
  return (account) => {
    const own = whereabouts(account);
    return own.connection.length > 0 ? own : { ...own, ...servers.get(account) };
  };
}

/** Something that `undo` can take back, but that was probably meant or expected. It changes no state. */
export interface StreamNote extends Omit<StreamNotice, "severity"> {
  /** What to do if it was not meant. */
  readonly hint: string;
}

/** Newest first. Pure. */
export function notesOf(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  whereabouts: WhereaboutsOf = () => nowhere,
): readonly StreamNote[] {
  const whereaboutsOf = withAgentServers(facts, whereabouts);
  const named = (text: string): string => facts.site?.names.inText(text) ?? text;
  return openNotices(facts, overview)
    .filter(({ severity }) => severity === "note")
    .map(({ severity: _severity, hasLoss: _hasLoss, ...note }) => {
      const hint = hintWith`If this was unintended, run \`${noticeRemedy(note).recover}\`.`;
      return {
        ...note,
        text: named(note.text),
        hint: named(hintText(completeHint(hint, whereaboutsOf(note.account)))),
      };
    })
    .sort((a, b) => b.since.localeCompare(a.since));
}

function completeAlarm(alarm: DraftAlarm, whereabouts: Whereabouts): Alarm {
  const hint = completeHint(alarm.hint, whereabouts);
  const actions = actionsOf(hint);
  return { ...alarm, hint: hintText(hint), ...(actions.length > 0 && { actions }) };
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
