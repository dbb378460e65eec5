import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isRelightError } from "../../errors.ts";
import { stateDirectory } from "../../system/state-directory.ts";
import { readLedgerFile } from "./ledger-file.ts";

/**
 * The ledger of a cluster if none is named. If the cluster has none, uses that of another cluster that knows servers of
 * this one: clusters joined by gateways share one meta group, so they need one ledger and one lock. Throws FILE_SYSTEM.
 */
export async function findLedgerPath(cluster: string, environment: NodeJS.ProcessEnv = process.env): Promise<string> {
  const defaultPath = defaultLedgerPath(cluster, environment);
  const files = await readdir(dirname(defaultPath)).catch((): string[] => []);
  if (files.includes(basename(defaultPath))) return defaultPath;
  for (const file of files.filter((name) => name.endsWith(".json")).sort()) {
    const path = join(dirname(defaultPath), file);
    if (await listsCluster(path, cluster)) return path;
  }
  return defaultPath;
}

async function listsCluster(path: string, cluster: string): Promise<boolean> {
  try {
    const ledger = await readLedgerFile(path);
    return ledger?.servers.some((server) => server.cluster === cluster) ?? false;
  } catch (error) {
    // An unreadable ledger of another cluster must not prevent a new one.
    if (isRelightError(error)) return false;
    throw error;
  }
}

/**
 * The default path of a cluster's ledger: `$XDG_STATE_HOME/relight/clusters/<cluster>.json`, or below `~/.local/state`.
 * There is always a default, because a recovery needs facts that were recorded before the loss.
 */
function defaultLedgerPath(cluster: string, environment: NodeJS.ProcessEnv = process.env): string {
  // A cluster's name may have any character. Those that a file name cannot have are written as codes.
  const name = cluster.replace(/[^A-Za-z0-9._-]|^\./g, (character) => `%${character.codePointAt(0)?.toString(16)}`);
  return join(stateDirectory(environment), "clusters", `${name}.json`);
}

/** The files beside a ledger that a recovery uses by default. */
interface RecoveryPlaces {
  readonly audit: string;
  readonly newBackups: string;
  /** Held while a recovery runs. */
  readonly lock: string;
}

/**
 * For "clusters/prod.json": "clusters/prod.audit.jsonl", "clusters/prod.backups" and so on. Pure.
 */
export function recoveryPlaces(ledger: string): RecoveryPlaces {
  const stem = ledger.replace(/\.json$/, "");
  return {
    audit: `${stem}.audit.jsonl`,
    newBackups: `${stem}.backups`,
    lock: `${stem}.apply.lock`,
  };
}
