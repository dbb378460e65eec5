import { homedir } from "node:os";
import { join } from "node:path";

/** Where this host keeps what Relight remembers between runs: `$XDG_STATE_HOME/relight`, or below `~/.local/state`. */
export const stateDirectory = (environment: NodeJS.ProcessEnv = process.env): string =>
  join(environment.XDG_STATE_HOME || join(homedir(), ".local", "state"), "relight");
