import { mkdir, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { partialName, removeDeadLeftovers } from "./dead-leftovers.ts";
import { fileSystemFailure } from "./file-system-error.ts";
import { hasDied, showLife } from "./liveness.ts";

const base = "scratch";
const owner = ".owner";

/** Its disposal removes it. */
export interface ScratchDirectory extends AsyncDisposable {
  readonly path: string;
}

/**
 * Makes a private directory for temporary copies of messages. Such copies are large and may be in clear, so this also
 * removes those that killed processes left. Throws FILE_SYSTEM.
 */
export async function scratchDirectory(parent = tmpdir()): Promise<ScratchDirectory> {
  await removeDeadScratch(parent);
  const path = join(parent, await partialName(base));
  await mkdir(path, { mode: 0o700 }).catch(fileSystemFailure(`cannot create a temporary directory in ${parent}`));
  const life = await showLife(path, owner);
  return {
    path,
    async [Symbol.asyncDispose]() {
      await using _ = life;
      await rm(path, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

/** Removes the scratch directories of killed processes, also those of other containers. Never throws. */
export async function removeDeadScratch(parent = tmpdir()): Promise<void> {
  await removeDeadLeftovers(parent, base);
  for (const name of await readdir(parent).catch(() => [])) {
    const path = join(parent, name);
    if (name.startsWith(`.${base}.relight-`) && (await hasDied(path, owner)))
      await rm(path, { recursive: true, force: true }).catch(() => {});
  }
}
