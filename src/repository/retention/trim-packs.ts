import { type PackObject, PackObjects, readAvailableBytes, readTable } from "../packs/pack-objects.ts";
import { packPrefix } from "../packs/pack-writer.ts";
import {
  encodeTrimmedPack,
  hasValidChecksum,
  isTrimmed,
  nextGenerationName,
  type PackBytes,
  packIdOf,
  trimmedSize,
} from "../packs/trimmed-pack.ts";
import type { Repository } from "../repository.ts";
import { unlessOutOfReach } from "../snapshots/latest-entries.ts";
import { tryDelete } from "../store/deletions.ts";
import type { RefusedWrites } from "../store/refused-writes.ts";
import type { StoredObject } from "../store/store.ts";
import { listVersionedNames } from "../store/versions.ts";
import { type PackNeed, readPackNeeds } from "./pack-needs.ts";
import type { TrimResult } from "./trim-result.ts";

export interface TrimOptions {
  /** By the store's clock. */
  readonly now: Date;
  readonly graceMs: number;
  readonly maxRewriteBytes: number;
  readonly dryRun: boolean;
  readonly writes: RefusedWrites;
}

export interface StartedTrim {
  /** The names of the objects that a generation replaces. */
  readonly superseded: readonly string[];
  /** Writes new generations until the store refuses one. */
  repack(): Promise<TrimResult>;
}

/** Locks end by age, so after this many refusals in a row the younger objects are locked too. */
const maxRefusals = 8;

/**
 * Frees the pieces that no backup needs in packs that are still needed. It only deletes, and leaves the writes to
 * `repack`. See "Trimmed packs" in docs/design/retention.md. Throws the store's errors.
 */
export async function startTrim(repository: Repository, options: TrimOptions): Promise<StartedTrim> {
  const trimmer = new Trimmer(repository, options);
  const needs = await readPackNeeds(repository, options.now);
  const oldestFirst = needs.toSorted((a, b) => +newestOf(a.pack).modified - +newestOf(b.pack).modified);
  const candidates = (await Array.fromAsync(oldestFirst, (need) => trimmer.dropOldObjects(need))).flat();
  return { superseded: trimmer.superseded, repack: () => trimmer.repack(candidates) };
}

const newestOf = (pack: PackObject): StoredObject => pack.objects?.at(-1) ?? pack;

/** A generation's own table counts as used. */
function unusedBytes({ pack, needed }: PackNeed): number {
  const [oldest = pack] = pack.objects ?? [];
  return oldest.bytes - (isTrimmed(oldest) ? trimmedSize(needed) : needed.count);
}

const unusedShare = (need: PackNeed): number => unusedBytes(need) / need.pack.bytes;

const covers = (kept: PackBytes | undefined, needed: PackBytes): boolean =>
  kept !== undefined && needed.difference(kept).count === 0;

