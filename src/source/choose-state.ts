import { Flag } from "../hints/flag.ts";
import { latestStates } from "../repository/log/latest-followed.ts";
import { readDifferences } from "../repository/reports/differences.ts";
import { listReports, type ReportName } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import { readMergeReports, unfinishedMerges } from "../repository/restores/merge-notes.ts";
import { inEffect, readRestores, restoresSince } from "../repository/restores/restore-records.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import { readLastBackups } from "../repository/snapshots/last-backups.ts";
import { lastRepeat } from "../repository/snapshots/last-repeat.ts";
import { exactEntries, keyOf } from "../repository/snapshots/latest-entries.ts";
import { isInShard } from "../repository/snapshots/shard.ts";
import { ShardCover } from "../repository/snapshots/shard-cover.ts";
import { isSafetySnapshot, type StreamEntry } from "../repository/snapshots/snapshot.ts";
import { timeIn } from "../repository/snapshots/times.ts";
import { timeText } from "../text/text.ts";
import { existedAt } from "./bases-at.ts";
import { followedAt } from "./followed-moments.ts";
import type { StreamState } from "./stream-state.ts";
import { withRecreated } from "./with-recreated.ts";
import { withRestores } from "./with-restores.ts";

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
  /** Followed states keep all acknowledgements. An undo wants that, because the live streams still have the results. */
  readonly withAllAcks?: boolean | undefined;
  /** The caller finishes killed merges, so they need no warning. */
  readonly finishesMerges?: boolean | undefined;
}

/** Throws SNAPSHOT_NOT_FOUND. */
export async function statesOf(repository: Repository, moment: Moment): Promise<ReadonlyMap<string, StreamState>> {
  const { snapshot, at = timeIn(snapshot), withSafety } = moment;
  const found = at ? [...(await statesAt(repository, at, moment))] : await statesOfSnapshot(repository, moment);
  const reports = await listReports(repository);
  const search = { reports, statesAt: (time: Date) => statesAt(repository, time, moment) };
  const states = at ? await withRestores(repository, found, { ...search, at }) : found;
  const differencesOf = await readDifferences(repository, reports);
  const isLastBackup = snapshot === "latest" && !at && !withSafety;
  return new Map(
    (isLastBackup ? await warnOfMerges(repository, states, reports, moment) : states).map(([key, state]) => {
      const differences = [...new Set([state.entry, state.next ?? state.entry].flatMap(differencesOf))];
      const chosenAt = at?.toISOString() ?? (snapshot === "latest" ? undefined : state.entry.takenAt);
      const coveredAcksOnly = state.entry.record.followed !== undefined && !moment.withAllAcks;
      return [
        key,
        {
          ...state,
          ...(differences.length > 0 && { differences }),
          ...(chosenAt && { chosenAt }),
          ...(coveredAcksOnly && { coveredAcksOnly }),
        },
      ];
    }),
  );
}

type States = readonly (readonly [string, StreamState])[];

/** No backup has the result of a merge until the next one, nor what a killed merge has saved. */
async function warnOfMerges(
  repository: Repository,
  states: States,
  reports: readonly ReportName[],
  { finishesMerges }: Moment,
): Promise<States> {
  const restores = await readRestores(repository, { after: states.map(([, { entry }]) => entry), reports });
  const since = restoresSince(restores);
  const unfinished = unfinishedMerges(finishesMerges ? [] : await readMergeReports(repository, reports), restores);
  return states.map(([key, state]) => {
    const merge = inEffect(since(state.entry)).findLast(({ action, safety }) => action === "merge" && safety);
    const saved = unfinished.get(key)?.saved.filter((one) => one.messages > 0 && one.takenAt > state.entry.takenAt);
    const warnings = [...(merge ? [mergedText(merge.at)] : []), ...(saved ?? []).map(savedText)];
    return [key, warnings.length > 0 ? { ...state, warnings: [...(state.warnings ?? []), ...warnings] } : state];
  });
}

