// Remembers unwrapped data keys, in memory and between commands. Unwrapping is most of the cost of reading a snapshot.
//
// The cache holds no object content, so every command still reads and authenticates what the store has now. Damage
// cannot hide behind it. Its file has no names, and is encrypted for the secret keys that could unwrap the data keys.
import { hkdfSync, randomBytes } from "node:crypto";
import { join } from "node:path";
import { readCacheFile, writeCacheFile } from "../../system/cache-file.ts";
import { ageOpen, ageSeal } from "./age-cipher.ts";
import { cached } from "./cached.ts";

/** Several times the snapshots that the default retention keeps. The file is then 5 MB. */
const maxKeys = 20_000;
/** A command that unwraps fewer keys neither reads nor writes the file. */
const minUnwrapped = 64;
const maxCaches = 8;
const nonceBytes = 12;
const wrappedBytes = 232;
const entryBytes = wrappedBytes + 32;

/** By their secret keys, so that nobody gets a data key that they could not unwrap. */
const caches = new Map<string, DataKeyCache>();
let directory: string | undefined;

/** Keeps data keys below a cache directory, from one command to the next. Disposing it writes the files. */
export function persistDataKeys(cacheDirectory: string | undefined): Disposable {
  directory = cacheDirectory && join(cacheDirectory, "data-keys");
  return {
    [Symbol.dispose]: () => {
      for (const cache of caches.values()) cache.save();
      directory = undefined;
    },
  };
}

export class DataKeyCache {
  readonly #secretKeys: string;
  /** By their wrapped form, as Latin-1. */
  readonly #keys = new Map<string, Uint8Array>();
  /** How many keys were not in the cache. */
  #unwrapped = 0;

  private constructor(secretKeys: string) {
    this.#secretKeys = secretKeys;
  }

  static of(secretKeys: readonly string[]): DataKeyCache {
    const joined = secretKeys.join();
    return cached(caches, joined, maxCaches, () => new DataKeyCache(joined));
  }

  /** Throws what `unwrap` throws. */
  get(wrapped: string, unwrap: () => Uint8Array): Uint8Array {
    return cached(this.#keys, wrapped, maxKeys, () => {
      const key = unwrap();
      if (++this.#unwrapped === minUnwrapped) this.#load();
      return key;
    });
  }

  save(): void {
    const file = this.#file();
    // The first ones were unwrapped before the file was read, so it may have them.
    if (!file || this.#unwrapped < 2 * minUnwrapped) return;
    writeCacheFile(file.path, () => {
      const entries = [...this.#keys].filter(([wrapped]) => wrapped.length === wrappedBytes);
      const plain = Buffer.concat(entries.flatMap(([wrapped, key]) => [Buffer.from(wrapped, "latin1"), key]));
      const nonce = randomBytes(nonceBytes);
      return Buffer.concat([nonce, ageSeal(file.key, plain, nonce)]);
    });
  }

  #load(): void {
    const file = this.#file();
    const sealed = file && readCacheFile(file.path);
    const plain = sealed && ageOpen(file.key, sealed.subarray(nonceBytes), sealed.subarray(0, nonceBytes));
    for (let at = 0; plain && at < plain.length; at += entryBytes) {
      const key = plain.subarray(at + wrappedBytes, at + entryBytes);
      cached(this.#keys, plain.toString("latin1", at, at + wrappedBytes), maxKeys, () => key);
    }
  }

  #file(): { readonly path: string; readonly key: Uint8Array } | undefined {
    if (directory === undefined) return undefined;
    const derived = Buffer.from(hkdfSync("sha256", this.#secretKeys, "", "relight data key cache v1", 48));
    return { path: join(directory, derived.toString("hex", 32)), key: derived.subarray(0, 32) };
  }
}
