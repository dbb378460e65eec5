import { mkdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { partialName, removeDeadLeftovers } from "./dead-leftovers.ts";
import { fileSystemFailure } from "./file-system-error.ts";

const base = "scratch";

/**
 * Makes a private directory for temporary copies of messages. The caller removes it. Such copies are large and may be
 * in clear, so this also removes those that killed processes left. Throws FILE_SYSTEM.
 */
export async function scratchDirectory(parent = tmpdir()): Promise<string> {
  await removeDeadLeftovers(parent, base);
  const path = join(parent, await partialName(base));
  await mkdir(path, { mode: 0o700 }).catch(fileSystemFailure(`cannot create a temporary directory in ${parent}`));
  return path;
}
