import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { packsOf, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";

/** A segment or a pack is sparse if less than this share of it is needed. */
export const sparseShare = 0.25;
/** Freeing a smaller pack is not worth a request to the server. */
const minPackBytes = 128 * 1024;

/**
 * Finds packs that the latest backups barely use. Streams share packs, so a few long-lived messages could keep many
 * expired ones from being freed.
 */
export class PackUsage {
  readonly #repository: Repository;
  readonly #run: Run;
  #usedBytesByPack: Promise<ReadonlyMap<string, number>> | undefined;
  #otherShardPacks: Promise<ReadonlySet<string>> | undefined;

  constructor(repository: Repository, run: Run) {
    this.#repository = repository;
    this.#run = run;
  }

  /** The sparse ones among the packs of these segments. */
  async sparsePacks(segments: readonly Segment[]): Promise<ReadonlySet<string>> {
    // With retention per stream, a prune cuts the unused parts out of packs, so nothing has to be rewritten.
    if (this.#run.hasPerStreamRetention) return new Set();
    // First by this stream alone, because the usage of all streams costs one read per record.
    const candidates = [...addBytes(new Map(), segments)].filter(([pack, bytes]) => this.#isSparse(pack, bytes));
    if (candidates.length === 0) return new Set();
    this.#usedBytesByPack ??= this.#readUsed();
    const used = await this.#usedBytesByPack;
    const sparse = new Set(candidates.map(([pack]) => pack).filter((pack) => this.#isSparse(pack, used.get(pack))));
    if (sparse.size === 0 || this.#run.shard === undefined) return sparse;
    this.#otherShardPacks ??= this.#readOtherShardPacks();
    const otherShardPacks = await this.#otherShardPacks;
    return new Set([...sparse].filter((pack) => !otherShardPacks.has(pack)));
  }

  /** Packs from before the number of shards was changed have streams of other shards, too. */
  async #readOtherShardPacks(): Promise<ReadonlySet<string>> {
    const all = [...(await latestEntries(this.#repository)).values()];
    return packsOf({ streams: all.filter((entry) => !isInShard(entry, this.#run.shard)) });
  }

  #isSparse(pack: string, used = Number.POSITIVE_INFINITY): boolean {
    const bytes = this.#run.packs.get(pack)?.bytes ?? 0;
    return bytes >= minPackBytes && used < sparseShare * bytes;
  }

  async #readUsed(): Promise<ReadonlyMap<string, number>> {
    const used = new Map<string, number>();
    for (const entry of this.#run.known.values()) {
      // The backup of that stream deals with a record that cannot be read.
      const record = await this.#repository.readRecord(entry.record).catch(() => undefined);
      addBytes(used, record?.segments ?? []);
      // Packs of pinned backups and vanished streams cannot be freed, so they count as fully used.
      const held = record && wasPresent(entry) ? record.before.flatMap(({ packs }) => packs) : entry.packs;
      for (const pack of held) used.set(pack, Number.POSITIVE_INFINITY);
    }
    return used;
  }
}

function addBytes(byPack: Map<string, number>, segments: readonly Segment[]): ReadonlyMap<string, number> {
  for (const { pack, length } of segments) byPack.set(pack, (byPack.get(pack) ?? 0) + length);
  return byPack;
}
