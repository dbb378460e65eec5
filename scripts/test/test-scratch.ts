import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const inMemory = "/dev/shm";
/** Servers take a share of the free space as their limit, and tests reserve gigabytes of it. */
const neededBytes = 12 * 2 ** 30;

/**
 * Makes a directory in memory the temporary directory of this process and its children, and removes it at the exit.
 * Tests make and remove very many files. Does nothing if TMPDIR is set, or if the machine has no such
 * place with enough room in which programs may run.
 */
export function keepScratchInMemory(): void {
  if (process.env.TMPDIR) return;
  try {
    const { bavail, bsize } = statfsSync(inMemory);
    if (bavail * bsize < neededBytes) return;
    const directory = mkdtempSync(join(inMemory, "relight-"));
    process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
    const program = join(directory, "runs");
    writeFileSync(program, "#!/bin/sh\n", { mode: 0o700 });
    if (spawnSync(program).status === 0) process.env.TMPDIR = directory;
  } catch {
    // Only Linux has it.
  }
}
