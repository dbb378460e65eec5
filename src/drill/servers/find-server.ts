import { existsSync } from "node:fs";
import { access, constants, readdir } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { RelightError } from "../../errors.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { goSource } from "./fetch-from-go.ts";
import { pypiSource } from "./fetch-from-pypi.ts";
import { releaseSource } from "./fetch-from-release.ts";
import { withoutForeignDirectories } from "./foreign-paths.ts";
import { binaryName, inScratch, type ServerSource, serverVersionOf } from "./run-program.ts";
import { addToCache, cachedServer, isMarkedOfficial, markOfficial, serverCache } from "./server-cache.ts";
import { byNewestVersion, exactVersion, isVersion, minorOf, versionFits } from "./server-versions.ts";

export interface FoundServer {
  readonly path: string;
  /** Exact: "2.15.1". */
  readonly version: string;
  readonly from: "NATS_SERVER" | "PATH" | "RELIGHT_SERVER_DIRECTORY" | "cache" | ServerSource["name"];
}

export interface FindServerOptions extends Pick<Context, "signal"> {
  /** "2.10" for any patch of it, "2.10.26" for exactly that one. Default: any version that is installed. */
  readonly version?: string | undefined;
  /** Default: process.env. */
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** Called before each step that takes time, and for every server that does not fit. */
  readonly onStep?: ((text: string) => void) | undefined;
  /** Default: see {@link serverSources}. */
  readonly sources?: readonly ServerSource[] | undefined;
}

/**
 * Finds a nats-server, or downloads one into the cache. It tries $NATS_SERVER, PATH, $RELIGHT_SERVER_DIRECTORY, the
 * cache and the sources, in this order. Other patches in the cache come last. An unofficial build is never run, not even
 * from the cache, unless its source is named.
 *
 * Throws USAGE for an invalid version or source, and SERVER_NOT_FOUND with everything that was tried and why it failed.
 * Throws CANCELLED after it has stopped a download or a build.
 */
export async function findServer(options: FindServerOptions = {}): Promise<FoundServer> {
  const wanted = options.version;
  if (wanted !== undefined && !isVersion(wanted)) {
    throw new RelightError("USAGE", `invalid nats-server version "${wanted}"`, {
      hint: "Specify a version such as 2.15 or 2.10.26.",
    });
  }
  const search: Search = {
    wanted,
    env: options.env ?? process.env,
    onStep: options.onStep ?? (() => {}),
    sources: options.sources ?? serverSources(options.env ?? process.env),
    signal: options.signal,
    tried: [],
  };
  const found = (await findInstalled(search)) ?? (await findInDirectory(search)) ?? (await findCachedOrFetch(search));
  if (found) return found;
  throw new RelightError(
    "SERVER_NOT_FOUND",
    `failed to find or download nats-server${wanted ? ` ${wanted}` : ""}. ` +
      `Tried:${search.tried.map((line) => `\n  - ${line}`).join("")}`,
    {
      context: { wanted, tried: search.tried },
      hint: notFoundHint(search),
    },
  );
}

function notFoundHint({ wanted, sources }: Search): string {
  const install =
    `Install nats-server ${wanted ?? exactVersion(wanted)} from https://github.com/nats-io/nats-server/releases ` +
    "in your PATH, or set NATS_SERVER to the path of the binary.";
  const names = sources.map(({ name }) => name);
  if (names.length === 0) return `${install} To allow downloads, unset RELIGHT_SERVER_SOURCES.`;
  return [
    install,
    ...(names.includes("release") ? ["To download from a mirror, set RELIGHT_RELEASES_URL."] : []),
    ...(names.includes("pypi")
      ? []
      : [`To trust an unofficial build with your messages, set RELIGHT_SERVER_SOURCES=${[...names, "pypi"].join()}`]),
  ].join(" ");
}

interface Search extends Pick<Context, "signal"> {
  readonly wanted: string | undefined;
  readonly env: NodeJS.ProcessEnv;
  readonly onStep: (text: string) => void;
  readonly sources: readonly ServerSource[];
  /** What was tried, and why it failed. */
  readonly tried: string[];
}

