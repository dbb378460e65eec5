import { randomBytes } from "node:crypto";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RelightError } from "../../errors.ts";
import { hostMark, isAlive } from "./dead-leftovers.ts";
import { fileSystemError } from "./file-system-error.ts";
import { makeDirectory } from "./make-directory.ts";
import { placeNewFile } from "./place-new-file.ts";

export interface FileLockOptions {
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

  /** Throws LOCKED if another process holds the lock for longer than `waitMs`, and FILE_SYSTEM. */
  static async take(path: string, { waitMs, what }: FileLockOptions): Promise<FileLock> {
    const mark = await hostMark();
    const own = `${path}.${process.pid}-${randomBytes(4).toString("hex")}`;
    const until = Date.now() + waitMs;
    try {
      await makeDirectory(dirname(path));
      await writeFile(own, `${mark} ${process.pid}\n`, { mode: 0o600 });
      for (;;) {
        // The lock has its content at once, so nobody reads an empty one.
        if (await placeNewFile(own, path)) return new FileLock(path);
        const held = await readFile(path, "utf8").catch(() => "");
        const [host, pid] = held.trim().split(" ");
        if (host === mark && !isAlive(Number(pid))) await takeOver(path, held, own);
        else if (Date.now() >= until) {
          throw new RelightError("LOCKED", `another run of Relight (process ${pid ?? "?"}) is using ${what}`, {
            context: { path },
            hint: `Wait until it ends, or stop it. If Relight is not running on any machine, remove ${path}.`,
          });
        } else await sleep(20);
      }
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
