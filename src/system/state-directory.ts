import { RelightError } from "../errors.ts";
import { xdgPath } from "./home-directory.ts";

/**
 * A path where this host keeps what Relight remembers between runs: below `$XDG_STATE_HOME/relight`, or below
 * `~/.local/state`. Undefined without a home directory.
 */
export const findStatePath = (path: string, environment: NodeJS.ProcessEnv = process.env): string | undefined =>
  xdgPath("XDG_STATE_HOME", `relight/${path}`, environment);

/** For callers that need the directory. Without a home it throws FILE_SYSTEM, as writing to a read-only one would. */
export function stateDirectory(environment: NodeJS.ProcessEnv = process.env): string {
  const directory = xdgPath("XDG_STATE_HOME", "relight", environment);
  if (directory !== undefined) return directory;
  throw new RelightError("FILE_SYSTEM", "cannot store local state: this user has no home directory", {
    hint: "Set XDG_STATE_HOME or HOME to a writable directory.",
  });
}
