import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { isWithheld } from "../store/store.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { retryIfForgotten } from "./find-snapshot.ts";
import { withoutReleased } from "./releases.ts";
import { isInShard, type Shard } from "./shard.ts";
import { overlaps } from "./shard-cover.ts";
import { lastShardRuns, newestRuns, type RunSearch } from "./shard-runs.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";

export { newestRuns };

/** The last readable backup of each stream, by "ACCOUNT/STREAM". `until`: as of that moment. */
export async function latestEntries(
  repository: Catalogue,
  until?: Date,
  shard?: Shard,
): Promise<Map<string, StreamEntry>> {
  return mergeEntries(await lastRuns(repository, { until, shard }), shard);
}

/** The readable ones among the last snapshots up to a time, oldest first. With shards, those of each shard. */
export async function lastRuns(repository: Catalogue, search: RunSearch = {}): Promise<readonly Snapshot[]> {
  const runs = await storedRuns(repository, search);
  return search.until ? runs : await withoutReleased(repository, runs);
}

async function storedRuns(repository: Catalogue, search: RunSearch): Promise<readonly Snapshot[]> {
  const { until = endOfTime, isExact, read = (name: SnapshotName) => readUndamaged(repository, name) } = search;
  return await retryIfForgotten(async () => {
    const listed = await listUpTo(repository, until);
    const ofShards = (): Promise<readonly Snapshot[]> => lastShardRuns(repository, listed, { ...search, read });
    const last = listed.slice(-newestRuns);
    if (last.some(({ shard }) => shard)) return await ofShards();
    const newest = last.at(-1);
    if (isExact && newest) await repository.readSnapshot(newest);
    let snapshots = await readRuns(last, read);
    if (snapshots.length > 0 || last.length < newestRuns) return snapshots;
    const names = (await repository.snapshots()).filter(({ time }) => time <= until);
    if (names.some(({ shard }) => shard)) return await ofShards();
    while (names.length > 0 && snapshots.length === 0) snapshots = await readRuns(names.splice(-newestRuns), read);
    return snapshots;
  });
}

/**
 * Reads neighbouring snapshots. One that this user may not read is skipped like a damaged one, but only beside a
 * readable one: a backup without any would forget the losses and the deleted streams.
 */
async function readRuns(
  names: readonly SnapshotName[],
  read: (name: SnapshotName) => Promise<Snapshot | undefined>,
): Promise<readonly Snapshot[]> {
  let withheld: RelightError | undefined;
  const passOver = (error: unknown): undefined => {
    if (!isWithheld(error)) throw error;
    withheld = error;
  };
  const found = await Promise.all(names.map((name) => read(name).catch(passOver)));
  const snapshots = found.filter((one) => one !== undefined);
  if (withheld && snapshots.length === 0) throw withheld;
  return snapshots;
}

const endOfTime = new Date(8.64e15);

/** At least the last `newestRuns` snapshots up to a time. */
async function listUpTo(catalogue: Catalogue, until: Date): Promise<readonly SnapshotName[]> {
  const upTo = (names: readonly SnapshotName[]): readonly SnapshotName[] => names.filter(({ time }) => time <= until);
  const newest = await catalogue.snapshots({ newest: true });
  const isEnough = newest.length < newestRuns || upTo(newest).length >= newestRuns;
  return upTo(isEnough ? newest : await catalogue.snapshots());
}

/** Like {@link latestEntries}, but throws REPOSITORY_DAMAGED: a restore must not silently use an older state. */
export async function exactEntries(repository: Catalogue, until?: Date): Promise<Map<string, StreamEntry>> {
  return mergeEntries(await lastRuns(repository, { until, isExact: true }));
}

/** Merges snapshots into the latest entry of each stream, or of a shard's. `snapshots` is sorted oldest first. Pure. */
export function mergeEntries(snapshots: readonly Snapshot[], shard?: Shard): Map<string, StreamEntry> {
  const entries = new Map<string, StreamEntry>();
  for (const [index, snapshot] of snapshots.entries()) {
    const later = snapshots.slice(index + 1).filter((one) => overlaps(one.shard, snapshot.shard));
    for (const entry of snapshot.streams) {
      if (!isInShard(entry, shard)) continue;
      const newest = later.findLast((one) => isInShard(entry, one.shard));
      // The newest run of a stream already includes every run that ended before it began.
      if (newest && snapshot.finished < newest.started) continue;
      const key = keyOf(entry);
      const known = entries.get(key);
      if (known === undefined || known.takenAt <= entry.takenAt) entries.set(key, entry);
    }
  }
  return entries;
}

export const keyOf = ({ account, stream }: Pick<StreamEntry, "account" | "stream">): string => `${account}/${stream}`;

/** Whether the error means that an object is missing or corrupt. */
export const isDamage = (error: unknown): error is RelightError =>
  isRelightError(error, "REPOSITORY_DAMAGED", "OBJECT_MISSING");

/** Whether a backup must store again what the error is about: it is damaged, or would take hours to thaw. */
export const isOutOfReach = (error: unknown): error is RelightError =>
  isDamage(error) || isRelightError(error, "OBJECT_ARCHIVED");

/** For `catch`. */
export function unlessOutOfReach(error: unknown): undefined {
  if (!isOutOfReach(error)) throw error;
  return undefined;
}

/** Whether the error means that an object is missing, corrupt, or not for this user to read. */
export const isUnreadable = (error: unknown): error is RelightError => isDamage(error) || isWithheld(error);

/** For `catch`. */
export function unlessUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
  return undefined;
}

/** Returns undefined for a damaged snapshot. Throws OBJECT_MISSING for one that was forgotten since it was listed. */
export function readUndamaged(catalogue: Catalogue, name: SnapshotName): Promise<Snapshot | undefined> {
  return catalogue.readSnapshot(name).catch(ignoring("REPOSITORY_DAMAGED"));
}

/**
 * Reads snapshots in order. Skips those that are damaged, or were forgotten since they were listed. What only shows
 * snapshots may skip more, with `isSkipped`.
 */
export async function* readableSnapshots(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  onDamaged?: (name: SnapshotName, error: RelightError) => void,
  isSkipped = isDamage,
): AsyncGenerator<Snapshot> {
  const read = (name: SnapshotName): Promise<Snapshot | undefined> =>
    catalogue.readSnapshot(name).catch((error: unknown) => {
      if (!isSkipped(error)) throw error;
      if (error.code !== "OBJECT_MISSING") onDamaged?.(name, error);
      return undefined;
    });
  for await (const snapshot of readAhead(names, 4, read)) if (snapshot) yield snapshot;
}
