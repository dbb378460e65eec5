import { ignoring } from "../../errors.ts";
import { type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isReleased, type Release, readReleases } from "../../repository/snapshots/releases.ts";
import { type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type IntactRecord, readIntact } from "./intact-record.ts";

interface Context {
  readonly repository: Repository;
  readonly run: Pick<Run, "isUsable" | "missing">;
  readonly damaged: ReadonlySet<string>;
}

export interface ReadableBaseline {
  readonly entry: StreamEntry;
  /** Undefined if no record of the stream can be read. */
  readonly intact: IntactRecord | undefined;
}

/**
 * The backup that a run compares a stream with: its last one, or the newest one before whose record can be read.
 * Without a record, the run would take the stream for a new one. It would miss a loss, and drop the pins of earlier
 * losses. Throws the store's errors.
 */
export async function readBaseline(context: Context, last: StreamEntry): Promise<ReadableBaseline> {
  const { repository, run, damaged } = context;
  const intact = await readIntact(repository, last.record, damaged);
  await reportMissingPacks(context, [last.record, ...(intact?.untruncated?.segments ?? [])]);
  if (intact) return { entry: last, intact };

  // The run has only looked for the packs of the last backups, so it cannot build on others.
  const unusable = { has: (pack: string): boolean => damaged.has(pack) || !run.isUsable(pack) };
  for await (const entry of earlierBackups(context, last)) {
    const earlier = await readIntact(repository, entry.record, unusable);
    if (!earlier) continue;
    const releases = await readReleases(repository);
    if (isGivenUp(releases, entry, last)) break;
    // Only the damaged backup has seen a loss undone, so the run decides that again from the server.
    const beforeLosses = entry.beforeLosses?.filter((takenAt) => !isReleased(releases, { ...entry, takenAt }));
    return { entry: { ...entry, beforeLosses: beforeLosses?.length ? beforeLosses : undefined }, intact: earlier };
  }
  return { entry: last, intact: undefined };
}

/** The run stores their messages again, but earlier backups stay damaged. A read that fails raises the alarm for that. */
async function reportMissingPacks({ repository, run }: Context, pieces: readonly PiecePlace[]): Promise<void> {
  const oneOfEach = new Map(pieces.filter(({ pack }) => run.missing.has(pack)).map((piece) => [piece.pack, piece]));
  await inParallel(
    [...oneOfEach.values()],
    8,
    async (piece) => void (await repository.readPiece(piece).catch(ignoring())),
  );
}

/** Whether the operator has accepted a loss that may have followed `earlier`. */
function isGivenUp(releases: readonly Release[], earlier: StreamEntry, last: StreamEntry): boolean {
  const wasDeleted = wasMissing(earlier);
  return isReleased(wasDeleted ? releases : releases.filter(({ writtenAt = "" }) => writtenAt > last.takenAt), earlier);
}

type EntriesByStream = ReadonlyMap<string, StreamEntry>;

/** One pack has the records of thousands of streams, which then all search the same few snapshots. */
const snapshotCaches = new WeakMap<object, Map<string, Promise<EntriesByStream>>>();
const maxCachedSnapshots = 16;

/** Newest first, each with another record. */
async function* earlierBackups({ repository, run }: Context, last: StreamEntry): AsyncGenerator<StreamEntry> {
  const cache = snapshotCaches.get(run) ?? new Map<string, Promise<EntriesByStream>>();
  snapshotCaches.set(run, cache);
  let later = last;
  for (const name of (await repository.snapshots()).toReversed()) {
    const entries =
      cache.get(name.id) ??
      repository
        .readSnapshot(name)
        .catch(unlessUnreadable)
        .then((snapshot) => new Map(snapshot?.streams.map((entry) => [keyOf(entry), entry])));
    if (cache.size < maxCachedSnapshots) cache.set(name.id, entries);
    const entry = (await entries).get(keyOf(last));
    if (!entry || entry.takenAt > last.takenAt) continue;
    if (pieceLocationKey(entry.record) === pieceLocationKey(later.record)) continue;
    later = entry;
    yield entry;
  }
}
