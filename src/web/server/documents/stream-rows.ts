import { type AlarmKind, isTailRestore, type RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { isLeafAccount } from "../../../maintenance/overview/leaf-accounts.ts";
import { isLoadAlarm } from "../../../maintenance/overview/load-alarms.ts";
import type { RepositoryOverview, StreamOverview } from "../../../maintenance/overview/overview.ts";
import { damagedLastBackups, knownDamage } from "../../../maintenance/overview/present-damage.ts";
import { sharedAlarms } from "../../../maintenance/overview/shared-alarms.ts";
import { isUnfinished } from "../../../maintenance/overview/unfinished-alarms.ts";
import { restoresSince } from "../../../repository/restores/restore-records.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { dayMs } from "../../../time/duration.ts";
import type { AlarmRow, BackedUpStream, BackupPoint, PageState, StreamRow } from "../api.ts";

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
  "set-aside": { state: "late", note: "messages set aside" },
  "removed-messages": { state: "late", note: "messages may be missing" },
  "skipped-messages": { state: "late", note: "consumer skipped messages" },
  "expired-backlog": { state: "late", note: "consumer missed messages" },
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
export const alarmSeverity = (alarm: RankedAlarm): PageState =>
  (isTailRestore(alarm) ? tailRestored : kinds[alarm.kind]).state;

const order = Object.keys(kinds);
/** Critical alarms come first, so that a tail restore never hides one. */
export const alarmRank = (alarm: RankedAlarm): number =>
  (alarmSeverity(alarm) === "wrong" ? 0 : order.length) + order.indexOf(alarm.kind);

export interface Histories {
  /** When the oldest snapshot was made; "": none was read yet. */
  readonly since: string;
  readonly pointsOf: (key: string) => readonly BackupPoint[];
  readonly bytesOf: (key: string) => number | null;
}

export interface RowInput {
  readonly facts: RepositoryFacts;
  readonly overview: RepositoryOverview;
  readonly alarms: readonly AlarmRow[];
  readonly isUnreadable: boolean;
  /** The streams that do not work in the cluster, and have no alarm yet. */
  readonly down?: ReadonlySet<string>;
}

type StreamStatus = Pick<StreamRow, "state" | "note">;

/** "ACCOUNT/STREAM", with the account's name instead of its key. */
export const rowLabel = ({ account, accountName = account, stream }: StreamRow): string =>
  keyOf({ account: accountName, stream });

/** Whether the stream's last backup failed, and no alarm says so yet. */
export const hasFailedQuietly = ({ note }: StreamRow): boolean => note === unanswered.note || note === unreachable.note;

export const alarmedStreamKeys = (alarms: readonly AlarmRow[]): ReadonlySet<string> =>
  new Set(alarms.map(({ account, stream }) => `${account}/${stream}`));

/** Adds the account's name if the account is a key. Pure. */
export function namedStream({ site }: RepositoryFacts, { account, stream }: BackedUpStream): BackedUpStream {
  const accountName = site?.names.nameOf(account) ?? account;
  return { account, stream, ...(accountName !== account && { accountName }) };
}

/** Pure. */
export function buildStreamRows(input: RowInput, histories: Histories, now: Date): readonly StreamRow[] {
  const { facts, overview } = input;
  const classify = streamClassifier(input);
  const times = histories.since === "" ? [] : trendTimes(histories.since, now);
  const restoresAfter = restoresSince(facts.restores.filter(({ isElsewhere }) => !isElsewhere));
  const rows = overview.streams.map((stream): StreamRow => {
    const key = keyOf(stream);
    return {
      ...stream,
      ...classify(stream),
      ...namedStream(facts, stream),
      restoredMessages: restoresAfter({ ...stream, takenAt: stream.safeUntil }).at(-1)?.after.messages,
      bytes: histories.bytesOf(key),
      trend: trendOf(histories.pointsOf(key), times),
    };
  });
  return facts.site ? rows.sort((a, b) => (rowLabel(a) < rowLabel(b) ? -1 : 1)) : rows;
}

function streamClassifier({
  facts,
  overview,
  alarms,
  isUnreadable,
  down,
}: RowInput): (stream: StreamOverview) => StreamStatus {
  const faults = faultsOf(
    alarms.filter((alarm) => !isTailRestore(alarm)),
    facts,
    overview,
  );
  const unfinished = alarmedStreamKeys(alarms.filter(isUnfinished));
  const notLoaded = alarmedStreamKeys(alarms.filter(isLoadAlarm));
  const tails = alarmedStreamKeys(alarms.filter(isTailRestore));
  const withoutAccount = alarmedStreamKeys(alarms.filter(({ unreachableAccount }) => unreachableAccount));
  const failedAt = failureTimes(facts);
  const worstFinding = (stream: StreamOverview): StreamStatus => {
    const fault = faults.get(keyOf(stream));
    if (fault === "history" && unfinished.has(keyOf(stream))) return { ...kinds.history, note: "restore unfinished" };
    if (fault === "history" && withoutAccount.has(keyOf(stream)))
      return { ...kinds.history, note: "account unreachable" };
    if (fault === "history" && !stream.isPresent) return { ...kinds.history, note: "deleted" };
    if (fault) return kinds[fault];
    // A backup that cannot be read is not safe, however new it is.
    if (isUnreadable) return unreadable;
    if (down?.has(keyOf(stream))) return { ...kinds.cluster, state: "late" };
    return lastBackupStatus(stream, facts, failedAt);
  };
  return (stream) => {
    const key = keyOf(stream);
    const finding = worstFinding(stream);
    const { state, note } = tails.has(key) && finding.state !== "wrong" ? tailRestored : finding;
    return { state, note: notLoaded.has(key) ? "failed to load" : note };
  };
}

function lastBackupStatus(
  stream: StreamOverview,
  facts: RepositoryFacts,
  failedAt: ReadonlyMap<string, string>,
): StreamStatus {
  if (facts.outage && stream.isPresent) return unreachable;
  const hasFailedSinceBackup = (key: string): boolean => (failedAt.get(key) ?? "") > stream.safeUntil;
  const hasAccountFailed = hasFailedSinceBackup(keyOf({ ...stream, stream: "*" }));
  if (hasAccountFailed && isLeafAccount(facts, stream.account)) return unreachable;
  if (hasAccountFailed || hasFailedSinceBackup(keyOf(stream))) return unanswered;
  return { state: "safe", note: stream.isPresent ? "" : "deleted" };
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
      for (const stream of damagedLastBackups(knownDamage(facts), facts.streams)) note(stream, kind);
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
