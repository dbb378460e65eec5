// Measures how much data the repository still stores although it was deleted on the server, as for an erasure request.
//
// Messages that a record or the log references can be counted: each stream's latest state says which ones still exist.
// Pack contents that nothing references ("unlisted") can only be measured in bytes.

import type { Change } from "../../repository/log/change.ts";
import { withFollowed } from "../../repository/log/latest-followed.ts";
import { type LogName, listLog } from "../../repository/log/log-names.ts";
import { readLog } from "../../repository/log/log-object.ts";
import { readTable } from "../../repository/packs/pack-objects.ts";
import type { PiecePlace } from "../../repository/packs/pack-writer.ts";
import { isTrimmed } from "../../repository/packs/trimmed-pack.ts";
import type { Repository } from "../../repository/repository.ts";
import { heldSnapshots } from "../../repository/retention/holds.ts";
import type { PackObject } from "../../repository/snapshots/catalogue.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { metadataPieceOf } from "../../repository/snapshots/metadata-piece.ts";
import { type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { RecordHead, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { smallRequestConcurrency } from "../../repository/store/store.ts";
import { inParallel, readAhead } from "../../system/in-parallel.ts";
import { sum } from "../../system/sum.ts";
import { type DeletedCount, DeletedMessages } from "./deleted-messages.ts";

/** A message counts as deleted once the last backup or the log shows its deletion. */
export interface DeletedStats extends DeletedCount {
  /** Bytes in packs that no snapshot references. Their content is unknown, so they may include deleted messages. */
  readonly unlistedBytes: number;
  /** When the oldest of those packs was written; RFC 3339. */
  readonly unlistedSince: string | undefined;
  /** The part of `unlistedBytes` that prunes keep, because a running or killed run may need it. */
  readonly unfinishedBytes: number;
  /** Streams whose earlier backups are kept until they are released, as "APP/ORDERS". */
  readonly keptStreams: readonly string[];
  /** The ids of the held snapshots. */
  readonly heldSnapshots: readonly string[];
}

interface SplitPacks {
  readonly needed: readonly PackObject[];
  readonly spare: readonly PackObject[];
}

interface CounterOptions {
  readonly signal: AbortSignal | undefined;
  /** Called for each change in the log, so that the caller need not read it again. */
  readonly onChange: (change: Change) => void;
}

/** Call `begin`, then `add` for every record in the repository, then `finish`. Throws the repository's read errors. */
export class DeletedCounter {
  readonly #repository: Repository;
  readonly #streams = new Map<string, DeletedMessages>();
  readonly #keptStreams: string[] = [];
  /** By pack and offset, the length of each referenced segment. Records share segments, and each must count once. */
  readonly #segmentLengths = new Map<string, Map<number, number>>();
  /** Packs with records and index pages. They contain no messages. */
  readonly #metadataPacks = new Set<string>();

  private constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Reads the last state of each stream, and the log. `latest`: the last backups. */
  static async begin(
    repository: Repository,
    latest: ReadonlyMap<string, StreamEntry>,
    options: CounterOptions,
  ): Promise<DeletedCounter> {
    const counter = new DeletedCounter(repository);
    await counter.#readLatestStates(latest, options);
    await counter.#readLog(options);
    return counter;
  }

  async #readLatestStates(latest: ReadonlyMap<string, StreamEntry>, { signal }: CounterOptions): Promise<void> {
    const repository = this.#repository;
    const followed = await withFollowed(repository, latest);
    await inParallel([...latest], smallRequestConcurrency, async ([key, backup]) => {
      signal?.throwIfAborted();
      if (wasMissing(backup)) {
        this.#keptStreams.push(key);
        return;
      }
      // The log may have a newer state. Fall back to the backup if that cannot be read.
      const newest = followed.get(key) ?? backup;
      const newestRecord = await repository.readRecord(newest.record).catch(unlessUnreadable);
      const record = newestRecord ?? (await repository.readRecord(backup.record));
      this.#streams.set(key, new DeletedMessages(record));
      const pinsEarlierBackups = record.before.length > 0;
      if (pinsEarlierBackups) this.#keptStreams.push(key);
    });
  }

  async #readLog({ signal, onChange }: CounterOptions): Promise<void> {
    const { objects } = await listLog(this.#repository.store);
    const readChanges = (object: LogName) => readLog(this.#repository, object).catch(unlessUnreadable);
    for await (const changes of readAhead(objects, smallRequestConcurrency, readChanges)) {
      signal?.throwIfAborted();
      for (const change of changes ?? []) {
        this.#messagesOf(keyOf(change)).addChange(change);
        onChange(change);
      }
    }
  }

  /** Identifies the history of its stream that a record belongs to. */
  historyOf(record: RecordHead): string {
    return this.#messagesOf(keyOf(record)).historyKey(record);
  }

  /** The record may omit segments that an earlier one of the same history had. */
  add(location: PiecePlace, record: StreamRecord): void {
    this.#messagesOf(keyOf(record)).addRecord(record);
    const indexPages = (record.pages ?? []).flatMap(({ copies }) => copies);
    for (const { pack } of [location, ...indexPages]) this.#metadataPacks.add(pack);
    for (const { pack, offset, length } of record.segments.flatMap((one) => [one, metadataPieceOf(one) ?? one]))
      this.#segmentLengths.getOrInsertComputed(pack, () => new Map()).set(offset, length);
  }

  /** Returns the totals, and the number of deleted messages of each stream. */
  async finish({ needed, spare }: SplitPacks): Promise<readonly [DeletedStats, ReadonlyMap<string, number>]> {
    const counts = [...this.#streams].map(([stream, messages]) => ({ stream, ...messages.count() }));
    const unlistedBytes = await this.#measureUnlistedBytes([...needed, ...spare]);
    const writeTimes = [...unlistedBytes.keys()].map(({ modified }) => modified.toISOString());
    // A pack that is needed although no record references it belongs to an unfinished run.
    const unfinishedPacks = needed.filter(({ id }) => !this.#segmentLengths.has(id));
    const stats = {
      restorable: sum(counts.map(({ restorable }) => restorable)),
      leftOver: sum(counts.map(({ leftOver }) => leftOver)),
      unlistedBytes: sum([...unlistedBytes.values()]),
      unlistedSince: writeTimes.sort()[0],
      unfinishedBytes: sum(unfinishedPacks.map((pack) => unlistedBytes.get(pack) ?? 0)),
      keptStreams: this.#keptStreams.toSorted(),
      heldSnapshots: [...(await heldSnapshots(this.#repository))],
    };
    const deletedByStream = new Map(counts.map(({ stream, restorable, leftOver }) => [stream, restorable + leftOver]));
    return [stats, deletedByStream];
  }

  /** Returns only the packs that have unlisted bytes. */
  async #measureUnlistedBytes(packs: readonly PackObject[]): Promise<ReadonlyMap<PackObject, number>> {
    const headerBytes = await this.#repository.packHeadBytes();
    const unlistedBytes = new Map<PackObject, number>();
    await inParallel(packs, smallRequestConcurrency, async (pack) => {
      const storedBytes = await this.#readStoredBytes(pack);
      const listedBytes = sum([...(this.#segmentLengths.get(pack.id)?.values() ?? [])]);
      const bytes = storedBytes - headerBytes - listedBytes;
      if (bytes > 0 && !this.#metadataPacks.has(pack.id)) unlistedBytes.set(pack, bytes);
    });
    return unlistedBytes;
  }

  /** How much of the original pack is still stored. Of a trimmed pack's generations, the oldest has the most. */
  async #readStoredBytes(pack: PackObject): Promise<number> {
    const oldest = pack.objects?.[0] ?? pack;
    if (!isTrimmed(oldest)) return oldest.bytes;
    const keptRanges = await readTable(this.#repository.store, oldest).catch(unlessUnreadable);
    return keptRanges?.count ?? oldest.bytes;
  }

  /** A stream without a latest state no longer exists, so all of its messages count as deleted. */
  #messagesOf(stream: string): DeletedMessages {
    const messages = this.#streams.get(stream) ?? new DeletedMessages(undefined);
    this.#streams.set(stream, messages);
    return messages;
  }
}
