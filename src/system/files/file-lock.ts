import { randomBytes } from "node:crypto";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { RelightError } from "../../errors.ts";
import type { Context } from "../context.ts";
import { isAlive, ownProcess } from "../process-mark.ts";
import { until } from "../until.ts";
import { fileSystemError } from "./file-system-error.ts";
import { makeDirectory } from "./make-directory.ts";
import { placeNewFile } from "./place-new-file.ts";

export interface FileLockOptions extends Context {
  /** How long to wait for the current holder, in milliseconds. */
  readonly waitMs: number;
  /** What is locked, for a person: "the ledger of the cluster". */
  readonly what: string;
}

/**
 * A lock file: the process that creates it holds the lock. The lock of a dead process of this machine is taken over;
 * the lock of another machine on a shared disk never is.
 */
export class FileLock implements AsyncDisposable {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** Throws LOCKED if another process holds the lock for longer than `waitMs`, FILE_SYSTEM and CANCELLED. */
  static async take(path: string, options: FileLockOptions): Promise<FileLock> {
    const { waitMs, what } = options;
    const { host: mark, start = "" } = await ownProcess();
    const own = `${path}.${process.pid}-${randomBytes(4).toString("hex")}`;
    try {
      await makeDirectory(dirname(path));
      await writeFile(own, `${mark} ${process.pid} ${start}\n`, { mode: 0o600 });
      const patience = { withinMs: waitMs, everyMs: 20 };
      const holder = await until(
        options,
        patience,
        () => tryToTake(path, own, mark),
        (pid) => pid === undefined,
      );
      if (holder === undefined) return new FileLock(path);
      throw new RelightError("LOCKED", `another run of Relight (process ${holder}) is using ${what}`, {
        context: { path },
        hint: `Wait until it ends, or stop it. If Relight is not running on any machine, remove ${path}.`,
      });
    } catch (error) {
      throw error instanceof RelightError ? error : fileSystemError(`cannot lock ${what}`, error);
    } finally {
      await rm(own, { force: true });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.path, { force: true });
  }
}

/** Returns the id of the process that holds the lock, or undefined if we have it now. `own` has the lock's content. */
async function tryToTake(path: string, own: string, mark: string): Promise<string | undefined> {
  // The lock has its content at once, so nobody reads an empty one.
  while (!(await placeNewFile(own, path))) {
    const held = await readFile(path, "utf8").catch(() => "");
    const [host, pid, start] = held.trim().split(" ");
    if (host !== mark || (await isAlive({ pid: Number(pid), start }))) return pid ?? "?";
    await takeOver(path, held, own);
  }
  return undefined;
}

/** Moves a dead holder's lock away. If another process has taken it in the meantime, its lock is put back. */
async function takeOver(path: string, held: string, own: string): Promise<void> {
  const aside = `${own}.dead`;
  try {
    await rename(path, aside);
  } catch {
    return;
  }
  if ((await readFile(aside, "utf8").catch(() => held)) !== held) await placeNewFile(aside, path).catch(() => {});
  await rm(aside, { force: true });
}
