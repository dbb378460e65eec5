import { randomBytes } from "node:crypto";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { fileSystemError } from "./file-system-error.ts";
import { placeNewFile } from "./place-new-file.ts";
import { syncDirectory } from "./staged-directory.ts";

/** Writes a durable file that only its owner can read. Returns false if the name is taken. Throws FILE_SYSTEM. */
export async function writePrivate(path: string, content: string): Promise<boolean> {
  const staged = `${path}.${randomBytes(6).toString("hex")}.partial`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await writeFile(staged, content, { mode: 0o600, flag: "wx", flush: true });
    const isNew = await placeNewFile(staged, path);
    await syncDirectory(dirname(path));
    return isNew;
  } catch (error) {
    throw fileSystemError(`cannot write ${path}`, error);
  } finally {
    await rm(staged, { force: true }).catch(() => {});
  }
}
