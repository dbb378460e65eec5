// Finds the latest backup of each stream. Every snapshot repeats the entries of the previous one, but the newest snapshot
// alone is not enough: overlapping runs do not see each other's results. So the last few snapshots are merged.
import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { isWithheld, unlessWithheld } from "../store/store.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { retryIfForgotten } from "./find-snapshot.ts";
import { withoutReleased } from "./releases.ts";
import { scanSnapshots } from "./scan-snapshots.ts";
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
  return mergeEntries(await lastRuns(repository, { until, shard, skipsIncluded: true }), shard);
}

/** The readable ones among the last snapshots up to a time, oldest first. With shards, those of each shard. */
export async function lastRuns(repository: Catalogue, search: RunSearch = {}): Promise<readonly Snapshot[]> {
  const runs = await storedRuns(repository, search);
  // Released losses are removed only from the current state. A past state is returned as it was.
  return search.until ? runs : await withoutReleased(repository, runs);
}

async function storedRuns(repository: Catalogue, search: RunSearch): Promise<readonly Snapshot[]> {
  const { until = endOfTime, isExact, read = (name: SnapshotName) => readUndamaged(repository, name) } = search;
  return await retryIfForgotten(async () => {
    const listed = await listUpTo(repository, until);
    const readShardRuns = (): Promise<readonly Snapshot[]> => lastShardRuns(repository, listed, { ...search, read });
    const recent = listed.slice(-newestRuns);
    if (recent.some(({ shard }) => shard)) return await readShardRuns();
    const newest = recent.at(-1);
    // Unlike `read`, this throws if the snapshot is damaged.
    if (isExact && newest) await repository.readSnapshot(newest);
    const newestRun = search.skipsIncluded && newest ? await read(newest).catch(unlessWithheld) : undefined;
    // A snapshot's time is the end of its run, so `mergeEntries` would take nothing from the earlier ones.
    if (newestRun && recent.slice(0, -1).every(({ time }) => time.toISOString() < newestRun.started))
      return [newestRun];
    let snapshots = await readRuns(recent, async (name) => (name === newest && newestRun) || (await read(name)));
    if (snapshots.length > 0 || recent.length < newestRuns) return snapshots;

    // All recent snapshots are damaged. Go back in batches until one can be read.
    const names = (await repository.snapshots()).filter(({ time }) => time <= until);
    if (names.some(({ shard }) => shard)) return await readShardRuns();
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
  let accessError: RelightError | undefined;
  const skipIfDenied = (error: unknown): undefined => {
    if (!isWithheld(error)) throw error;
    accessError = error;
  };
  const results = await Promise.all(names.map((name) => read(name).catch(skipIfDenied)));
  const snapshots = results.filter((snapshot) => snapshot !== undefined);
  if (accessError && snapshots.length === 0) throw accessError;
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
  for (const { entry } of concurrentEntries(snapshots, shard)) {
    const key = keyOf(entry);
    const previous = entries.get(key);
    if (previous === undefined || previous.takenAt <= entry.takenAt) entries.set(key, entry);
  }
  return entries;
}

/** An entry, and the run that has committed it. A checkpoint's entry has none. */
export interface RunEntry {
  readonly entry: StreamEntry;
  readonly run?: Pick<Snapshot, "started" | "finished" | "streamServers"> | undefined;
}

/** The entries that no later run has built on. A stream has several if its last runs overlapped. Oldest run first. Pure. */
export function* concurrentEntries(snapshots: readonly Snapshot[], shard?: Shard): Generator<RunEntry> {
  for (const [index, run] of snapshots.entries()) {
    // A run includes every run that ended before it began.
    const successors = snapshots
      .slice(index + 1)
      .filter((later) => overlaps(later.shard, run.shard) && run.finished < later.started);
    for (const entry of run.streams) {
      if (isInShard(entry, shard) && !successors.some((later) => isInShard(entry, later.shard))) yield { entry, run };
    }
  }
}

export const keyOf = ({ account, stream }: Pick<StreamEntry, "account" | "stream">): string => `${account}/${stream}`;

/** The reverse of {@link keyOf}. An account's name may have a slash, but a stream's cannot. */
export function splitKey(key: string): Pick<StreamEntry, "account" | "stream"> {
  const slash = key.lastIndexOf("/");
  return { account: key.slice(0, slash), stream: key.slice(slash + 1) };
}

/** Whether the error means that an object is missing or corrupt. */
export const isDamage = (error: unknown): error is RelightError =>
  isRelightError(error, "REPOSITORY_DAMAGED", "OBJECT_MISSING");

/** For `catch`. */
export function unlessDamaged(error: unknown): undefined {
  if (!isDamage(error)) throw error;
  return undefined;
}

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
 * Reads snapshots in order. Skips those that are damaged, or were forgotten since they were listed. Callers that only
 * display snapshots may skip more, with `isSkipped`.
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
  for await (const [, snapshot] of scanSnapshots(names, read)) if (snapshot) yield snapshot;
}
