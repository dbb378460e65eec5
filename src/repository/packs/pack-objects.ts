import { isRelightError, RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { listOwn } from "../store/object-names.ts";
import type { ByteRange, Store, StoredObject } from "../store/store.ts";
import { objectOf, packPrefix } from "./pack-writer.ts";
import {
  decodeTable,
  offsetInGeneration,
  type PackBytes,
  packBytesOf,
  packIdOf,
  tableSize,
  trimmedPrefix,
} from "./trimmed-pack.ts";

/** A pack, under the name of its oldest object. `bytes` is the size of all its objects. */
export interface PackObject extends StoredObject {
  /** Its original name without "packs/". */
  readonly id: string;
  /** The original if it still exists, and then the trimmed generations. Undefined: the pack was never trimmed. */
  readonly objects?: readonly StoredObject[] | undefined;
}

/** `objects`: from a listing of `packs/`, in its order. Pure. */
export function groupPacks(objects: readonly StoredObject[]): readonly PackObject[] {
  return [...Map.groupBy(objects, ({ name }) => packIdOf(name))].map(([id, own]) => {
    const oldest = own[0] as StoredObject;
    if (own.length === 1 && oldest.name === packPrefix + id) return { ...oldest, id };
    return { ...oldest, id, bytes: own.reduce((sum, { bytes }) => sum + bytes, 0), objects: own };
  });
}

/** The packs that have a generation, without their originals. Throws the store's errors. */
export async function listTrimmedPacks(store: Pick<Store, "list">): Promise<ReadonlyMap<string, PackObject>> {
  return new Map(groupPacks(await listOwn(store, trimmedPrefix)).map((pack) => [pack.id, pack]));
}

/** `Store.lookUp` for packs by their ids. It also finds those that only a generation is left of. */
export async function lookUpPacks(
  store: Pick<Store, "list" | "lookUp">,
  ids: readonly string[],
): Promise<ReadonlyMap<string, StoredObject | undefined>> {
  const originals = [...((await store.lookUp?.(ids.map(objectOf))) ?? [])];
  const trimmed = originals.some(([, object]) => !object) ? await listTrimmedPacks(store) : undefined;
  return new Map(originals.map(([name, object]) => [packIdOf(name), object ?? trimmed?.get(packIdOf(name))]));
}

/** One request of this size gets the table of most generations. */
const usualTableBytes = 4096;

/** The bytes of its pack that a generation has. Throws OBJECT_MISSING, REPOSITORY_DAMAGED and the store's errors. */
export async function readTable(store: Pick<Store, "get">, { name, bytes: size }: StoredObject): Promise<PackBytes> {
  let start = await store.get(name, { offset: 0, length: usualTableBytes });
  const length = Math.min(size, tableSize(start));
  if (length > start.length) start = await store.get(name, { offset: 0, length });
  return decodeTable({ name, size }, start);
}

/** An attempt fails only if a prune replaces the pack's generation while it runs. */
const maxAttempts = 3;

/** Reads packs by their original offsets, whether or not they were trimmed. */
export class PackObjects {
  readonly #store: Pick<Store, "get" | "list">;
  #trimmed: Promise<ReadonlyMap<string, PackObject>> | undefined;
  /** Packs whose original is gone, with the tables of their generations by name. */
  readonly #tables = new Map<string, Map<string, Promise<PackBytes>>>();

  constructor(store: Pick<Store, "get" | "list">) {
    this.#store = store;
  }

  /** Like `Store.get`. Bytes that were trimmed away are zeros, so their pieces fail to decrypt. */
  async get(pack: string, range?: ByteRange): Promise<Uint8Array> {
    const name = objectOf(pack);
    for (let attempt = 1; ; attempt++) {
      const listing = this.#trimmed;
      try {
        const tables = this.#tables.get(pack);
        return await (tables ? this.#fromGenerations(pack, tables, range) : this.#store.get(name, range));
      } catch (error) {
        const wasTrimmed = this.#tables.delete(pack);
        if (!isRelightError(error, "OBJECT_MISSING") || name === pack || attempt > maxAttempts) throw error;
        const isListed = !wasTrimmed && attempt === 1 && (await listing?.catch(() => undefined))?.has(pack);
        // Concurrent reads share a new listing.
        if (!isListed && this.#trimmed === listing) this.#trimmed = listTrimmedPacks(this.#store);
        if (!(await this.#trimmed)?.has(pack)) throw error;
        if (!this.#tables.has(pack)) this.#tables.set(pack, new Map());
      }
    }
  }

  async #fromGenerations(
    pack: string,
    tables: Map<string, Promise<PackBytes>>,
    range?: ByteRange,
  ): Promise<Uint8Array> {
    const listed = (await this.#trimmed)?.get(pack)?.objects;
    if (listed === undefined) throw new RelightError("OBJECT_MISSING", `${objectOf(pack)} is missing`);
    const generations = await intactGenerations(listed, (object) => {
      const table = tables.get(object.name) ?? readTable(this.#store, object);
      tables.set(object.name, table);
      return table;
    });
    const end = Math.max(...generations.map(({ kept }) => kept.last + 1));
    const offset = range?.offset ?? 0;
    const length = Math.max(0, Math.min(end - offset, range?.length ?? end));
    const content = Buffer.alloc(length);
    let unread = packBytesOf({ offset, length });
    for (const { name, kept } of generations) {
      const wanted = kept.intersection(unread);
      if (wanted.count === 0) continue;
      const first = offsetInGeneration(kept, wanted.first);
      const stored = await this.#store.get(name, {
        offset: first,
        length: offsetInGeneration(kept, wanted.last) - first + 1,
      });
      for (const [from, to] of wanted) {
        const start = offsetInGeneration(kept, from) - first;
        content.set(stored.subarray(start, start + to - from + 1), from - offset);
      }
      unread = unread.difference(wanted);
    }
    return content;
  }
}

/** The bytes that can be read of a pack. Throws what {@link readTable} throws. */
export async function readAvailableBytes(store: Pick<Store, "get">, pack: PackObject): Promise<PackBytes> {
  const [oldest = pack, ...newer] = pack.objects ?? [];
  if (oldest.name === packPrefix + pack.id) return packBytesOf({ offset: 0, length: oldest.bytes });
  const generations = await intactGenerations([oldest, ...newer], (object) => readTable(store, object));
  return generations.reduce((all, { kept }) => all.union(kept), new SequenceRanges());
}

/** A generation that a crash has truncated must not hide the one before it. Throws if none is intact. */
async function intactGenerations(
  objects: readonly StoredObject[],
  tableOf: (object: StoredObject) => Promise<PackBytes>,
): Promise<readonly { readonly name: string; readonly kept: PackBytes }[]> {
  const generations: { readonly name: string; readonly kept: PackBytes }[] = [];
  for (const object of objects) {
    try {
      generations.push({ name: object.name, kept: await tableOf(object) });
    } catch (error) {
      const isLastChance = generations.length === 0 && object === objects.at(-1);
      if (isLastChance || !isRelightError(error, "REPOSITORY_DAMAGED")) throw error;
    }
  }
  return generations;
}
