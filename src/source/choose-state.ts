// Resolves the operator's choice of a snapshot or a time to the backups that a restore reads. A "followed" state comes from
// the continuous backup log. A backup has "expired" if per-stream retention has removed it from its snapshot.
import { Flag } from "../hints/flag.ts";
import { latestStates } from "../repository/log/latest-followed.ts";
import { readDifferences } from "../repository/reports/differences.ts";
import { listReports, type ReportName } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import { readMergeReports, unfinishedMerges } from "../repository/restores/merge-notes.ts";
import { inEffect, readRestores, restoresSince } from "../repository/restores/restore-records.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import { type ExpiredEntry, findRepeatedBackups } from "../repository/snapshots/kept-backups.ts";
import { readLastBackups } from "../repository/snapshots/last-backups.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { asPresent, type StreamEntry } from "../repository/snapshots/snapshot.ts";
import { timeIn } from "../repository/snapshots/times.ts";
import { timeText } from "../text/text.ts";
import { type BackupsAround, backupsAt } from "./backups-at.ts";
import { findShortfalls, type Shortfall } from "./find-shortfalls.ts";
import { followedAt } from "./followed-moments.ts";
import { plainState, type StreamState } from "./stream-state.ts";
import { withRecreated } from "./with-recreated.ts";
import { replacementWarnings, withRestores } from "./with-restores.ts";

export type { StreamState };

export interface Moment {
  /** "latest", the id of a snapshot or a unique part of it, or a time. */
  readonly snapshot: string;
  /** The state at this time, instead of that of a snapshot. */
  readonly at?: Date | undefined;
  /** "latest" leaves out the snapshots after this time. */
  readonly latestAt?: Date | undefined;
  /** Safety snapshots count as backups. Only a merge wants that: it must find every message, and it drops none. */
  readonly withSafety?: boolean | undefined;
  /**
   * By default, a followed state omits the latest acknowledgements, because the log may lack the results that the workers
   * published for them. An undo keeps them all, because the live streams still have those results.
   */
  readonly withAllAcks?: boolean | undefined;
  /** The caller finishes killed merges, so they need no warning. */
  readonly finishesMerges?: boolean | undefined;
}

/** A stream that existed, and cannot be read. `shortfall`: the backups that remain are not enough for the time. */
export type ExpiredStream = ExpiredEntry & { readonly shortfall?: Shortfall | undefined };

/** The streams at a snapshot or a time. */
export interface MomentStates {
  readonly states: ReadonlyMap<string, StreamState>;
  /** The streams that have no state, because their backups have expired. */
  readonly expired: readonly ExpiredStream[];
}

/** Resolves "latest", a snapshot or a time to the state of each stream, by "ACCOUNT/STREAM". Throws SNAPSHOT_NOT_FOUND. */
export async function resolveChoice(repository: Repository, moment: Moment): Promise<MomentStates> {
  const { snapshot, at = timeIn(snapshot) } = moment;
  const chosen = await (at ? resolveCompleteTime(repository, at, moment) : resolveSnapshot(repository, moment));
  const reports = await listReports(repository);
  let states: KeyedStates = [...chosen.states];
  if (at) {
    const search = { at, reports, statesAt: (time: Date) => statesAt(repository, time, moment) };
    states = await withRestores(repository, states, search);
  }
  const differencesOf = await readDifferences(repository, reports);
  if (snapshot === "latest" && !at) states = await warnOfLaterRestores(repository, states, reports, moment);

  const annotate = (state: StreamState): StreamState => {
    // Mismatches with the server that a later backup has found in either of the two backups.
    const differences = [...new Set([state.entry, state.next ?? state.entry].flatMap(differencesOf))];
    return withOperatorChoice({ ...state, ...(differences.length > 0 && { differences }) }, { ...moment, at });
  };
  return { states: new Map(states.map(([key, state]) => [key, annotate(state)])), expired: chosen.expired };
}

/** Shorthand for the `states` of {@link resolveChoice}. */
export const readChosenStates = async (repository: Repository, moment: Moment): Promise<MomentStates["states"]> =>
  (await resolveChoice(repository, moment)).states;

function withOperatorChoice(state: StreamState, { snapshot, at, withAllAcks }: Moment): StreamState {
  const snapshotTime = snapshot === "latest" ? undefined : state.entry.takenAt;
  const chosenAt = at?.toISOString() ?? snapshotTime;
  const omitsLatestAcks = state.entry.record.followed !== undefined && !withAllAcks;
  return {
    ...state,
    ...(chosenAt && { chosenAt }),
    ...(snapshotTime && !at && { chosenSnapshot: snapshot }),
    ...(omitsLatestAcks && { coveredAcksOnly: true }),
  };
}

