// Compiling the program takes as long as a small command's work. So the code that V8 has compiled during a run is kept
// for the next one. Nothing here may fail a command: without its cache, a command only starts slower.
import { join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { cacheDirectory } from "./cache-directory.ts";
import { readCacheFile, writeCacheFile } from "./cache-file.ts";
import { resetV8Flags } from "./v8-flags.ts";

export interface CachedScript {
  readonly script: Script;
  /** Whether the compiled code came from the cache. */
  readonly isCached: boolean;
  /**
   * Stores all code that is compiled by now, for the end of a process. That delays a small command, so it is
   * done only for the first runs of each `kind`.
   */
  save(kind: string): void;
}

interface SavedCode {
  readonly code: Buffer;
  /** A hash of the kind of each run that has added to the code. */
  readonly runs: readonly number[];
}

/** A first run often takes other paths than later ones, as a first backup does. */
const runsOfKind = 2;
const maxRuns = 64;
/** The file has a checksum, the number of runs, their hashes, and then the code. */
const headBytes = 8 + 4 * maxRuns;

/** Compiles `source`, which is ASCII, with the cache file `name`. `filename` is for stack traces. */
export function compileCached(source: Buffer, filename: string, name: string): CachedScript {
  const caches = process.env.NODE_DISABLE_COMPILE_CACHE ? undefined : cacheDirectory(process.env);
  const path = caches && join(caches, "code", name);
  // V8 would run damaged code, and that of any source with the same length.
  const seed = crc32(`${process.version} ${process.platform} ${process.arch}`, crc32(source));
  const saved = path ? decodeCode(readCacheFile(path), seed) : undefined;
  const script = new Script(source.toString("latin1"), { filename, ...(saved && { cachedData: saved.code }) });
  const isCached = script.cachedDataRejected === false;
  const runs = (isCached && saved?.runs) || [];
  const save = (run: number): void => {
    const isKnown = runs.length >= maxRuns || runs.filter((one) => one === run).length >= runsOfKind;
    if (!isKnown && path) writeCacheFile(path, () => encodeCode(seed, script, [...runs, run]));
  };
  return { script, isCached, save: (kind) => save(crc32(kind)) };
}

/** A truncated file fails its checksum, and the next run replaces it. */
function decodeCode(file: Buffer | undefined, seed: number): SavedCode | undefined {
  if (!file || file.length < headBytes || file.readUInt32LE(0) !== crc32(file.subarray(4), seed)) return undefined;
  const runs = Array.from({ length: file.readUInt32LE(4) }, (_, index) => file.readUInt32LE(8 + 4 * index));
  return { code: file.subarray(headBytes), runs };
}

function encodeCode(seed: number, script: Script, runs: readonly number[]): Buffer {
  resetV8Flags();
  const file = Buffer.concat([Buffer.alloc(headBytes), script.createCachedData()]);
  for (const [index, number] of [runs.length, ...runs].entries()) file.writeUInt32LE(number, 4 + 4 * index);
  file.writeUInt32LE(crc32(file.subarray(4), seed));
  return file;
}
