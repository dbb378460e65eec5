import { randomBytes } from "node:crypto";
import { freeMemory } from "../../system/free-memory.ts";
import type { Store } from "../store/store.ts";
import { compress } from "./compress.ts";
import { compressNow } from "./compress-now.ts";
import type { KeyPair } from "./keys.ts";
import { ObjectWriter } from "./sealed-object.ts";

/** The location of a piece. */
export interface PiecePlace {
  /** The name of its pack, without "packs/". For a piece of the log, the whole name of its object. */
  readonly pack: string;
  readonly offset: number;
  readonly length: number;
  /** Set if a state of the log is meant, which continues the record at this place: see `followedEntry`. */
  readonly followed?: FollowedPlace;
}

interface FollowedPlace {
  readonly chain: string;
  readonly number: number;
  /** The times of the backup and of the state; RFC 3339. */
  readonly since: string;
  readonly at: string;
  readonly scope?: FollowedScope;
}

/** A follower had a chain for every stream in its only account, or in each of its several accounts. */
export type FollowedScope = "account" | "accounts";

/** Identifies a piece. */
export const pieceLocationKey = ({ pack, offset }: PiecePlace): string => `${pack} ${offset}`;

/** Sorts pieces into the order that a store reads fastest. */
export function byPlace(a: PiecePlace, b: PiecePlace): number {
  if (a.pack === b.pack) return a.offset - b.offset;
  return a.pack < b.pack ? -1 : 1;
}

export const packPrefix = "packs/";
/** The name of the object that holds a piece. */
export const objectOf = (pack: string): string => (pack.includes("/") ? pack : packPrefix + pack);
/** A pack is written when it reaches this size. */
const packBytes = 16 * 1024 * 1024;
/** How many packs may be uploaded in parallel. */
const concurrency = 2;

/** Collects pieces in packs and writes those, so that many small streams do not become many objects. */
export class PackWriter {
  readonly #store: Store;
  readonly #key: () => Promise<KeyPair>;
  #open: Promise<ObjectWriter> | undefined;
  readonly #underWay = new Set<Promise<void>>();
  /** The total size of all packs, including unfinished ones. */
  storedBytes = 0;
  /** It then starts no thread and holds one pack at a time. That takes far less memory, and longer. */
  isLean = false;

  /** `key` is asked for each pack, because the keys may be rotated meanwhile. */
  constructor(store: Store, key: () => Promise<KeyPair>) {
    this.#store = store;
    this.#key = key;
  }

  /** Returns the piece's location. The piece is durable only after `finish`. Waits if the store falls behind. */
  async add(content: Uint8Array): Promise<PiecePlace> {
    const { isLean } = this;
    const compressed = isLean ? compressNow(content) : await compress(content);
    while (this.#underWay.size >= (isLean ? 1 : concurrency)) await Promise.race(this.#underWay);
    for (;;) {
      this.#open ??= this.#key().then((key) => ObjectWriter.begin(packPrefix + randomBytes(16).toString("hex"), key));
      const open = this.#open;
      const pack = await open;
      // A concurrent call may have filled the pack.
      if (this.#open !== open) continue;
      const place = pack.add(compressed);
      if (isLean) freeMemory(compressed);
      if (pack.bytes >= packBytes) this.#close(pack);
      return { pack: pack.name.slice(packPrefix.length), ...place };
    }
  }

  /** Resolves when everything that was added is durable. */
  async finish(): Promise<void> {
    const open = this.#open;
    const pack = await open;
    // A concurrent call may have closed the pack.
    if (pack && this.#open === open) this.#close(pack);
    await Promise.all(this.#underWay);
  }

  #close(pack: ObjectWriter): void {
    this.#open = undefined;
    this.storedBytes += pack.bytes;
    const put = this.#store.put(pack.name, pack.finish());
    this.#underWay.add(put);
    // A failed write throws in the next call that waits, and again in `finish`.
    put.then(
      () => this.#underWay.delete(put),
      () => {},
    );
  }
}