type KeyedStates = readonly (readonly [string, StreamState])[];

/** Warns where the last backup predates a merge or a replacement, or lacks messages that an interrupted merge has saved. */
async function warnOfLaterRestores(
  repository: Repository,
  states: KeyedStates,
  reports: readonly ReportName[],
  { finishesMerges, withSafety: isForMerge }: Moment,
): Promise<KeyedStates> {
  const restores = await readRestores(repository, { after: states.map(([, { entry }]) => entry), reports });
  const restoresAfter = restoresSince(restores);
  const unfinished = unfinishedMerges(
    finishesMerges || isForMerge ? [] : await readMergeReports(repository, reports),
    restores,
  );
  return await Array.fromAsync(states, async ([key, state]): Promise<KeyedStates[number]> => {
    const merge = inEffect(restoresAfter(state.entry)).findLast(({ action, safety }) => action === "merge" && safety);
    const saved = unfinished
      .get(key)
      ?.saved.filter((entry) => entry.messages > 0 && entry.takenAt > state.entry.takenAt);
    const replaced = await replacementWarnings(repository, state, restoresAfter(state.entry));
    // A merge reads what earlier merges have restored or saved by itself.
    const warnings = [
      ...replaced,
      ...(merge && !isForMerge ? [mergedText(merge.at)] : []),
      ...(saved ?? []).map(savedText),
    ];
    return [key, warnings.length > 0 ? { ...state, warnings: [...(state.warnings ?? []), ...warnings] } : state];
  });
}

const mergedText = (at: string): string =>
  `this backup may be missing messages, because it was taken before the undo or merge at ${timeText(at)}. To include them, pass ${Flag.ifExists} merge`;

/** It names the time, because "latest" no longer leads to those messages after the next backup. */
const savedText = ({ takenAt }: StreamEntry): string =>
  `an unfinished undo or merge saved messages that may be missing from this backup. To add them, restore the stream with ${Flag.at} ${takenAt} ${Flag.ifExists} merge`;

/** "latest" includes what a follower has stored since the last snapshot. */
async function resolveSnapshot(repository: Repository, moment: Moment): Promise<MomentStates> {
  const { entries, areLast, expired: allExpired } = await readEntries(repository, moment);
  const expired = allExpired.filter((entry) => !entries.has(keyOf(entry)));
  if (moment.snapshot !== "latest")
    return { states: new Map([...entries].map(([key, entry]) => [key, plainState(entry)])), expired };
  const latest = await latestStates(repository, entries, { areLast, until: moment.latestAt });
  const expiredAt = new Map(allExpired.map((entry) => [keyOf(entry), entry.takenAt]));
  const states = [...latest].map(([key, { entry, warnings }]): KeyedStates[number] => {
    const state: StreamState = { ...plainState(entry), isLatest: true, ...(warnings.length > 0 && { warnings }) };
    return [key, entry.takenAt < (expiredAt.get(key) ?? "") ? withExpiryWarning(state) : state];
  });
  return { states: new Map(states), expired };
}

function withExpiryWarning(state: StreamState): StreamState {
  const { entry, next, warnings = [] } = state;
  const used =
    next && next.takenAt !== entry.takenAt
      ? `backups from ${timeText(entry.takenAt)} and ${timeText(next.takenAt)}`
      : `backup from ${timeText(entry.takenAt)}`;
  return {
    ...state,
    warnings: [`using the ${used}, because backups closer to the specified time have expired`, ...warnings],
  };
}

/**
 * Finds the state of each stream at a given time. Between two backups or followed states, new messages are exact,
 * because the later one has them. Deletions are those that the earlier one knows.
 *
 * This is the plain lookup for internal searches. Unlike {@link resolveChoice}, it ignores recorded restores and
 * mismatches, and returns a state even if the backups of that time have expired.
 */
export async function statesAt(
  repository: Repository,
  at: Date,
  options: Pick<Moment, "withSafety"> = {},
): Promise<ReadonlyMap<string, StreamState>> {
  return (await resolveTime(repository, at, options)).states;
}

/** A stream whose remaining backups may lack messages of that time counts as expired. */
async function resolveCompleteTime(repository: Repository, at: Date, moment: Moment): Promise<MomentStates> {
  const { states, expired, withExpiredNeighbor } = await resolveTime(repository, at, moment);
  const shortfalls = await findShortfalls(repository, at, states, withExpiredNeighbor);
  const incomplete = [...states].flatMap(([key, { entry }]): ExpiredStream | [] => {
    const { account, stream, takenAt } = entry;
    const shortfall = shortfalls.get(key);
    return shortfall ? asPresent({ account, stream, takenAt, shortfall }) : [];
  });
  return { states: new Map([...states].filter(([key]) => !shortfalls.has(key))), expired: [...expired, ...incomplete] };
}

