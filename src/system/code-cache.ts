// Compiling the program takes as long as a small command's work. So the code that V8 has compiled during a run is kept
// for the next one. Nothing here may fail a command: without its cache, a command only starts slower.
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { cacheDirectory } from "./cache-directory.ts";
import { resetV8Flags } from "./v8-flags.ts";

export interface CachedScript {
  readonly script: Script;
  /** Whether the compiled code came from the cache. */
  readonly isCached: boolean;
  /**
   * Stores all code that is compiled by now, for the end of a process. That takes a tenth of a small command, so it is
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
  const saved = path ? ignoringFailure(() => readCode(path, seed)) : undefined;
  const script = new Script(source.toString("latin1"), { filename, ...(saved && { cachedData: saved.code }) });
  const isCached = script.cachedDataRejected === false;
  const runs = (isCached && saved?.runs) || [];
  const save = (run: number): void => {
    const isKnown = runs.length >= maxRuns || runs.filter((one) => one === run).length >= runsOfKind;
    if (isKnown || !path || !makePrivateDirectory(dirname(path))) return;
    writeCode(path, seed, script, [...runs, run]);
  };
  return { script, isCached, save: (kind) => ignoringFailure(() => save(crc32(kind))) };
}

function readCode(path: string, seed: number): SavedCode | undefined {
  if (!isPrivate(statSync(dirname(path)))) return undefined;
  const descriptor = openSync(path, "r");
  try {
    if (!isPrivate(fstatSync(descriptor))) return undefined;
    const file = readFileSync(descriptor);
    if (file.readUInt32LE(0) !== crc32(file.subarray(4), seed)) return undefined;
    const runs = Array.from({ length: file.readUInt32LE(4) }, (_, index) => file.readUInt32LE(8 + 4 * index));
    return { code: file.subarray(headBytes), runs };
  } finally {
    closeSync(descriptor);
  }
}

/** A kill or a full disk leaves a file that fails its checksum, and the next run replaces that. */
function writeCode(path: string, seed: number, script: Script, runs: readonly number[]): void {
  // An existing file would keep its owner and mode. On a read-only disk this fails before the work.
  rmSync(path, { force: true });
  writeFileSync(path, "", { mode: 0o600, flag: "wx" });
  resetV8Flags();
  const file = Buffer.concat([Buffer.alloc(headBytes), script.createCachedData()]);
  for (const [index, number] of [runs.length, ...runs].entries()) file.writeUInt32LE(number, 4 + 4 * index);
  file.writeUInt32LE(crc32(file.subarray(4), seed));
  writeFileSync(path, file, { mode: 0o600 });
}

/** False in another user's directory, as after `sudo` has kept HOME: that user could not remove what root creates. */
function makePrivateDirectory(directory: string): boolean {
  let nearest = directory;
  while (!existsSync(nearest) && nearest !== dirname(nearest)) nearest = dirname(nearest);
  if (!isOwn(statSync(nearest))) return false;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return isPrivate(statSync(directory));
}

/** Windows has no such owners and modes. Its profile directories are closed to other users. */
const isOwn = ({ uid }: Stats): boolean => process.geteuid === undefined || uid === process.geteuid();
const isPrivate = (status: Stats): boolean => isOwn(status) && (!process.geteuid || (status.mode & 0o022) === 0);

function ignoringFailure<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
