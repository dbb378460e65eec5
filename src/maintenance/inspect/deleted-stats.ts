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
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { inParallel, readAhead } from "../../system/in-parallel.ts";
import { type DeletedCount, DeletedMessages } from "./deleted-messages.ts";

/** What is deleted on the server, as far as the last backups and the log know, and still stored. */
export interface DeletedStats extends DeletedCount {
  /** The size of what no snapshot lists in packs. Nothing says which messages those are, so some may be deleted ones. */
  readonly unlistedBytes: number;
  /** When the oldest of those packs was written; RFC 3339. */
  readonly unlistedSince: string | undefined;
  /** The part of that which no prune deletes yet, because a running or killed run may need it. */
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

const concurrency = 8;

/** Collects {@link DeletedStats} from all records of a repository. Methods throw what reading the catalogue throws. */
export class DeletedCounter {
  readonly #repository: Repository;
  readonly #streams = new Map<string, DeletedMessages>();
  readonly #kept: string[] = [];
  /** The lengths of the listed segments in each pack, by their offsets. */
  readonly #listed = new Map<string, Map<number, number>>();
  /** Packs with records and index pages. */
  readonly #ofCatalogue = new Set<string>();

  private constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Reads the last state of each stream, and the log. `latest`: the last backups. */
  static async begin(
    repository: Repository,
    latest: ReadonlyMap<string, StreamEntry>,
    { signal, onChange }: { readonly signal: AbortSignal | undefined; readonly onChange: (change: Change) => void },
  ): Promise<DeletedCounter> {
    const counter = new DeletedCounter(repository);
    const followed = await withFollowed(repository, latest);
    await inParallel([...latest], concurrency, async ([stream, { record, vanishedAt }]) => {
      signal?.throwIfAborted();
      if (vanishedAt !== null) return void counter.#kept.push(stream);
      const state = await repository.readRecord(followed.get(stream)?.record ?? record).catch(unlessUnreadable);
      const last = state ?? (await repository.readRecord(record));
      counter.#streams.set(stream, new DeletedMessages(last));
      if (last.before.length > 0) counter.#kept.push(stream);
    });
    const read = (object: LogName) => readLog(repository, object).catch(unlessUnreadable);
    for await (const changes of readAhead((await listLog(repository.store)).objects, concurrency, read)) {
      signal?.throwIfAborted();
      for (const change of changes ?? []) {
        counter.#of(keyOf(change)).addChange(change);
        onChange(change);
      }
    }
    return counter;
  }

  add(place: PiecePlace, record: StreamRecord): void {
    this.#of(keyOf(record)).addRecord(record);
    for (const { pack } of [place, ...(record.pages ?? []).flatMap(({ copies }) => copies)])
      this.#ofCatalogue.add(pack);
    for (const { pack, offset, length } of record.segments)
      this.#listed.set(pack, (this.#listed.get(pack) ?? new Map()).set(offset, length));
  }

  /** Returns the figures of the repository, and the number of deleted messages of each stream. */
  async finish({ needed, spare }: SplitPacks): Promise<readonly [DeletedStats, ReadonlyMap<string, number>]> {
    const counts = [...this.#streams].map(([stream, messages]) => ({ stream, ...messages.count() }));
    const headBytes = await this.#repository.packHeadBytes();
    const trimmedSizes = await this.#readTrimmedSizes([...needed, ...spare]);
    const unlistedIn = (packs: readonly PackObject[]): readonly PackObject[] =>
      packs
        .map((pack) => ({
          ...pack,
          bytes:
            (trimmedSizes.get(pack.id) ?? pack.bytes) -
            headBytes -
            sum([...(this.#listed.get(pack.id)?.values() ?? [])]),
        }))
        .filter(({ id, bytes }) => bytes > 0 && !this.#ofCatalogue.has(id));
    const unlisted = unlistedIn([...needed, ...spare]);
    const unfinished = unlistedIn(needed.filter(({ id }) => !this.#listed.has(id)));
    const stats = {
      restorable: sum(counts.map(({ restorable }) => restorable)),
      leftOver: sum(counts.map(({ leftOver }) => leftOver)),
      unlistedBytes: sum(unlisted.map(({ bytes }) => bytes)),
      unlistedSince: unlisted.map(({ modified }) => modified.toISOString()).sort()[0],
      unfinishedBytes: sum(unfinished.map(({ bytes }) => bytes)),
      keptStreams: this.#kept.toSorted(),
      heldSnapshots: [...(await heldSnapshots(this.#repository))],
    };
    return [stats, new Map(counts.map(({ stream, restorable, leftOver }) => [stream, restorable + leftOver]))];
  }

  /** How much of each trimmed pack is still stored, by its id. Its oldest object has the most. */
  async #readTrimmedSizes(packs: readonly PackObject[]): Promise<ReadonlyMap<string, number>> {
    const sizes = new Map<string, number>();
    await inParallel(packs, concurrency, async ({ id, objects }) => {
      const oldest = objects?.[0];
      if (!oldest) return;
      const table = isTrimmed(oldest)
        ? await readTable(this.#repository.store, oldest).catch(unlessUnreadable)
        : undefined;
      sizes.set(id, table?.count ?? oldest.bytes);
    });
    return sizes;
  }

  #of(stream: string): DeletedMessages {
    const messages = this.#streams.get(stream) ?? new DeletedMessages(undefined);
    this.#streams.set(stream, messages);
    return messages;
  }
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
