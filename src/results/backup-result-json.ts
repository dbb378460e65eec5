import type { AccountBackupResult } from "../backup/account/backup-account.ts";
import type { ConfigurationBackupResult } from "../backup/account/backup-configuration.ts";
import type { Manifest } from "../formats/directory/manifest.ts";
import { errorJson, type FailedJson, type Result } from "./error-json.ts";

export type BackupResultJson = Result<
  | { readonly stream: string; readonly status: "backed-up"; readonly directory: string; readonly manifest: Manifest }
  | Exclude<ConfigurationBackupResult, { readonly status: "failed" }>
  | ({ readonly stream: string } & FailedJson)
>;

/** A stream of an account's backup, in a directory of its own. */
export function backupResultJson(result: AccountBackupResult): BackupResultJson {
  const { stream } = result;
  if (result.status === "failed") return { stream, status: "failed", error: errorJson(result.error) };
  const { directory, manifest } = result.result;
  return { stream, status: "backed-up", directory, manifest };
}

/** A stream of an account's backup in the older CLI's layout. */
export function configurationBackupJson(result: ConfigurationBackupResult): BackupResultJson {
  return result.status === "failed" ? { ...result, error: errorJson(result.error) } : { ...result };
}