async function resolveTime(
  repository: Repository,
  at: Date,
  { withSafety = false }: Pick<Moment, "withSafety">,
): Promise<MomentStates & { readonly withExpiredNeighbor: ReadonlySet<string> }> {
  const backups = await backupsAt(repository, at, withSafety);
  // `at` is on the server's clock and snapshots are on the store's. To correct for skew, `followedAt` also looks up
  // the snapshots at other times.
  const lookUpSnapshots = async (storeTime: Date): Promise<MomentStates["states"]> => {
    if (storeTime.getTime() === at.getTime()) return backups.states;
    return (await backupsAt(repository, storeTime, withSafety)).states;
  };
  const refinedByLog = await followedAt(repository, at, lookUpSnapshots);
  const states = new Map(await withRecreated(repository, refinedByLog));
  const withExpiredNeighbor = new Set<string>();
  for (const [key, state] of states) {
    // The skew correction may have found a later backup, which must not stand in for an expired one.
    const hasOnlyLaterBackup = state.seenUntil !== undefined;
    const hasOnlyExpiredBase = backups.expired.has(key) && !backups.states.has(key);
    if (hasOnlyLaterBackup && hasOnlyExpiredBase) states.delete(key);
    else if (hasCloserBackupExpired(backups, key, state)) {
      states.set(key, withExpiryWarning(state));
      withExpiredNeighbor.add(key);
    }
  }
  const expired = [...backups.expired].flatMap(([key, entry]) => (states.has(key) ? [] : entry));
  return { states, expired, withExpiredNeighbor };
}

/** Whether a backup on either side of the time has expired that would have given a more exact state. */
function hasCloserBackupExpired(backups: BackupsAround, key: string, { entry, next, until }: StreamState): boolean {
  const expiredBase = backups.expired.get(key);
  if (expiredBase && expiredBase.takenAt > entry.takenAt) return true;
  const needsNextBackup = until !== undefined;
  const isNextFromLog = next?.record.followed !== undefined;
  return backups.withExpiredNext.has(key) && needsNextBackup && !isNextFromLog;
}

/** `snapshotArgument`: "latest", or the id of a snapshot or a part of it. Throws SNAPSHOT_NOT_FOUND. */
export async function entriesOf(
  repository: Repository,
  snapshotArgument: string,
): Promise<ReadonlyMap<string, StreamEntry>> {
  return (await readEntries(repository, { snapshot: snapshotArgument })).entries;
}

interface ListedEntries {
  readonly entries: ReadonlyMap<string, StreamEntry>;
  /** No snapshot has a newer entry. */
  readonly areLast: boolean;
  /** `entries` may have the same backup of such a stream from another snapshot, or for "latest" an older one. */
  readonly expired: readonly ExpiredEntry[];
}

/** The last backup of each stream, across snapshots. Undefined if there is none, not even an expired one. */
async function readLatestEntries(repository: Repository, moment: Moment): Promise<ListedEntries | undefined> {
  const { latestAt: until, withSafety } = moment;
  // `isExact` makes a damaged snapshot an error, so that an older backup is never used silently.
  const lastBackups = await readLastBackups(repository, { until, withSafety, isExact: true });
  const { entries, expired, saved: skippedSafetyBackups, holders: olderSnapshotsUsed } = lastBackups;
  if (entries.size + expired.size === 0) return undefined;

  const areLast = until === undefined && skippedSafetyBackups.size === 0 && olderSnapshotsUsed.size === 0;
  // If a safety backup was skipped for an older backup, the expired entries were only repeats.
  const lastExpired = [...expired].flatMap(([key, entry]) =>
    skippedSafetyBackups.has(key) && entries.has(key) ? [] : entry,
  );
  return { entries, areLast, expired: lastExpired };
}

async function readEntries(repository: Repository, moment: Moment): Promise<ListedEntries> {
  const { snapshot: snapshotArgument, latestAt: until } = moment;
  if (snapshotArgument === "latest") {
    const latest = await readLatestEntries(repository, moment);
    if (latest) return latest;
    // There is no regular backup. Fall through: `findSnapshot` throws the right error, or finds a snapshot without any.
  }
  const snapshot = await repository.readSnapshot(await findSnapshot(repository, snapshotArgument));
  const backups = [...snapshot.streams, ...(await findRepeatedBackups(repository, snapshot))];
  const selected = backups.filter(({ isSafety }) => snapshotArgument !== "latest" || !isSafety);
  return {
    entries: new Map(selected.map((entry) => [keyOf(entry), entry])),
    areLast: until === undefined,
    expired: snapshot.expired ?? [],
  };
}
