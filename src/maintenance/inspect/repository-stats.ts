import { type LogExtent, logExtent } from "../../repository/log/log-names.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { splitPacks } from "../../repository/retention/split-packs.ts";
import { ByStream } from "../../repository/snapshots/by-stream.ts";
import { IndexPages, SeenSlices } from "../../repository/snapshots/index-pages.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { NeededRecords } from "../../repository/snapshots/needed-records.ts";
import { inStoreOrder, RecordUses } from "../../repository/snapshots/record-uses.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { decodeRecord } from "../../repository/snapshots/stream-record.ts";
import { smallRequestConcurrency } from "../../repository/store/store.ts";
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

/** Counts what is in a repository. Needs no key for messages. Throws what reading the catalogue throws. */
export async function repositoryStats(repository: Repository, signal?: AbortSignal): Promise<RepositoryStats> {
  const lastTime = (await repository.snapshots({ newest: true })).at(-1)?.time.getTime() ?? 0;
  const setAside = new Set((await repository.setAsideSnapshots()).map(({ id }) => id));
  const streams = new ByStream(() => ({ size: new StreamSizeCounter(lastTime), records: new RecordUses() }));
  const added = { day: 0, week: 0, month: 0 };
  const snapshots: string[] = [];
  const onSnapshot = ({ id, streams: entries, addedBytes, finished }: Snapshot): void => {
    signal?.throwIfAborted();
    if (setAside.has(id)) return;
    const position = snapshots.push(id);
    const days = (lastTime - Date.parse(finished)) / dayMs;
    if (days < 1) added.day += addedBytes;
    if (days < 7) added.week += addedBytes;
    if (days < 30) added.month += addedBytes;
    for (const entry of entries) {
      const { size, records } = streams.get(entry);
      size.addBackup(entry.takenAt);
      records.add(entry, position);
    }
  };
  const { needed, spare } = await splitPacks(repository, currentDate(), { onSnapshot });
  let fullBytes = 0;
  const latest = await latestEntries(repository);
  const counter = await DeletedCounter.begin(repository, latest, {
    signal,
    onChange: (change) => streams.get(change).size.addChange(change),
  });
  const pages = new IndexPages((place) => repository.readPiece(place));
  const seenSlices = new Map<string, SeenSlices>();
  const lastBytes = new Map<string, number>();
  const neededRecords = new NeededRecords(async (place) => {
    signal?.throwIfAborted();
    const stored = decodeRecord(await repository.readPiece(place));
    const { size, records } = streams.get(stored);
    // A segment counts once in each history of its stream, and is growth only if no earlier record has it.
    const scope = [keyOf(stored), counter.historyOf(stored), size.isRecent(stored)].join();
    const seen = seenSlices.getOrInsertComputed(scope, () => new SeenSlices());
    const unseen = seen.unseen(stored);
    seen.add(unseen);
    const record = await pages.expand(unseen);
    counter.add(place, record);
    size.addRecord(place, record);
    const lastPlace = latest.get(keyOf(record))?.record;
    if (lastPlace && pieceLocationKey(lastPlace) === pieceLocationKey(place))
      lastBytes.set(keyOf(record), record.state.bytes);
    fullBytes += record.state.bytes * (records.of(place)?.present ?? 0);
    return record;
  });
  const backups = inStoreOrder(streams.all.values().map(({ records }) => records));
  await inParallel(
    backups,
    smallRequestConcurrency,
    async ({ record }) => void (await neededRecords.addBackup(record)),
  );
  const [deleted, deletedOf] = await counter.finish({ needed, spare });
  const counted = Array.from(streams.all, ([stream, { size }]): StreamStats => {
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
    snapshots,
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