async function findInstalled({ wanted, env, tried, onStep }: Search): Promise<FoundServer | undefined> {
  const installed = await installedServers(env);
  if (!env.NATS_SERVER) tried.push("NATS_SERVER: not set");
  for (const { from, path } of installed) {
    const reason = await serverVersionOf(path).then(
      (version) =>
        versionFits(version, wanted) ? { version } : `is version ${version}, expected ${wanted ?? "2.9 or newer"}`,
      (error: Error) => `failed to run: ${error.message}`,
    );
    if (typeof reason === "object") return { path, version: reason.version, from };
    tried.push(`${from}: ${path} ${reason}`);
    onStep(`skipping ${from}: ${path} ${reason}`);
  }
  if (!installed.some(({ from }) => from === "PATH")) tried.push("PATH: nats-server not found");
  return undefined;
}

/** Where the deb and the rpm have their server. */
export const packagedServers = "/usr/lib/relight/nats-server";

/** The newest server that came with the package or the image, whatever its version. */
export const findBundledServer = (env = process.env): Promise<FoundServer | undefined> =>
  findInDirectory({ wanted: undefined, env, tried: [] });

/** The directory has the layout of the cache, but Relight only reads it. */
async function findInDirectory({
  wanted,
  env,
  tried,
}: Pick<Search, "wanted" | "env" | "tried">): Promise<FoundServer | undefined> {
  const directory = env.RELIGHT_SERVER_DIRECTORY ?? (existsSync(packagedServers) && packagedServers);
  if (!directory) return undefined;
  const versions = (await readdir(directory).catch(() => [])).sort(byNewestVersion);
  const fitting = versions.filter((version) => versionFits(version, wanted));
  const found = await firstCached(directory, fitting, wanted, isExecutable);
  if (found) return { ...found, from: "RELIGHT_SERVER_DIRECTORY" };
  const reason =
    fitting.length > 0 ? `${fitting.join(", ")}, which failed to run` : versions.join(", ") || "no servers";
  tried.push(`RELIGHT_SERVER_DIRECTORY: ${directory} contains ${reason}`);
  return undefined;
}

async function findCachedOrFetch(search: Search): Promise<FoundServer | undefined> {
  const { wanted, env, tried, onStep, sources, signal } = search;
  const exact = exactVersion(wanted);
  if (exact === undefined) {
    tried.push(`download: no known patch release of ${wanted}; specify a full version such as ${wanted}.1`);
    return undefined;
  }
  let cache: string;
  try {
    cache = await serverCache(env, (why) => {
      tried.push(`cache: ${why}`);
      onStep(`skipping the nats-server cache: ${why}`);
    });
  } catch (error) {
    tried.push(`cache: ${(error as Error).message}`);
    return undefined;
  }
  const acceptsUnofficial = [...sources, ...serverSources(env)].some(({ isUnofficial }) => isUnofficial);
  const mayRun = async (path: string): Promise<boolean> =>
    (await isExecutable(path)) && (acceptsUnofficial || (await isMarkedOfficial(path)));
  const cached = cachedServer(cache, exact);
  if (await mayRun(cached)) {
    // After a power failure a file can have its name and lack its content. An older patch may be here instead.
    const version = await serverVersionOf(cached).catch((error: Error) => error);
    if (!(version instanceof Error) && versionFits(version, wanted)) return { path: cached, version, from: "cache" };
    tried.push(
      `cache: ${cached} ${version instanceof Error ? `is damaged (${version.message})` : `is version ${version}`}`,
    );
  } else if (await isExecutable(cached)) {
    tried.push(`cache: ${cached} is not known to be an official build`);
    onStep(`skipping the cached nats-server ${exact}: not known to be an official build`);
  } else {
    tried.push(`cache: ${cached} not found`);
  }
  // Such an older patch is in the place of the pinned one, and may be the very version that is wanted now.
  const standIn = await firstCached(cache, [exactVersion(minorOf(exact)) ?? exact], wanted, mayRun);
  if (standIn) return standIn;
  for (const { source, version } of offers(sources, exact, wanted)) {
    if (!source.isBuild) onStep(`downloading nats-server ${version} from ${source.title}`);
    try {
      const path = await inScratch(async (directory) => {
        const target = join(directory, binaryName);
        await source.fetch(version, target, await withoutForeignDirectories(env), undefined, { onStep, signal });
        // The mark comes first, so that a concurrent process never sees an official server without it.
        if (!source.isUnofficial) await markOfficial(cache, exact, target);
        return await addToCache(cache, exact, target, version);
      });
      return { path, version, from: source.name };
    } catch (error) {
      throwIfCancelled(search);
      tried.push(`${source.title}: ${(error as Error).message}`);
    }
  }
  // A host without the internet still has what an earlier release of Relight fetched.
  const others = (await readdir(cache).catch(() => [])).filter((name) => minorOf(name) === minorOf(exact));
  return await firstCached(cache, others.sort(byNewestVersion), wanted, mayRun);
}

