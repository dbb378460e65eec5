import { createHash } from "node:crypto";
import { backupJsonName } from "../formats/directory/backup-json.ts";
import { type Manifest, type ManifestFile, manifestName } from "../formats/directory/manifest.ts";
import { currentDate } from "../system/context.ts";
import { StagedDirectory } from "../system/files/staged-directory.ts";

/** Begins a stream's backup directory. `force` replaces a backup there, and nothing else. Throws BACKUP_EXISTS, FILE_SYSTEM. */
export function stageBackup(directory: string, force = false): Promise<StagedDirectory> {
  return StagedDirectory.create(directory, {
    replace: force,
    isReplaceable: (names) => names.includes(backupJsonName) || names.includes(manifestName),
  });
}

/** What a manifest says of a backup.json with this text. */
export function backupJsonFile(text: string): ManifestFile {
  const sha256 = createHash("sha256").update(text).digest("hex");
  return { name: backupJsonName, bytes: Buffer.byteLength(text), sha256 };
}

/** The times in the manifest of a backup that ends now. */
export function timesSince(started: Date): Manifest["times"] {
  const finished = currentDate();
  const seconds = (finished.getTime() - started.getTime()) / 1000;
  return { started: started.toISOString(), finished: finished.toISOString(), seconds };
}
