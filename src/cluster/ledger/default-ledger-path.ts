import { homedir } from "node:os";
import { join } from "node:path";

/**
 * The default path of a cluster's ledger: `$XDG_STATE_HOME/relight/clusters/<cluster>.json`, or below `~/.local/state`.
 * There is always a default, because a recovery needs facts that were recorded before the loss.
 */
export function defaultLedgerPath(cluster: string, environment: NodeJS.ProcessEnv = process.env): string {
  const home = environment.XDG_STATE_HOME || join(homedir(), ".local", "state");
  // A cluster's name may have any character. Those that a file name cannot have are written as codes.
  const name = cluster.replace(/[^A-Za-z0-9._-]|^\./g, (sign) => `%${sign.codePointAt(0)?.toString(16)}`);
  return join(home, "relight", "clusters", `${name}.json`);
}
