import type { SeenFault } from "../../../agent/cluster-alarms.ts";
import type { RelightError } from "../../../errors.ts";
import { withCure } from "../../../hints/released-field.ts";
import type { Whereabouts } from "../../../hints/suggested-commands.ts";
import { alarmsOf, notesOf } from "../../../maintenance/overview/alarms.ts";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { judgedFacts } from "../../../maintenance/overview/judged-facts.ts";
import { streamsWithoutBackup, unmatchedIncludes } from "../../../maintenance/overview/new-streams.ts";
import { overviewOf, type RepositoryOverview } from "../../../maintenance/overview/overview.ts";
import { isDamageRepaired, knownDamage } from "../../../maintenance/overview/present-damage.ts";
import { siteFaults, streamsLeftOut } from "../../../maintenance/overview/site-alarms.ts";
import { isUnfinished } from "../../../maintenance/overview/unfinished-alarms.ts";
import { operatorMoveTime } from "../../../repository/known-site.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { shardText } from "../../../repository/snapshots/shard.ts";
import { isUnlisted } from "../../../repository/snapshots/snapshot.ts";
import { capitalized } from "../../../text/text.ts";
import { newestTime } from "../../../time/newest-time.ts";
import type { AlarmRow, Notice, OverviewDocument, SessionDocument, StreamRow } from "../api.ts";
import { copyRows } from "./copy-rows.ts";
import { type HeadlineFacts, headline, listNotices, retiredHeadline, totalCaveat } from "./headline.ts";
import { restorableStreams } from "./restorable-streams.ts";
import { shardRows } from "./shard-rows.ts";
import {
  alarmedStreamKeys,
  alarmRank,
  alarmSeverity,
  buildStreamRows,
  type Histories,
  hasFailedQuietly,
  rowLabel,
} from "./stream-rows.ts";

export interface OverviewSource {
  readonly facts: RepositoryFacts;
  /** By the store's clock. */
  readonly now: Date;
  readonly address: string;
  /** The flags for suggested commands about an account. */
  readonly whereabouts?: ((account: string | null) => Whereabouts) | undefined;
  /** Why the facts may be old. */
  readonly trouble: RelightError | undefined;
  readonly histories: Histories;
  /** Their alarm waits for a minute, in case a server only restarts. Meanwhile the page must not be green. */
  readonly clusterFaults?: readonly SeenFault[] | undefined;
}

const faultNotice = ({ text, hint }: SeenFault): Notice => ({ title: `${capitalized(text)}.`, hint });

/** Pure. */
export function overviewDocument(source: OverviewSource): Omit<OverviewDocument, keyof SessionDocument> {
  const { now, address, trouble, histories } = source;
  const facts = judgedFacts(source.facts);
  const overview = overviewOf(facts, now);
  const { at, total, verifiedAt } = overview;
  const alarms = alarmsOf(facts, overview, source.whereabouts)
    .toSorted((a, b) => alarmRank(a) - alarmRank(b))
    .map((alarm): AlarmRow => ({ ...withCure(alarm), state: alarmSeverity(alarm) }));
  const isUnreadable = trouble !== undefined;
  const faults = alarms.some(({ kind }) => kind === "cluster") ? [] : (source.clusterFaults ?? []);
  const down = new Set(faults.flatMap(({ streams = [] }) => streams));
  const streams = buildStreamRows({ facts, overview, alarms, isUnreadable, down }, histories, now);
  const shards = shardRows(facts, overview, alarms);
  const stopped = shards.filter(({ isRunning }) => !isRunning);
  const withoutBackup = labelStreams(facts, [...streamsWithoutBackup(facts), ...streamsLeftOut(facts)]).sort();
  const refused = listRefused(facts, streams, alarms);
  const { outage } = facts;
  // An outage explains all that the last backup could not read.
  const unseen = outage ? [] : listUnreached(facts, streams, new Set(refused.map(({ name }) => name)));
  const unfinished = alarmedStreamKeys(alarms.filter(isUnfinished));
  const restorable = restorableStreams(facts, alarms);
  const [worst] = alarms;
  const retired = worst || trouble ? undefined : facts.standing?.retired;
  const unmatched = unmatchedIncludes(facts);
  const uncompared = labelStreams(facts, streamsBeforeMove(facts, overview));
  const gaps = [withoutBackup, stopped, unseen, refused, unmatched, uncompared, faults].flat();
  const isWhole = total !== null && !outage && gaps.length === 0;
  const stateWithoutAlarms = isWhole || retired ? "safe" : "late";
  const headlineFacts: HeadlineFacts = {
    now,
    alarms,
    total,
    isUnreadable,
    outage,
    clusterFaults: faults.map(faultNotice),
    withoutBackup,
    unseen,
    refused,
    unmatched,
    uncompared,
    safe: streams.filter(({ state, isPresent }) => state === "safe" && isPresent).length,
    deleted: streams.length - (total?.streams ?? 0),
    mayNotRestore: mayNotRestore(facts, alarms),
    restoring: labelStreams(
      facts,
      facts.merging.filter((merge) => !unfinished.has(keyOf(merge))),
    ),
    stopped: [...stopped, ...overdueShards(facts)],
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
    notes: notesOf(facts, overview, source.whereabouts),
    streamsWithoutBackup: withoutBackup.length,
    restorableStreams: trouble ? 0 : streams.filter((row) => restorable.has(keyOf(row))).length,
    totalCaveat: retired ? "No longer backed up" : totalCaveat(headlineFacts),
    lastDrillAt: newestTime([...facts.drills.values()].map(({ lastAt }) => lastAt)) || null,
    state: trouble ? "wrong" : (worst?.state ?? stateWithoutAlarms),
  };
}

