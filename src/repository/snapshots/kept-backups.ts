// With per-stream retention, one stream's backup can "expire" from a snapshot that stays for other streams. These
// functions find the backups that remain. See docs/design/retention.md.
import { inTurns } from "../../system/in-parallel.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { keyOf, readableSnapshots, readUndamaged } from "./latest-entries.ts";
import { scanSnapshots } from "./scan-snapshots.ts";
import { isInShard } from "./shard.ts";
import { type ExpiredEntry, isRepeat, type Snapshot, type StreamEntry } from "./snapshot.ts";

export type { ExpiredEntry };

export type StreamName = Pick<StreamEntry, "account" | "stream">;

/** A stream's entry, and the id of a snapshot that lists it. */
export interface KeptBackup {
  readonly entry: StreamEntry;
  readonly holder: string;
}

/** Whether an expiry note lists the backup. It reads nothing, and so misses what a copied snapshot never had. */
export const isNotedExpired = (
  { timeline }: Pick<Catalogue, "timeline">,
  { id }: Pick<SnapshotName, "id">,
  stream: StreamName,
): boolean => timeline?.expiry.backups.has(id, keyOf(stream)) === true;

/** Whether the stream is missing from the snapshot only because its backup has expired. Pure. */
export const hasExpiredFrom = ({ expired = [] }: Pick<Snapshot, "expired">, { account, stream }: StreamName): boolean =>
  expired.some((name) => name.stream === stream && name.account === account);

/** False if the snapshot is of another shard, or the backup is known to have expired. */
export const mayHaveBackup = (
  catalogue: Pick<Catalogue, "timeline">,
  name: SnapshotName,
  stream: StreamName,
): boolean => isInShard(stream, name.shard) && !isNotedExpired(catalogue, name, stream);

/**
 * The snapshots that may have a backup of the stream, oldest first. A search that reads a limited number of snapshots
 * must use this list, or expired backups would use up its limit. Throws the store's errors.
 */
export async function snapshotsWithStream(catalogue: Catalogue, stream: StreamName): Promise<readonly SnapshotName[]> {
  return (await catalogue.snapshots()).filter((name) => mayHaveBackup(catalogue, name, stream));
}

/** A snapshot's id can be this much later than the start of the next run, where the store's clock is coarse. */
const clockMarginMs = 5_000;

/** A stream's remaining backups up to `backupAt`, newest first. `seenAt`: no later snapshot is read. */
export async function* backupsUpTo(
  catalogue: Catalogue,
  stream: StreamName,
  { backupAt, seenAt }: { readonly backupAt: string; readonly seenAt: string },
  listing = catalogue.snapshots(),
): AsyncGenerator<StreamEntry, undefined> {
  const newestFirst = (await listing)
    .filter((name) => +name.time <= Date.parse(seenAt) + clockMarginMs && mayHaveBackup(catalogue, name, stream))
    .reverse();
  let previousAt: string | undefined;
  for await (const { streams } of readableSnapshots(catalogue, newestFirst)) {
    const entry = streams.find((one) => keyOf(one) === keyOf(stream));
    if (!entry || entry.takenAt > backupAt || (previousAt && entry.takenAt >= previousAt)) continue;
    previousAt = entry.takenAt;
    yield entry;
  }
}

/** Finds a stream's last backup, if that is later than `after`. Throws the store's errors. */
export type LastEntryFinder = (stream: StreamName, after: string) => Promise<StreamEntry | undefined>;

/** Also finds released streams, which the newest snapshots lack. All calls share one scan, newest first, that goes only as far as they need. */
export function lastEntryFinder(catalogue: Catalogue): LastEntryFinder {
  const found = new Map<string, { readonly entry: StreamEntry; readonly runStarted: string }>();
  const inTurn = inTurns(1);
  let scan: AsyncGenerator<Snapshot> | undefined;
  let scannedBackTo: string | undefined;
  return (stream, after) =>
    inTurn(async () => {
      const key = keyOf(stream);
      scan ??= readableSnapshots(catalogue, (await catalogue.snapshots()).toReversed());
      // Beyond the newest snapshot with the stream, only a run that overlapped it can have a newer backup.
      while (scannedBackTo === undefined || scannedBackTo >= (found.get(key)?.runStarted ?? after)) {
        const { done, value: snapshot } = await scan.next();
        if (done) break;
        scannedBackTo = snapshot.finished;
        for (const entry of snapshot.streams) {
          const isNewer = entry.takenAt > (found.get(keyOf(entry))?.entry.takenAt ?? "");
          if (isNewer) found.set(keyOf(entry), { entry, runStarted: snapshot.started });
        }
      }
      const entry = found.get(key)?.entry;
      return entry && entry.takenAt > after ? entry : undefined;
    });
}