const mergedText = (at: string): string =>
  `this backup is from before the undo or merge of ${timeText(at)}, and may lack what that kept or brought back; ${Flag.ifExists} merge gets that too`;

/** It names the time, because "latest" no longer leads to those messages after the next backup. */
const savedText = ({ takenAt }: StreamEntry): string =>
  `an unfinished undo or merge has saved messages that this backup may lack; a restore of this stream with ${Flag.at} ${takenAt} ${Flag.ifExists} merge adds them`;

/** "latest" includes what a follower has stored since the last snapshot. */
async function statesOfSnapshot(repository: Repository, moment: Moment): Promise<States> {
  const { entries, areLast } = await readEntries(repository, moment);
  if (moment.snapshot !== "latest") return [...entries].map(([key, entry]) => [key, { entry }]);
  const states = [...(await latestStates(repository, entries, { areLast, until: moment.latestAt }))];
  return states.map(([key, { entry, warnings }]) => [
    key,
    { entry, isLatest: true, ...(warnings.length > 0 && { warnings }) },
  ]);
}

/**
 * Finds the state of each stream at a given time. Between two backups or followed states, new messages are exact,
 * because the later one has them. Deletions are those that the earlier one knows.
 */
export async function statesAt(
  repository: Repository,
  at: Date,
  { withSafety = false }: Pick<Moment, "withSafety"> = {},
): Promise<ReadonlyMap<string, StreamState>> {
  return await withRecreated(
    repository,
    await followedAt(repository, at, (time) => backupsAt(repository, time, withSafety)),
  );
}

/** The last backups up to a time. The exact time of a safety snapshot names it, as its id does. */
async function lastBackupsAt(repository: Repository, at: Date): Promise<Map<string, StreamEntry>> {
  const { entries, saved } = await readLastBackups(repository, { until: at, isExact: true });
  if (saved.size === 0) return new Map(entries);
  const name = (await repository.snapshots()).find(({ time }) => time.getTime() === at.getTime());
  const snapshot = name && (await repository.readSnapshot(name));
  const from = snapshot && isSafetySnapshot(snapshot) ? snapshot.started : at.toISOString();
  return new Map([...entries, ...[...saved].filter(([, { takenAt }]) => takenAt >= from)]);
}

/** After so many snapshots without news of the streams that are sought, a search costs less than reading on. */
const manyRepeats = 4;

