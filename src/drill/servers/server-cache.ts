import { hash, randomBytes } from "node:crypto";
import {
  access,
  chmod,
  constants,
  copyFile,
  lstat,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { dirname, join } from "node:path";
import { cacheDirectory } from "../../system/cache-directory.ts";
import { findForeign, findForeignAbove } from "./foreign-paths.ts";
import { binaryName, serverVersionOf } from "./run-program.ts";

/**
 * The directory for downloaded servers: below $RELIGHT_CACHE, $XDG_CACHE_HOME or ~/.cache. Without a writable home
 * directory it is below the system's temporary one. It is there too if another user can change the servers in the usual
 * place, and `onSkip` is told why.
 */
export async function serverCache(env: NodeJS.ProcessEnv, onSkip?: (why: string) => void): Promise<string> {
  const caches = cacheDirectory(env);
  const cache = caches && join(caches, "nats-server");
  const foreign = cache && ((await findForeignAbove(cache)) ?? (await findForeign(await pathsIn(cache))));
  if (foreign) onSkip?.(foreign);
  else if (cache && (env.RELIGHT_CACHE || (await canWrite(cache)))) return cache;
  return join(await ownTemporaryDirectory(), "nats-server");
}

async function pathsIn(cache: string): Promise<readonly string[]> {
  const versions = await readdir(cache).catch(() => []);
  return [cache, ...versions.flatMap((version) => [join(cache, version), cachedServer(cache, version)])];
}

async function canWrite(directory: string): Promise<boolean> {
  try {
    await mkdir(directory, { recursive: true, mode: 0o755 });
    await access(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Other users can create directories there too, so this accepts only one that nobody else can write to. */
async function ownTemporaryDirectory(): Promise<string> {
  // Windows has no UID, and a container's user may have no name.
  const uid = process.getuid?.() ?? -1;
  const directory = join(tmpdir(), `relight-cache-${uid < 0 ? userInfo().username : uid}`);
  await mkdir(directory, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
  const status = await lstat(directory);
  const safe = uid < 0 || (status.isDirectory() && status.uid === uid && (status.mode & 0o022) === 0);
  if (!safe)
    throw new Error(`${directory} is owned or writable by another user; set RELIGHT_CACHE to a private directory`);
  return directory;
}

export function cachedServer(cache: string, version: string): string {
  return join(cache, version, binaryName);
}

/**
 * An empty file beside a cached server says that a binary with this checksum came from the NATS project. The checksum
 * binds it to the content, so it cannot vouch for a PyPI build that another run or an older release puts in its place.
 */
const officialMark = async (path: string, binary = path): Promise<string> =>
  join(dirname(path), `official-${hash("sha256", await readFile(binary))}`);

/** Records that `binary`, which is about to be added for `version`, came from the NATS project. */
export async function markOfficial(cache: string, version: string, binary: string): Promise<void> {
  await mkdir(join(cache, version), { recursive: true, mode: 0o755 });
  await writeFile(await officialMark(cachedServer(cache, version), binary), "", { mode: 0o644 });
}

/** False for a PyPI build, and for a server of unknown origin, such as any that Relight 1.x has cached. */
export function isMarkedOfficial(path: string): Promise<boolean> {
  return officialMark(path)
    .then(stat)
    .then(
      () => true,
      () => false,
    );
}

/**
 * Puts a binary into the cache for `version` and returns its path. `fetched` is its own version, when an older patch
 * replaces it. The binary is tried first and then renamed into place, so several processes can do this at once. Rejects
 * when it does not run or has another version.
 */
export async function addToCache(cache: string, version: string, binary: string, fetched = version): Promise<string> {
  const target = cachedServer(cache, version);
  await mkdir(join(cache, version), { recursive: true, mode: 0o755 });
  const partial = `${target}.${randomBytes(4).toString("hex")}.partial`;
  try {
    await copyFile(binary, partial);
    await chmod(partial, 0o755);
    const actual = await serverVersionOf(partial);
    if (actual !== fetched) throw new Error(`expected version ${fetched}, but found ${actual}`);
    await rename(partial, target);
  } finally {
    await rm(partial, { force: true });
  }
  return target;
}