/** The streams that have had no backup since the operator moved the site. */
function streamsBeforeMove({ standing, streams }: RepositoryFacts, overview: RepositoryOverview) {
  const movedAt = standing?.site && operatorMoveTime(standing.site);
  if (!movedAt || standing.retired) return [];
  // Only snapshots count, because a follower of the old servers writes for a few more seconds.
  const outdated = new Set(streams.filter(({ takenAt }) => takenAt < movedAt).map(keyOf));
  return overview.streams.filter((row) => row.isPresent && outdated.has(keyOf(row)));
}

/** Whether the last backup of an account could not list its streams, so that some may have no backup. */
const hasUnlistedAccount = ({ unexpected, streams }: RepositoryFacts): boolean =>
  unexpected
    .filter(isUnlisted)
    .some(({ account, at }) => !streams.some((entry) => entry.account === account && entry.takenAt > at));

const accountLabel = ({ site }: RepositoryFacts, account: string): string => site?.names.nameOf(account) ?? account;

const labelStreams = (facts: RepositoryFacts, streams: readonly Pick<StreamRow, "account" | "stream">[]): string[] =>
  streams.map(({ account, stream }) => keyOf({ account: accountLabel(facts, account), stream }));

/** The streams whose last backup failed with a known remedy. An alarm about such a stream has that remedy too. */
function listRefused(
  facts: RepositoryFacts,
  streams: readonly StreamRow[],
  alarms: readonly AlarmRow[],
): NonNullable<HeadlineFacts["refused"]> {
  const backedUpAt = new Map(streams.map((row) => [keyOf(row), row.safeUntil]));
  const alarmed = alarmedStreamKeys(alarms.filter(({ kind }) => kind === "stream-not-backed-up"));
  const lastFindings = new Map(facts.unexpected.map((finding) => [keyOf(finding), finding]));
  return [...lastFindings].flatMap(([key, { account, stream, text, hint, at }]) => {
    if (hint === undefined || alarmed.has(key) || (backedUpAt.get(key) ?? "") >= at) return [];
    return { name: keyOf({ account: accountLabel(facts, account), stream }), text, hint };
  });
}

/** The accounts, servers and streams that the last backup could not read. `refused` have a notice of their own. */
function listUnreached(
  facts: RepositoryFacts,
  streams: readonly StreamRow[],
  refused: ReadonlySet<string>,
): NonNullable<HeadlineFacts["unseen"]> {
  const unreached = siteFaults(facts).map(({ about, isAccount, isLasting, isLeafOutage }) => ({
    name: isAccount ? `account ${accountLabel(facts, about)}` : about,
    isTold: isLasting && !isLeafOutage,
  }));
  if (hasUnlistedAccount(facts)) unreached.push({ name: "the meta leader", isTold: false });
  const failed = streams.filter(hasFailedQuietly).map(rowLabel);
  return [...unreached, ...failed.map((name) => ({ name, isTold: refused.has(name) }))];
}

function mayNotRestore(facts: RepositoryFacts, alarms: readonly AlarmRow[]): boolean {
  const isRepaired = isDamageRepaired(knownDamage(facts), facts.streams);
  return alarms.some(
    ({ kind }) => kind === "unreadable" || kind === "failed-drill" || (kind === "damaged" && !isRepaired),
  );
}

/** Shards that run as scheduled commands, without an agent. */
const overdueShards = ({ withoutAgent }: RepositoryFacts): NonNullable<HeadlineFacts["stopped"]> =>
  (withoutAgent?.shards ?? [])
    .filter(({ isOverdue }) => isOverdue)
    .map(({ shard }) => ({ shard: shardText(shard), state: "wrong" }));
