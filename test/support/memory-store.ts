import {
  type ByteRange,
  objectExists,
  objectMissing,
  type Store,
  type StoredObject,
} from "../../src/repository/store/store.ts";

interface Stored {
  readonly bytes: Uint8Array;
  readonly modified: Date;
}

/** A store in memory. It can begin with the objects of another one, so that many tests start from the same state. */
export class MemoryStore implements Store {
  readonly address = "memory";
  readonly #objects: Map<string, Stored>;

  constructor(from?: MemoryStore) {
    this.#objects = new Map(from ? from.#objects : []);
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const found = [...this.#objects].filter(([name]) => name.startsWith(prefix)).sort(([a], [b]) => (a < b ? -1 : 1));
    return found.map(([name, { bytes, modified }]) => ({ name, bytes: bytes.length, modified }));
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array> {
    const stored = this.#objects.get(name);
    if (stored === undefined) throw objectMissing(this, name);
    return range ? stored.bytes.subarray(range.offset, range.offset + range.length) : stored.bytes;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    if (this.#objects.has(name)) throw objectExists(this, name);
    this.#objects.set(name, { bytes: Buffer.from(bytes), modified: new Date() });
  }

  async delete(name: string): Promise<void> {
    this.#objects.delete(name);
  }

  async now(): Promise<Date> {
    return new Date();
  }
}

/** A store without conditional writes. */
export class OverwritingStore extends MemoryStore {
  override async put(name: string, bytes: Uint8Array): Promise<void> {
    // Both take effect at once, so nobody sees the name missing.
    await Promise.all([this.delete(name), super.put(name, bytes)]);
  }
}
