import { existsSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { RelightError } from "../../errors.ts";
import { archiveName } from "../../formats/directory/backup-json.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { syncDirectory } from "../../system/files/staged-directory.ts";
import type { StoredStream } from "../read-backup.ts";
import { packTgz } from "../tgz.ts";
import { type EditOptions, type EditResult, editArchive } from "./edit-archive.ts";

/**
 * Like {@link editArchive}, but writes the data file of the older CLI: a gzip tar that can be unpacked into a stream's
 * directory.
 * Throws the same.
 */
export async function editToTgz(
  source: StoredStream,
  options: EditOptions & { readonly target: string },
): Promise<EditResult> {
  const target = resolve(options.target);
  if (!options.force && existsSync(target)) {
    throw new RelightError("BACKUP_EXISTS", `${options.target} already exists`, { context: { path: target } });
  }
  const work = await mkdtemp(join(dirname(target), ".relight-tgz-")).catch(
    fileSystemFailure(`cannot create a temporary directory next to ${options.target}`),
  );
  try {
    const result = await editArchive(source, { ...options, format: "v1", target: join(work, "v1") });
    const packed = join(work, "stream.tgz");
    await packTgz(join(work, "v1", archiveName("v1")), packed);
    await rename(packed, target)
      .then(() => syncDirectory(dirname(target)))
      .catch(fileSystemFailure(`cannot move the backup to ${target}`));
    return { ...result, directory: target };
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}
