import { homedir } from "node:os";
import { join } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

/** Undefined without HOME and a passwd entry, as in a container with an arbitrary UID. There are no default files then. */
export function homeDirectory(environment: Environment = process.env): string | undefined {
  try {
    return environment.HOME || homedir() || undefined;
  } catch {
    return undefined;
  }
}

const belowHome = { XDG_CONFIG_HOME: ".config", XDG_DATA_HOME: ".local/share", XDG_STATE_HOME: ".local/state" };

/** A path in one of the XDG base directories. Undefined if neither its variable nor a home directory names one. */
export function xdgPath(
  variable: keyof typeof belowHome,
  path: string,
  environment: Environment = process.env,
): string | undefined {
  const base = environment[variable];
  if (base) return join(base, path);
  const home = homeDirectory(environment);
  return home && join(home, belowHome[variable], path);
}