class Trimmer {
  readonly #repository: Repository;
  readonly #options: TrimOptions;
  readonly #objects: PackObjects;
  #refusals = 0;
  #isFull = false;
  readonly superseded: string[] = [];
  readonly #result = {
    freed: { packs: 0, bytes: 0 },
    pending: { packs: 0, bytes: 0 },
    locked: { packs: 0, bytes: 0 },
    deferred: { packs: 0, bytes: 0 },
    writtenBytes: 0,
  };

  constructor(repository: Repository, options: TrimOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#objects = new PackObjects(repository.store);
  }

  /** The second step. Returns the pack if it needs a new generation. */
  async dropOldObjects(need: PackNeed): Promise<readonly PackNeed[]> {
    const { pack, needed } = need;
    const newest = newestOf(pack);
    const older = pack.objects?.slice(0, -1) ?? [];
    if (older.length === 0) return unusedBytes(need) > 0 ? [need] : [];
    const { now, graceMs, dryRun } = this.#options;
    const { store } = this.#repository;
    if (!covers(await readTable(store, newest).catch(unlessOutOfReach), needed)) return [need];
    const freedBytes = Math.max(0, (older[0] as StoredObject).bytes - newest.bytes);
    const isDue = +newest.modified + graceMs <= +now;
    const willDelete = isDue && !dryRun && this.#refusals < maxRefusals;
    if (willDelete && !(await this.#isIntact(newest))) return [need];
    this.superseded.push(...older.map(({ name }) => name));
    if (!isDue) return this.#count("pending", freedBytes);
    if (!dryRun && !(await this.#deleteAll(older))) return this.#count("locked", freedBytes);
    this.#count("freed", freedBytes);
    const left = { pack: { ...newest, id: pack.id, objects: [newest] }, needed };
    return unusedBytes(left) > 0 ? [left] : [];
  }

  async #isIntact({ name }: StoredObject): Promise<boolean> {
    const content = await this.#repository.store.get(name).catch(unlessOutOfReach);
    return content !== undefined && hasValidChecksum(content);
  }

  /** Newest first, so that the oldest object that exists always has every needed piece. */
  async #deleteAll(objects: readonly StoredObject[]): Promise<boolean> {
    for (const { name } of objects.toReversed()) {
      const isDeleted = this.#refusals < maxRefusals && (await tryDelete(this.#repository.deleting, name));
      this.#refusals = isDeleted ? 0 : this.#refusals + 1;
      if (!isDeleted) return false;
    }
    return true;
  }

  /** The first step. */
  async repack(candidates: readonly PackNeed[]): Promise<TrimResult> {
    const waiting = await this.#findWithOldVersions(candidates);
    for (const need of candidates.toSorted((a, b) => unusedShare(b) - unusedShare(a))) {
      if (waiting.has(need.pack.id)) this.#count("locked", unusedBytes(need));
      else await this.#rewrite(need);
    }
    return this.#result;
  }

  /**
   * The ids of the packs whose deleted objects the bucket still keeps as versions. Each further generation would add a
   * copy, and free nothing. A pack whose newest generation is unusable still has older objects, and does not wait.
   */
  async #findWithOldVersions(candidates: readonly PackNeed[]): Promise<ReadonlySet<string>> {
    const trimmed = candidates.map(({ pack }) => pack).filter(({ objects }) => objects?.length === 1);
    if (trimmed.length === 0) return new Set();
    const currentNames = new Map(trimmed.map(({ id, name }) => [id, name]));
    const isReplaced = (name: string): boolean => (currentNames.get(packIdOf(name)) ?? name) !== name;
    return new Set((await listVersionedNames(this.#repository.store, packPrefix, isReplaced)).map(packIdOf));
  }

  async #rewrite(need: PackNeed): Promise<void> {
    const { maxRewriteBytes, dryRun } = this.#options;
    const hasBudget = this.#result.writtenBytes < maxRewriteBytes && !this.#isFull;
    const isWritten = hasBudget && (dryRun || (await this.#writeGeneration(need)));
    if (isWritten) this.#result.writtenBytes += trimmedSize(need.needed);
    this.#count(isWritten ? "pending" : "deferred", Math.max(0, unusedBytes(need)));
  }

  async #writeGeneration({ pack, needed }: PackNeed): Promise<boolean> {
    const { store } = this.#repository;
    // A pack that lacks a needed piece is damaged, and stays as it is for `verify` to report.
    if (!covers(await readAvailableBytes(store, pack).catch(unlessOutOfReach), needed)) return false;
    const content = await this.#objects.get(pack.id).catch(unlessOutOfReach);
    if (content === undefined || content.length <= needed.last) return false;
    const name = nextGenerationName(newestOf(pack).name, this.#repository.hash);
    const isWritten = await this.#options.writes.attempt(() => store.put(name, encodeTrimmedPack(content, needed)));
    this.#isFull = !isWritten;
    return isWritten;
  }

  #count(kind: Exclude<keyof TrimResult, "writtenBytes">, bytes: number): readonly [] {
    this.#result[kind] = { packs: this.#result[kind].packs + 1, bytes: this.#result[kind].bytes + bytes };
    return [];
  }
}