/** The first server in these places of the cache that runs and fits. */
async function firstCached(
  cache: string,
  places: readonly string[],
  wanted: string | undefined,
  mayRun: (path: string) => Promise<boolean>,
): Promise<FoundServer | undefined> {
  for (const path of places.map((place) => cachedServer(cache, place))) {
    const version = (await mayRun(path)) ? await serverVersionOf(path).catch(() => undefined) : undefined;
    if (version !== undefined && versionFits(version, wanted)) return { path, version, from: "cache" };
  }
  return undefined;
}

interface Offer {
  readonly source: ServerSource;
  readonly version: string;
}

/** Every source with the exact version, then older patches if they are acceptable too. */
export function offers(sources: readonly ServerSource[], exact: string, wanted: string | undefined): readonly Offer[] {
  const older = sources.flatMap((source) =>
    Object.values(source.lastPatches ?? {})
      .filter((version) => version !== exact && versionFits(version, wanted))
      .map((version) => ({ source, version })),
  );
  older.sort((a, b) => byNewestVersion(a.version, b.version));
  return [...sources.map((source) => ({ source, version: exact })), ...older];
}

interface InstalledServer {
  readonly from: "NATS_SERVER" | "PATH";
  readonly path: string;
}

/** The path in $NATS_SERVER, whether it exists or not, and every server on PATH. */
async function installedServers(env: NodeJS.ProcessEnv): Promise<readonly InstalledServer[]> {
  const found: InstalledServer[] = env.NATS_SERVER ? [{ from: "NATS_SERVER", path: env.NATS_SERVER }] : [];
  for (const directory of new Set((env.PATH ?? "").split(delimiter).filter(Boolean))) {
    const path = join(directory, binaryName);
    if (await isExecutable(path)) found.push({ from: "PATH", path });
  }
  return found;
}

export async function isExecutable(path: string): Promise<boolean> {
  try {
    await access(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

const allSources: readonly ServerSource[] = [releaseSource, goSource, pypiSource];

/** The sources that $RELIGHT_SERVER_SOURCES names ("go,pypi" or "none"), in that order. Default: the official ones. */
export function serverSources(env: NodeJS.ProcessEnv): readonly ServerSource[] {
  const names = env.RELIGHT_SERVER_SOURCES?.split(",").map((name) => name.trim());
  if (!names?.some(Boolean)) return allSources.filter(({ isUnofficial }) => !isUnofficial);
  if (names.join() === "none") return [];
  return names.map((name) => {
    const source = allSources.find((one) => one.name === name);
    if (source) return source;
    const known = allSources.map((one) => one.name).join(", ");
    throw new RelightError("USAGE", `unknown source "${name}" in RELIGHT_SERVER_SOURCES`, {
      hint: `Use a comma-separated list of these sources: ${known}. Use "none" to disable downloads.`,
    });
  });
}
