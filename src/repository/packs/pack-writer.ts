// A "piece" is a segment of messages, a stream record or an index page. A "pack" is one stored object with many pieces.
// Each piece is compressed and encrypted separately, so that a range request can read it.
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
  /** Set for a state from the continuous backup log, which is the record here plus later changes. See `followedEntry`. */
  readonly followed?: FollowedPlace;
}

/** Identifies a change in the log. A chain is an unbroken series of numbered changes to one stream. */
interface FollowedPlace {
  readonly chain: string;
  readonly number: number;
  /** The time of the base backup; RFC 3339. */
  readonly since: string;
  /** The time of the state; RFC 3339. */
  readonly at: string;
  readonly scope?: FollowedScope;
}

/** The continuous backup covered every stream of one account, or of several accounts. */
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
const targetPackBytes = 16 * 1024 * 1024;
/** How many packs may be uploaded in parallel. */
const concurrency = 2;

/** Collects pieces in packs and writes those, so that many small streams do not become many objects. */
export class PackWriter {
  readonly #store: Store;
  readonly #getKey: () => Promise<KeyPair>;
  #currentPack: Promise<ObjectWriter> | undefined;
  #currentPackBytes = 0;
  readonly #uploads = new Set<Promise<void>>();
  /** The memory of uploaded packs. Allocating it for each pack would cost a full garbage collection each time. */
  readonly #spareBlocks: Buffer[] = [];
  /** The total size of all packs, including unfinished ones. */
  storedBytes = 0;
  /** Low-memory mode, which is slower: compress on the main thread, and hold one pack at a time. */
  isLean = false;

  /** `getKey` is called for each pack, because the keys may be rotated meanwhile. */
  constructor(store: Store, getKey: () => Promise<KeyPair>) {
    this.#store = store;
    this.#getKey = getKey;
  }

  /**
   * Returns the piece's location. The piece is durable only after `finish`. Waits if the store falls behind.
   * `companion`: a small second piece that must be in the same pack.
   */
  async add(content: Uint8Array, companion?: Uint8Array): Promise<PiecePlace & { readonly companion?: PiecePlace }> {
    const { isLean } = this;
    const compressedCompanion = companion && compressNow(companion);
    const compressed = isLean ? compressNow(content) : await compress(content);
    // Backpressure: each upload holds a whole pack in memory.
    const maxUploads = isLean ? 1 : concurrency;
    while (this.#uploads.size >= maxUploads) await Promise.race(this.#uploads);
    for (;;) {
      this.#currentPack ??= this.#getKey().then((key) =>
        ObjectWriter.begin(packPrefix + randomBytes(16).toString("hex"), key, this.#spareBlocks),
      );
      const opening = this.#currentPack;
      const pack = await opening;
      // Race: another call may have closed the pack during the await. Retry with the next one.
      if (this.#currentPack !== opening) continue;
      const id = pack.name.slice(packPrefix.length);
      const place = { pack: id, ...pack.add(compressed) };
      const companionRange = compressedCompanion && pack.add(compressedCompanion);
      this.storedBytes += pack.bytes - this.#currentPackBytes;
      this.#currentPackBytes = pack.bytes;
      if (isLean) freeMemory(compressed);
      if (pack.bytes >= targetPackBytes) this.#startUpload(pack);
      return companionRange ? { ...place, companion: { pack: id, ...companionRange } } : place;
    }
  }

  /** Resolves when everything that was added is durable. */
  async finish(): Promise<void> {
    const opening = this.#currentPack;
    const pack = await opening;
    // A concurrent call may have closed the pack.
    if (pack && this.#currentPack === opening) this.#startUpload(pack);
    await Promise.all(this.#uploads);
    this.#spareBlocks.length = 0;
  }

  #startUpload(pack: ObjectWriter): void {
    this.#currentPack = undefined;
    this.#currentPackBytes = 0;
    const upload = this.#store.put(pack.name, pack.finish());
    this.#uploads.add(upload);
    // A failed upload stays in the set, so that it rejects the next call that waits, and every `finish`.
    upload.then(
      () => {
        this.#uploads.delete(upload);
        pack.recycle();
      },
      () => {},
    );
  }
}