async function backupsAt(
  repository: Repository,
  at: Date,
  withSafety: boolean,
): Promise<ReadonlyMap<string, StreamState>> {
  const moment = at.toISOString();
  const earlier = await (withSafety ? exactEntries(repository, at) : lastBackupsAt(repository, at));
  const later = new Map<string, StreamEntry>();
  const withEarlier = new Set<string>();
  // A run takes a while: it may have looked at some streams before the moment, and at others after it.
  const place = (entry: StreamEntry): void => {
    const key = keyOf(entry);
    // A safety snapshot shows what came before it, and nothing of the time after it.
    if (entry.isSafety && !withSafety && entry.takenAt < moment) return;
    if (entry.takenAt > moment) later.set(key, later.get(key) ?? entry);
    else if ((earlier.get(key)?.takenAt ?? "") < entry.takenAt) earlier.set(key, entry);
  };
  const cover = new ShardCover();
  let open: readonly StreamEntry[] = [];
  const names = (await repository.snapshots()).filter(({ time }) => time > at);
  let repeats = 0;
  for (let index = 0; index < names.length; index++) {
    const name = names[index] as SnapshotName;
    // The first snapshot of a shard after the moment may have streams that no earlier one has.
    if (!cover.add(name.shard) && !open.some((entry) => isInShard(entry, name.shard))) continue;
    for (const entry of (await repository.readSnapshot(name)).streams) {
      if (later.has(keyOf(entry))) continue;
      const kept = entry.takenAt > moment ? await earlierStreams(repository, entry) : [];
      if (kept.length > 0) withEarlier.add(keyOf(entry));
      for (const one of [...kept, entry]) place(one);
    }
    const before = open.length;
    open = [...earlier].flatMap(([key, entry]) => (entry.vanishedAt !== null || later.has(key) ? [] : entry));
    if (open.length === 0 && cover.isComplete) break;
    repeats = cover.isComplete && open.length === before ? repeats + 1 : 0;
    if (repeats < manyRepeats) continue;
    index = await lastRepeat(repository, names, index, open);
    repeats = 0;
  }
  // The snapshot that says that a stream vanished may be from a time after the moment.
  const asOfThen = (entry: StreamEntry): StreamEntry =>
    entry.vanishedAt !== null && entry.vanishedAt > moment ? { ...entry, vanishedAt: null } : entry;
  for (const [key, entry] of later) {
    if (!earlier.has(key) && !(await existedAt(repository, entry, at))) later.delete(key);
  }
  // After a restore the stream had what the next backup shows, and no longer what the one before it shows.
  for (const [key, next] of later) {
    const last = withEarlier.has(key) && earlier.get(key);
    if (last && (await wasRestoredBetween(repository, { last, next }, moment))) earlier.delete(key);
  }
  const keys = new Set([...earlier.keys(), ...later.keys()]);
  return new Map(
    [...keys].flatMap((key): readonly (readonly [string, StreamState])[] => {
      const [entry, next] = [earlier.get(key), later.get(key)];
      // The time of a backup means all of it, although the server's clock may be ahead of the store's.
      if (entry?.takenAt === moment) return [[key, { entry: asOfThen(entry) }]];
      if (entry) return [[key, { entry: asOfThen(entry), next, until: at }]];
      return next ? [[key, { entry: next, until: at }]] : [];
    }),
  );
}

/** Whether a restore after the backup `last`, and up to a moment, made the stream that `next` shows. */
async function wasRestoredBetween(
  repository: Repository,
  { last, next }: { readonly last: StreamEntry; readonly next: StreamEntry },
  moment: string,
): Promise<boolean> {
  const [{ restoredAt = "" } = {}] = (await repository.readRecord(next.record)).before;
  return last.takenAt < restoredAt && restoredAt <= moment;
}

/** The streams that had this name before, oldest first. The snapshots that had them may be forgotten. */
export async function earlierStreams(repository: Repository, entry: StreamEntry): Promise<readonly StreamEntry[]> {
  const { before } = await repository.readRecord(entry.record);
  const entries = before.map(async ({ record, packs }) => {
    const { takenAt, live, through } = await repository.readRecord(record);
    return {
      ...entry,
      record,
      packs,
      takenAt,
      messages: live.count,
      lastSequence: through,
      vanishedAt: null,
      beforeLosses: undefined,
      isSafety: undefined,
    };
  });
  return (await Promise.all(entries)).reverse();
}

/** `wanted`: "latest", or the id of a snapshot or a part of it. Throws SNAPSHOT_NOT_FOUND. */
export async function entriesOf(repository: Repository, wanted: string): Promise<ReadonlyMap<string, StreamEntry>> {
  return (await readEntries(repository, { snapshot: wanted })).entries;
}

/** `areLast`: no snapshot has a newer entry. */
async function readEntries(
  repository: Repository,
  { snapshot, latestAt: until, withSafety }: Moment,
): Promise<{ readonly entries: ReadonlyMap<string, StreamEntry>; readonly areLast: boolean }> {
  if (snapshot === "latest") {
    const { entries, saved } = withSafety
      ? { entries: await exactEntries(repository, until), saved: new Map() }
      : await readLastBackups(repository, { until, isExact: true });
    if (entries.size > 0) return { entries, areLast: until === undefined && saved.size === 0 };
  }
  const { streams } = await repository.readSnapshot(await findSnapshot(repository, snapshot));
  const meant = streams.filter(({ isSafety }) => snapshot !== "latest" || !isSafety);
  return { entries: new Map(meant.map((entry) => [keyOf(entry), entry])), areLast: until === undefined };
}