export interface OlderBackup {
  /** Undefined if the stream has no backup left up to that time. */
  backup?: KeptBackup;
  /** Set if the search has passed an expired backup: the time of the newest such snapshot. */
  expiredAt?: string;
}

/** The time window that is left to search for one stream. It shrinks as snapshots are read, newest first. */
interface StreamSearch {
  readonly stream: StreamName;
  readonly result: OlderBackup;
  /** In ms. It drops to the time of each skipped safety backup, because later snapshots only repeat that. */
  notAfter: number;
  /** In ms. Undefined until a usable snapshot is found, and then the start of that snapshot's run. */
  notBefore: number | undefined;
}

/**
 * Finds the last backup of each stream up to a time, as if the snapshots from which it has expired were deleted. A
 * snapshot that does not know the stream ends its search. Skips damaged snapshots. Throws the store's errors.
 */
export async function findOlderBackups(
  catalogue: Catalogue,
  streams: readonly StreamName[],
  { until, withSafety }: { readonly until?: Date | undefined; readonly withSafety?: boolean | undefined },
): Promise<ReadonlyMap<string, OlderBackup>> {
  if (streams.length === 0) return new Map();
  const notAfter = until?.getTime() ?? Number.POSITIVE_INFINITY;
  const searches = streams.map((stream): StreamSearch => ({ stream, result: {}, notAfter, notBefore: undefined }));
  const newestFirst = (await catalogue.snapshots()).toReversed();
  const searchesIn = ({ time, shard }: SnapshotName): readonly StreamSearch[] =>
    searches.filter(
      ({ stream, notAfter, notBefore = 0 }) => notBefore <= +time && +time <= notAfter && isInShard(stream, shard),
    );
  const read = async (name: SnapshotName): Promise<Snapshot | undefined> => {
    const isNeeded = searchesIn(name).some(({ stream }) => !isNotedExpired(catalogue, name, stream));
    return isNeeded ? await readUndamaged(catalogue, name) : undefined;
  };
  for await (const [name, snapshot] of scanSnapshots(newestFirst, read)) {
    const areAllFinished = searches.every(({ notBefore = 0 }) => +name.time < notBefore);
    if (areAllFinished) break;
    const entries = new Map(snapshot?.streams.map((entry) => [keyOf(entry), entry]));
    const expired = new Set(snapshot?.expired?.map(keyOf));
    for (const search of searchesIn(name)) {
      const { stream, result } = search;
      const entry = entries.get(keyOf(stream));
      if (expired.has(keyOf(stream)) || isNotedExpired(catalogue, name, stream)) {
        const hasFoundSnapshot = search.notBefore !== undefined;
        if (!hasFoundSnapshot) result.expiredAt ??= name.time.toISOString();
        continue;
      }
      if (!snapshot) continue;
      if (entry?.isSafety && !withSafety) {
        search.notAfter = Date.parse(entry.takenAt);
        continue;
      }
      // The search continues only through the runs that overlapped this one, which may have a newer backup.
      search.notBefore ??= Date.parse(snapshot.started);
      const newestSoFar = result.backup?.entry.takenAt ?? "";
      if (entry && entry.takenAt > newestSoFar) result.backup = { entry, holder: name.id };
    }
  }
  return new Map(searches.map(({ stream, result }) => [keyOf(stream), result]));
}

/**
 * A run that fails or skips a stream repeats its last backup. Finds the backups that have expired from a snapshot only
 * as such repeats, because an older snapshot still has them. Throws the store's errors.
 */
export async function findRepeatedBackups(
  catalogue: Catalogue,
  { expired = [], started, finished }: Snapshot,
): Promise<readonly StreamEntry[]> {
  const repeats = expired.filter((entry) => isRepeat(entry, { started }));
  const older = await findOlderBackups(catalogue, repeats, { until: new Date(finished), withSafety: true });
  return repeats.flatMap((repeat) => {
    const entry = older.get(keyOf(repeat))?.backup?.entry;
    return entry?.takenAt === repeat.takenAt ? { ...entry, vanishedAt: repeat.vanishedAt } : [];
  });
}
