import { join } from "node:path";

/** For what can be deleted at any time: `$RELIGHT_CACHE`, or `relight` below `$XDG_CACHE_HOME` or `~/.cache`. */
export function cacheDirectory(env: NodeJS.ProcessEnv): string | undefined {
  const home = env.HOME || env.USERPROFILE;
  const caches = env.XDG_CACHE_HOME || (home && join(home, ".cache"));
  return env.RELIGHT_CACHE || (caches ? join(caches, "relight") : undefined);
}
