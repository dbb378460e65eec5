import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { systemClock } from "../../system/clock.ts";
import { currentDate } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { type LogExpiry, planExpiry } from "../log/expire-log.ts";
import type { Repository } from "../repository.ts";
import { readSites } from "../sites/site-list.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { ExpiredBackups } from "../snapshots/expired-backups.ts";
import { readLastBackups } from "../snapshots/last-backups.ts";
import { keyOf, readableSnapshots, readUndamaged } from "../snapshots/latest-entries.ts";
import { isReleased, type Release, readReleases } from "../snapshots/releases.ts";
import { newestCover } from "../snapshots/shard-cover.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { isInFuture } from "../snapshots/times.ts";
import { readHolds } from "./holds.ts";
import type { Positions, RetentionFacts } from "./plan-retention.ts";
import { type ForgetPolicy, isPerStream, StreamPolicies } from "./policy.ts";
import { unreleasedLosses } from "./unreleased-losses.ts";

export interface RetentionState extends RetentionFacts {
  /** The objects of the log that no stream keeps. */
  readonly expiredLog: LogExpiry["expired"];
  /** The last backup of each stream that is not released, by "ACCOUNT/STREAM". */
  readonly lastEntries: ReadonlyMap<string, StreamEntry>;
  /** The names and the content of the expiry notes, as of the listing of `snapshots`. */
  readonly expiryNotes: readonly string[];
  readonly expiredBackups: ExpiredBackups;
  readonly releases: readonly Release[];
}

/** Reads what `planRetention` needs. Throws the store's errors, and OBJECT_MISSING if a snapshot is deleted meanwhile. */
export async function readRetentionState(
  catalogue: Catalogue | Repository,
  policy: ForgetPolicy,
): Promise<RetentionState> {
  const snapshots = await catalogue.snapshots();
  const { notes: expiryNotes = [], backups: expiredBackups = new ExpiredBackups() } = catalogue.timeline?.expiry ?? {};
  const { histories, damaged } = await readHistories(catalogue, snapshots);
  const now = await earlierClock(catalogue);
  const holds = await readHolds(catalogue, now);
  const releases = await readReleases(catalogue);
  const unreleased = [...histories].flatMap(([key, { last }]) =>
    last && !isReleased(releases, last.entry) ? [[key, last] as const] : [],
  );
  const lastEntries = new Map(unreleased.map(([key, { entry }]) => [key, entry]));
  const lastSnapshots = new Map(unreleased.map(([key, { id }]) => [key, id]));
  // A safety snapshot does not take the place of the backup before it.
  const hasSafetyBackup = [...lastEntries.values()].some(({ isSafety }) => isSafety);
  const beforeSafety = hasSafetyBackup ? await readLastBackups(catalogue) : undefined;
  const beforeLosses = await findBackupsBeforeLosses(catalogue, snapshots, [...lastEntries.values()]);
  const expectedDeletions = Map.groupBy(
    releases.filter(({ isExpectedDeletion }) => isExpectedDeletion),
    keyOf,
  );
  const streams = [...histories].map(([key, { account, stream, stored, expired, last }]) => ({
    account,
    stream,
    stored,
    expired,
    lastBackups: [lastSnapshots.get(key) ?? [], beforeSafety?.saved.has(key) ? [...beforeSafety.holders] : []].flat(),
    beforeLosses: beforeLosses.get(key) ?? [],
    beforeDeletion: last && isReleased(expectedDeletions.get(key) ?? [], last.entry) ? last.id : undefined,
  }));
  const policies = new StreamPolicies(policy);
  const windows = new Set(isPerStream(policy) ? streams.map((stream) => policies.momentsMsOf(stream)) : []);
  if (!policy.streams) windows.add(policies.momentsMsIn(policy));
  const planLog = (momentsMs: number, last: RetentionState["lastEntries"]): Promise<LogExpiry> =>
    planExpiry(catalogue, { before: +now - momentsMs, snapshots, last });
  const log = policy.only || windows.size === 0 ? undefined : await planLog(Math.max(...windows), lastEntries);
  const followed = new Map<number, ReadonlySet<string>>();
  for (const momentsMs of log ? windows : []) {
    // An older object that stays for one stream's last state must not keep the backups of other streams.
    const { needed } = log && !isPerStream(policy) ? log : await planLog(momentsMs, new Map());
    followed.set(momentsMs, needed);
  }
  const readable = snapshots.filter(({ id }) => !damaged.has(id));
  return {
    now,
    snapshots,
    streams,
    holds,
    damaged,
    beforeClaims: policy.only ? [] : await findSnapshotsBeforeClaims(catalogue, readable),
    followed,
    expiredLog: log?.expired ?? [],
    lastEntries,
    releases,
    expiryNotes,
    expiredBackups,
  };
}

