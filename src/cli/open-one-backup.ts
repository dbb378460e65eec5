import type { ReadBackupOptions, StoredStream } from "../archive/read-backup.ts";
import { ExitCode, RelightError } from "../errors.ts";
import type { SalvageReport } from "../formats/salvage/salvage-report.ts";
import { isIncomplete } from "../results/salvage-json.ts";
import type { Context } from "../system/context.ts";

/** The backup of one stream, open for reading. */
export interface OneBackup extends AsyncDisposable {
  readonly stored: StoredStream;
  /** What could not be read; undefined when the backup is not salvaged. */
  readonly salvage: SalvageReport | undefined;
}

/** Finds the one stream that a path holds. Throws USAGE when there are several, and what {@link readBackup} throws. */
export async function readOneBackup(path: string, options: ReadBackupOptions = {}): Promise<StoredStream> {
  const { readBackup } = await import("../archive/read-backup.ts");
  const found = await readBackup(path, options);
  const [only] = found;
  if (only && found.length === 1) return only;
  const names = found.map(({ stream }) => stream).join(", ");
  throw new RelightError("USAGE", `${path} contains several stream backups: ${names}`, {
    hint: "Specify the directory of a single stream.",
  });
}

/**
 * Opens the one stream that a path holds; with `salvage` a copy of its readable part. Throws USAGE, and what reading
 * throws.
 */
export async function openOneBackup({ signal }: Context, path: string, salvage: boolean): Promise<OneBackup> {
  const source = await readOneBackup(path, { damaged: salvage });
  if (!salvage) {
    return { stored: source, salvage: undefined, [Symbol.asyncDispose]: async () => {} };
  }
  const { openSalvaged } = await import("../archive/salvage/salvage-stored.ts");
  return await openSalvaged(source, signal);
}

/** The exit code of a command that has succeeded with what it could read. */
export const salvageExitCode = ({ salvage }: { readonly salvage?: SalvageReport | undefined }): ExitCode =>
  salvage && isIncomplete(salvage) ? ExitCode.incomplete : ExitCode.ok;
