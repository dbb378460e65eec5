import type { RelightError } from "../../../errors.ts";
import { withCure } from "../../../hints/released-field.ts";
import type { Whereabouts } from "../../../hints/suggested-commands.ts";
import { type AlarmKind, isTailRestore, type RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import { alarmChanges, alarmsOf } from "../../../maintenance/overview/alarms.ts";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { judgedFacts } from "../../../maintenance/overview/judged-facts.ts";
import { isLeafAccount } from "../../../maintenance/overview/leaf-accounts.ts";
import { isLoadAlarm } from "../../../maintenance/overview/load-alarms.ts";
import { streamsWithoutBackup } from "../../../maintenance/overview/new-streams.ts";
import { overviewOf, type RepositoryOverview } from "../../../maintenance/overview/overview.ts";
import { damagedLastBackups, isDamageRepaired } from "../../../maintenance/overview/present-damage.ts";
import { sharedAlarms } from "../../../maintenance/overview/shared-alarms.ts";
import { siteFaults, streamsLeftOut } from "../../../maintenance/overview/site-alarms.ts";
import { isUnfinished } from "../../../maintenance/overview/unfinished-alarms.ts";
import { restoresSince } from "../../../repository/restores/restore-records.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { shardText } from "../../../repository/snapshots/shard.ts";
import { isUnlisted } from "../../../repository/snapshots/snapshot.ts";
import { dayMs } from "../../../time/duration.ts";
import { newestTime } from "../../../time/newest-time.ts";
import type { AlarmRow, BackupPoint, OverviewDocument, PageState, SessionDocument, StreamRow } from "../api.ts";
import { copyRows } from "./copy-rows.ts";
import { type HeadlineFacts, headline, listNotices, retiredHeadline, totalCaveat } from "./headline.ts";
import { shardRows } from "./shard-rows.ts";

/** Worst first: what is lost already, then what could be, then what is only due. */
const kinds: Readonly<Record<AlarmKind, { readonly state: PageState; readonly note: string }>> = {
  site: { state: "wrong", note: "" },
  history: { state: "wrong", note: "data loss" },
  cluster: { state: "wrong", note: "unhealthy in the cluster" },
  damaged: { state: "wrong", note: "backup damaged" },
  unreadable: { state: "wrong", note: "backup inaccessible" },
  archived: { state: "wrong", note: "backups archived" },
  consumer: { state: "wrong", note: "consumer skipping messages" },
  "no-backup": { state: "wrong", note: "backup overdue" },
  "no-shard": { state: "wrong", note: "shard not running backups" },
  "no-access": { state: "wrong", note: "account inaccessible" },
  "stream-not-backed-up": { state: "wrong", note: "backup overdue" },
  "failed-drill": { state: "wrong", note: "last drill failed" },
  expiring: { state: "wrong", note: "" },
  unencrypted: { state: "wrong", note: "" },
  "no-locks": { state: "wrong", note: "" },
  "not-followed": { state: "late", note: "continuous backup stalled" },
  "not-covered": { state: "late", note: "" },
  differed: { state: "late", note: "older backups differ from the server" },
  "slow-restore": { state: "late", note: "restore time exceeds RTO" },
  "no-copy": { state: "late", note: "" },
  "no-verification": { state: "late", note: "" },
  "no-retention": { state: "late", note: "" },
  "no-drill": { state: "late", note: "" },
};
const unreadable = { state: "wrong", note: "backup unreadable" } as const;
/** As when it is gone with its server. The alarm comes once its target is missed, or from the cluster's watch. */
const unanswered = { state: "late", note: "last backup failed" } as const;
const unreachable = { state: "late", note: "unreachable" } as const;
const tailRestored = { state: "late", note: "older messages not restored" } as const;

type RankedAlarm = Pick<RaisedAlarm, "kind" | "code">;
const alarmState = (alarm: RankedAlarm): PageState => (isTailRestore(alarm) ? tailRestored : kinds[alarm.kind]).state;

const order = Object.keys(kinds);
/** Critical alarms come first, so that a tail restore never hides one. */
const rankOf = (alarm: RankedAlarm): number =>
  (alarmState(alarm) === "wrong" ? 0 : order.length) + order.indexOf(alarm.kind);

export interface OverviewSource {
  readonly facts: RepositoryFacts;
  /** By the store's clock. */
  readonly now: Date;
  readonly address: string;
  /** The flags for suggested commands about an account. */
  readonly whereabouts?: ((account: string | null) => Whereabouts) | undefined;
  /** Why the facts may be old. */
  readonly trouble: RelightError | undefined;
  readonly histories: {
    /** When the oldest snapshot was made; "": none was read yet. */
    readonly since: string;
    readonly pointsOf: (key: string) => readonly BackupPoint[];
    readonly bytesOf: (key: string) => number | null;
  };
}

/** Pure. */
export function overviewDocument(source: OverviewSource): Omit<OverviewDocument, keyof SessionDocument> {
  const { now, address, trouble, histories } = source;
  const facts = judgedFacts(source.facts);
  const overview = overviewOf(facts, now);
  const { at, total, verifiedAt } = overview;
  const told = facts.newest.alarms?.content.lasting ?? [];
  const raised = alarmChanges(told, alarmsOf(facts, overview, source.whereabouts), at).lasting;
  const alarms = [...raised]
    .sort((a, b) => rankOf(a) - rankOf(b))
    .map((alarm): AlarmRow => ({ ...withCure(alarm), state: alarmState(alarm) }));
  const faults = faultsOf(
    alarms.filter((alarm) => !isTailRestore(alarm)),
    facts,
    overview,
  );
  const unfinished = new Set(alarms.filter(isUnfinished).map(({ account, stream }) => `${account}/${stream}`));
  const notLoaded = new Set(alarms.filter(isLoadAlarm).map(({ account, stream }) => `${account}/${stream}`));
  const tails = new Set(alarms.filter(isTailRestore).map(({ account, stream }) => `${account}/${stream}`));
  const times = histories.since === "" ? [] : trendTimes(histories.since, now);
  const nameOf = (account: string): string => facts.site?.names.nameOf(account) ?? account;
  const failedAt = failureTimes(facts);
  const restoresAfter = restoresSince(facts.restores.filter(({ isElsewhere }) => !isElsewhere));
  const rows = overview.streams.map((stream): StreamRow => {
    const key = keyOf(stream);
    const fault = faults.get(key);
    // A backup that cannot be read is not safe, however new it is.
    const well = { state: "safe" as const, note: stream.vanishedAt === null ? "" : "deleted" };
    const hasFailedSince = (name: string): boolean => (failedAt.get(name) ?? "") > stream.safeUntil;
    const hasFailed = [key, keyOf({ ...stream, stream: "*" })].some(hasFailedSince);
    const isOfOfflineLeaf = hasFailedSince(keyOf({ ...stream, stream: "*" })) && isLeafAccount(facts, stream.account);
    const failed = isOfOfflineLeaf ? unreachable : unanswered;
    const current = hasFailed ? failed : well;
    const usual = trouble ? unreadable : current;
    const lossNote = unfinished.has(key) ? "restore unfinished" : stream.vanishedAt !== null && "deleted";
    const worstFinding = fault
      ? { ...kinds[fault], ...(fault === "history" && lossNote && { note: lossNote }) }
      : usual;
    const { state, note } = tails.has(key) && worstFinding.state !== "wrong" ? tailRestored : worstFinding;
    const accountName = nameOf(stream.account);
    return {
      ...stream,
      state,
      note: notLoaded.has(key) ? "failed to load" : note,
      ...(accountName !== stream.account && { accountName }),
      restoredMessages: restoresAfter({ ...stream, takenAt: stream.safeUntil }).at(-1)?.after.messages,
      bytes: histories.bytesOf(key),
      trend: trendOf(histories.pointsOf(key), times),
    };
  });
  const shown = ({ account, accountName = account, stream }: StreamRow): string =>
    keyOf({ account: accountName, stream });
  const streams = facts.site ? rows.sort((a, b) => (shown(a) < shown(b) ? -1 : 1)) : rows;
  const safe = streams.filter(({ state, vanishedAt }) => state === "safe" && vanishedAt === null).length;
  const [worst] = alarms;
  const isWholeAgain = isDamageRepaired(facts.newest.verification?.content.damages ?? [], facts.streams);
  const mayNotRestore = alarms.some(
    ({ kind }) => kind === "unreadable" || kind === "failed-drill" || (kind === "damaged" && !isWholeAgain),
  );
  const withoutBackup = [...streamsWithoutBackup(facts), ...streamsLeftOut(facts)]
    .map(({ account, stream }) => keyOf({ account: nameOf(account), stream }))
    .sort();
  const unseen = [
    ...siteFaults(facts).map(({ about, isAccount, isLasting, isLeafOutage }) => {
      return { name: isAccount ? `account ${nameOf(about)}` : about, isTold: isLasting && !isLeafOutage };
    }),
    ...(hasUnlistedAccount(facts) ? [{ name: "the meta leader", isTold: false }] : []),
  ];
  const deleted = streams.length - (total?.streams ?? 0);
  const shards = shardRows(facts, overview, alarms);
  const stopped = shards.filter(({ isRunning }) => !isRunning);
  const missed = (facts.withoutAgent?.shards ?? [])
    .filter(({ isOverdue }) => isOverdue)
    .map(({ shard }) => ({ shard: shardText(shard), state: "wrong" as const }));
  const retired = worst || trouble ? undefined : facts.standing?.retired;
  const failing = streams.filter(({ note }) => note === unanswered.note || note === unreachable.note).map(shown);
  const isWhole = total !== null && withoutBackup.length + stopped.length + unseen.length + failing.length === 0;
  const headlineFacts: HeadlineFacts = {
    now,
    alarms,
    total,
    isUnreadable: trouble !== undefined,
    safe,
    withoutBackup,
    deleted,
    mayNotRestore,
    restoring: facts.merging
      .filter((merge) => !unfinished.has(keyOf(merge)))
      .map(({ account, stream }) => keyOf({ account: nameOf(account), stream })),
    stopped: [...stopped, ...missed],
    unseen: [...unseen, ...failing.map((name) => ({ name, isTold: false }))],
  };
  return {
    at,
    repository: address,
    alarms,
    total,
    verifiedAt,
    streams,
    shards,
    copies: copyRows(facts, alarms, now),
    trouble: trouble ? { code: trouble.code, message: trouble.message, hint: trouble.hint } : null,
    headline: retired ? retiredHeadline(retired) : headline(headlineFacts),
    isRetired: retired !== undefined,
    notices: retired ? [] : listNotices(headlineFacts),
    streamsWithoutBackup: withoutBackup.length,
    totalCaveat: retired ? "No longer backed up" : totalCaveat(headlineFacts),
    lastDrillAt: newestTime([...facts.drills.values()].map(({ lastAt }) => lastAt)) || null,
    state: trouble ? "wrong" : (worst?.state ?? (isWhole || retired ? "safe" : "late")),
  };
}

/**
 * When each stream or account last failed, by "ACCOUNT/STREAM". A command that cannot connect knows an account only by
 * its label, in which it quotes the context's name. The agent's targets have the account of each label.
 */
function failureTimes({ unexpected, newest }: RepositoryFacts): ReadonlyMap<string, string> {
  const accountByLabel = new Map(newest.targets?.content.accounts.map(({ label, name }) => [label, name]));
  return new Map(
    unexpected
      .filter(({ code }) => code === "failed")
      .map(({ account, stream, at }) => [
        keyOf({ account: accountByLabel.get(account.replaceAll('"', "")) ?? account, stream }),
        at,
      ]),
  );
}

/** Whether the last backup of an account could not list its streams, so that some may have no backup. */
const hasUnlistedAccount = ({ unexpected, streams }: RepositoryFacts): boolean =>
  unexpected
    .filter(isUnlisted)
    .some(({ account, at }) => !streams.some((entry) => entry.account === account && entry.takenAt > at));

/** The worst fault of each stream. */
function faultsOf(
  alarms: readonly Omit<RaisedAlarm, "hint">[],
  facts: RepositoryFacts,
  overview: RepositoryOverview,
): ReadonlyMap<string, AlarmKind> {
  const { newest } = facts;
  const byAccount = Map.groupBy(overview.streams, ({ account }): string | null => account);
  const faults = new Map<string, AlarmKind>();
  const note = (key: string, kind: AlarmKind): void => void (faults.has(key) || faults.set(key, kind));
  for (const { kind, code, subject = "", account, stream, streams = [] } of alarms) {
    for (const key of streams) note(key, code === "lost-disk" ? "history" : kind);
    if (account !== null && stream !== null) note(keyOf({ account, stream }), kind);
    else if (code === "stream-group") note(subject, kind);
    else if (kind === "no-access") for (const one of byAccount.get(account) ?? []) note(keyOf(one), kind);
    else if (kind === "no-backup") {
      for (const one of byAccount.get(account) ?? []) {
        if (one.lossMs > one.target.loseAtMostMs) note(keyOf(one), kind);
      }
    } else if (kind === "damaged") {
      for (const stream of damagedLastBackups(newest.verification?.content.damages ?? [], facts.streams))
        note(stream, kind);
    } else if (kind === "archived" || kind === "unreadable") {
      for (const { code, streams } of newest.verification?.content.unavailable ?? []) {
        if ((code === "OBJECT_ARCHIVED") === (kind === "archived")) for (const stream of streams) note(stream, kind);
      }
    }
  }
  for (const [stream, { kind }] of sharedAlarms(facts, overview).streams) note(stream, kind);
  return faults;
}

const weekMs = 7 * dayMs;
const trendSteps = 16;

/** Even steps of the last week, or since the first backup; RFC 3339. */
function trendTimes(since: string, now: Date): readonly string[] {
  const from = Math.max(Date.parse(since), now.getTime() - weekMs);
  const step = (now.getTime() - from) / trendSteps;
  return Array.from({ length: trendSteps }, (_, index) => new Date(from + step * (index + 1)).toISOString());
}

/** How many messages there were at these times, from the first backup on. */
function trendOf(points: readonly BackupPoint[], times: readonly string[]): readonly number[] {
  let next = 0;
  return times.flatMap((time) => {
    while ((points[next]?.at ?? "~") <= time) next++;
    return points[next - 1]?.messages ?? [];
  });
}
