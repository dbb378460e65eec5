import type { AccountBackupResult } from "../backup/account/backup-account.ts";
import type { ConfigurationBackupResult } from "../backup/account/backup-configuration.ts";
import { errorJson } from "./error-json.ts";

/** A stream of an account's backup, in a directory of its own. */
export function backupResultJson(result: AccountBackupResult): object {
  const { stream } = result;
  if (result.status === "failed") return { stream, status: "failed", error: errorJson(result.error) };
  const { directory, manifest } = result.result;
  return { stream, status: "backed-up", directory, manifest };
}

/** A stream of an account's backup in the older CLI's layout. */
export function configurationBackupJson(result: ConfigurationBackupResult): object {
  return result.status === "failed" ? { ...result, error: errorJson(result.error) } : { ...result };
}
