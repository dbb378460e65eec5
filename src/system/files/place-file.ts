import { rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { RelightError } from "../../errors.ts";
import { fileSystemError } from "./file-system-error.ts";
import { syncDirectory, writeDurably } from "./staged-directory.ts";

/** Writes a small file completely or not at all, even if the power fails. Throws FILE_SYSTEM. */
export async function placeFile(path: string, content: string): Promise<void> {
  const staged = join(dirname(path), `.${basename(path)}.${process.pid}.partial`);
  try {
    await rm(staged, { force: true });
    await writeDurably(staged, content);
    await rename(staged, path);
    await syncDirectory(dirname(path));
  } catch (error) {
    await rm(staged, { force: true }).catch(() => {});
    throw error instanceof RelightError ? error : fileSystemError(`cannot write ${path}`, error);
  }
}