/** Returns the store's time, or this host's if that is much earlier. A clock that is ahead makes snapshots look old. */
export async function earlierClock({ store }: Catalogue): Promise<Date> {
  const now = await store.now();
  return isInFuture(now, systemClock.now()) ? currentDate() : now;
}

/** A stream's last backup, and the newest snapshot that has it. */
interface LastBackup {
  readonly entry: StreamEntry;
  readonly id: string;
}

interface StreamHistory extends Pick<StreamEntry, "account" | "stream"> {
  readonly stored: Positions;
  readonly expired: Positions;
  last?: LastBackup;
}

/** Reads every snapshot. `damaged`: the ids of those that cannot be read. */
async function readHistories(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
): Promise<{ readonly histories: ReadonlyMap<string, StreamHistory>; readonly damaged: ReadonlySet<string> }> {
  const histories = new Map<string, StreamHistory>();
  const damaged = new Set<string>();
  const historyOf = ({ account, stream }: Pick<StreamEntry, "account" | "stream">): StreamHistory => {
    const key = keyOf({ account, stream });
    if (!histories.has(key))
      histories.set(key, { account, stream, stored: new SequenceRanges(), expired: new SequenceRanges() });
    return histories.get(key) as StreamHistory;
  };
  let position = 0;
  const reading = readAhead(names, 8, async (name) => [name.id, await readUndamaged(catalogue, name)] as const);
  for await (const [id, snapshot] of reading) {
    position++;
    if (snapshot === undefined) damaged.add(id);
    for (const name of snapshot?.expired ?? []) addPosition(historyOf(name).expired, position);
    for (const entry of snapshot?.streams ?? []) {
      const history = historyOf(entry);
      addPosition(history.stored, position);
      if (history.last === undefined || history.last.entry.takenAt <= entry.takenAt) history.last = { entry, id };
    }
  }
  return { histories, damaged };
}

/** An imported snapshot can list a stream twice. */
function addPosition(positions: Positions, position: number): void {
  if (positions.last < position) positions.append(position);
}

/** The last backup of every stream, by "ACCOUNT/STREAM". It reads every snapshot. */
export async function lastBackups(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
): Promise<ReadonlyMap<string, LastBackup>> {
  const { histories } = await readHistories(catalogue, names);
  return new Map([...histories].flatMap(([key, { last }]) => (last ? [[key, last] as const] : [])));
}

/** By "ACCOUNT/STREAM", the ids of the first snapshots that have the last backup before each open loss. */
async function findBackupsBeforeLosses(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  lastEntries: readonly StreamEntry[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const losses = unreleasedLosses(lastEntries);
  const wanted = new Set(losses.flatMap((loss) => loss.backups.map((time) => `${keyOf(loss)} ${time}`)));
  const ids = new Map<string, readonly string[]>();
  if (wanted.size === 0) return ids;
  for await (const { id, streams } of readableSnapshots(catalogue, names)) {
    for (const entry of streams) {
      const key = keyOf(entry);
      if (wanted.delete(`${key} ${entry.takenAt}`)) ids.set(key, [...(ids.get(key) ?? []), id]);
    }
    if (wanted.size === 0) break;
  }
  return ids;
}

/** The last snapshots of servers that claim the site back. If they get it, their next backup is compared with those. */
async function findSnapshotsBeforeClaims(
  repository: Catalogue | Repository,
  names: readonly SnapshotName[],
): Promise<readonly string[]> {
  if (!("site" in repository)) return [];
  const questions = (await readSites(repository)).flatMap(({ question }) => question ?? []);
  return questions.flatMap(({ site: claimed, displacedAt }) => {
    if (claimed !== repository.site?.id || !displacedAt) return [];
    return newestCover(names.filter(({ time }) => time.toISOString() < displacedAt)).items.map(({ id }) => id);
  });
}
