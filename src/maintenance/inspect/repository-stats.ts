import { type LogExtent, logExtent } from "../../repository/log/log-names.ts";
import { byPlace, type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { splitPacks } from "../../repository/retention/split-packs.ts";
import { keyOf, latestEntries, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { NeededRecords } from "../../repository/snapshots/needed-records.ts";
import { withSegments } from "../../repository/snapshots/record-index.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { decodeRecord, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { currentDate } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import { DeletedCounter, type DeletedStats } from "./deleted-stats.ts";
import { type StreamSize, StreamSizeCounter } from "./stream-sizes.ts";

export interface StreamStats extends StreamSize {
  /** "APP/ORDERS". */
  readonly stream: string;
  /** The number of messages at the last backup. */
  readonly messages: number;
  /** The size of those messages, as the server reported it. `bytes` also counts those of earlier backups. */
  readonly lastBackupBytes: number;
  /** How many of its messages are deleted on the server, and still stored. */
  readonly deleted: number;
}

export interface RepositoryStats {
  /** Ids, oldest first. */
  readonly snapshots: readonly string[];
  /** The largest first. */
  readonly streams: readonly StreamStats[];
  /** The size that all snapshots would have as full backups. */
  readonly fullBytes: number;
  readonly bytes: number;
  readonly packs: number;
  /** The size of all packs, with messages and records. */
  readonly storedBytes: number;
  /** The bytes added in the day, week and month before the last snapshot. */
  readonly added: { readonly day: number; readonly week: number; readonly month: number };
  /** Packs that no snapshot needs. */
  readonly spareBytes: number;
  readonly deleted: DeletedStats;
  /** What followers have stored between the snapshots. Only the sizes of the streams include it. */
  readonly log?: LogExtent | undefined;
}

/** Records that are read in parallel. */
const concurrency = 16;

/** Counts what is in a repository. Needs no key for messages. Throws what reading the catalogue throws. */
export async function repositoryStats(repository: Repository, signal?: AbortSignal): Promise<RepositoryStats> {
  const names = await repository.snapshots();
  const lastTime = names.at(-1)?.time.getTime() ?? 0;
  const records = new Map<string, { readonly place: PiecePlace; uses: number }>();
  const sizes = new Map<string, StreamSizeCounter>();
  const sizeOf = (stream: Pick<StreamRecord, "account" | "stream">): StreamSizeCounter => {
    const size = sizes.get(keyOf(stream)) ?? new StreamSizeCounter(lastTime);
    sizes.set(keyOf(stream), size);
    return size;
  };
  const added = { day: 0, week: 0, month: 0 };
  for await (const { streams, addedBytes, finished } of readableSnapshots(repository, names)) {
    signal?.throwIfAborted();
    const days = (lastTime - Date.parse(finished)) / dayMs;
    if (days < 1) added.day += addedBytes;
    if (days < 7) added.week += addedBytes;
    if (days < 30) added.month += addedBytes;
    for (const entry of streams) {
      const { record } = entry;
      sizeOf(entry).addBackup(entry.takenAt);
      const known = records.get(pieceLocationKey(record)) ?? { place: record, uses: 0 };
      records.set(pieceLocationKey(record), known);
      if (wasPresent(entry)) known.uses++;
    }
  }
  let fullBytes = 0;
  const latest = await latestEntries(repository);
  const counter = await DeletedCounter.begin(repository, latest, {
    signal,
    onChange: (change) => sizeOf(change).addChange(change),
  });
  const readPiece = (place: PiecePlace): Promise<Uint8Array> => repository.readPiece(place);
  const lastBytes = new Map<string, number>();
  const neededRecords = new NeededRecords(async (place) => {
    signal?.throwIfAborted();
    const record = await withSegments(decodeRecord(await readPiece(place)), readPiece);
    counter.add(place, record);
    sizeOf(record).addRecord(place, record);
    const lastPlace = latest.get(keyOf(record))?.record;
    if (lastPlace && pieceLocationKey(lastPlace) === pieceLocationKey(place))
      lastBytes.set(keyOf(record), record.state.bytes);
    fullBytes += record.state.bytes * (records.get(pieceLocationKey(place))?.uses ?? 0);
    return record;
  });
  const places = [...records.values()].map(({ place }) => place).sort(byPlace);
  await inParallel(places, concurrency, async (place) => void (await neededRecords.addBackup(place)));
  const { needed, spare } = await splitPacks(repository, currentDate());
  const [deleted, deletedOf] = await counter.finish({ needed, spare });
  const counted = Array.from(sizes, ([stream, size]): StreamStats => {
    const messages = latest.get(stream)?.messages ?? 0;
    return {
      stream,
      messages,
      lastBackupBytes: lastBytes.get(stream) ?? 0,
      ...size.count(),
      deleted: deletedOf.get(stream) ?? 0,
    };
  });
  const spareBytes = total(spare);
  const log = await logExtent(repository.store);
  return {
    snapshots: names.map(({ id }) => id),
    streams: counted.sort((a, b) => b.totalBytes - a.totalBytes),
    fullBytes,
    bytes: total(counted),
    added,
    spareBytes,
    deleted,
    ...(log && { log }),
    packs: needed.length + spare.length,
    storedBytes: total(needed) + spareBytes,
  };
}

const total = (sized: readonly { readonly bytes: number }[]): number =>
  sized.reduce((sum, { bytes }) => sum + bytes, 0);
