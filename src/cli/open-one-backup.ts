import type { ReadBackupOptions, StoredStream } from "../archive/read-backup.ts";
import { ExitCode, RelightError } from "../errors.ts";
import type { SalvageReport } from "../formats/salvage/salvage-report.ts";
import { isIncomplete } from "../results/salvage-json.ts";

/** The backup of one stream, open for reading. */
export interface OneBackup extends AsyncDisposable {
  readonly stored: StoredStream;
  /** What could not be read; undefined when the backup is not salvaged. */
  readonly salvage: SalvageReport | undefined;
  /** The exit code of a command that succeeds with this backup. */
  readonly exitCode: ExitCode;
}

/** Finds the one stream that a path holds. Throws USAGE when there are several, and what {@link readBackup} throws. */
export async function readOneBackup(path: string, options: ReadBackupOptions = {}): Promise<StoredStream> {
  const { readBackup } = await import("../archive/read-backup.ts");
  const found = await readBackup(path, options);
  const [only] = found;
  if (only && found.length === 1) return only;
  const names = found.map(({ stream }) => stream).join(", ");
  throw new RelightError("USAGE", `${path} holds the backups of several streams: ${names}`, {
    hint: "Give the directory of one of them.",
  });
}

/**
 * Opens the one stream that a path holds; with `salvage` a copy of its readable part. Throws USAGE, and what reading
 * throws.
 */
export async function openOneBackup(path: string, salvage: boolean, signal: AbortSignal): Promise<OneBackup> {
  const source = await readOneBackup(path, { damaged: salvage });
  if (!salvage) {
    return { stored: source, salvage: undefined, exitCode: ExitCode.ok, [Symbol.asyncDispose]: async () => {} };
  }
  const { openSalvaged } = await import("../archive/salvage/salvage-stored.ts");
  const opened = await openSalvaged(source, signal);
  return { ...opened, exitCode: isIncomplete(opened.salvage) ? ExitCode.incomplete : ExitCode.ok };
}
