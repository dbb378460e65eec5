import { randomBytes } from "node:crypto";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { RelightError } from "../../errors.ts";
import type { Context } from "../context.ts";
import { isAlive, ownProcess } from "../process-mark.ts";
import { until } from "../until.ts";
import { fileSystemError } from "./file-system-error.ts";
import { hasDied, removeSign, showLife } from "./liveness.ts";
import { makeDirectory } from "./make-directory.ts";
import { placeNewFile } from "./place-new-file.ts";

export interface FileLockOptions extends Context {
  /** How long to wait for the current holder, in milliseconds. */
  readonly waitMs: number;
  /** What is locked, for a person: "the ledger of the cluster". */
  readonly what: string;
}

/**
 * A lock file: the process that creates it holds the lock. The lock of a dead process of this machine is taken over,
 * also from another container; the lock of another machine on a shared disk never is.
 */
export class FileLock implements AsyncDisposable {
  readonly path: string;
  readonly #life: AsyncDisposable;

  private constructor(path: string, life: AsyncDisposable) {
    this.path = path;
    this.#life = life;
  }

  /** Throws LOCKED if another process holds the lock for longer than `waitMs`, FILE_SYSTEM and CANCELLED. */
  static async take(path: string, options: FileLockOptions): Promise<FileLock> {
    const { waitMs, what } = options;
    const { host: mark, start = "" } = await ownProcess();
    const token = randomBytes(4).toString("hex");
    const own = `${path}.${process.pid}-${token}`;
    let life: AsyncDisposable | undefined;
    try {
      await makeDirectory(dirname(path));
      life = await showLife(dirname(path), signOf(token));
      await writeFile(own, `${mark} ${process.pid} ${start} ${token}\n`, { mode: 0o600 });
      const patience = { withinMs: waitMs, everyMs: 20 };
      const holder = await until(
        options,
        patience,
        () => tryToTake(path, own, mark),
        (pid) => pid === undefined,
      );
      if (holder === undefined) return new FileLock(path, life);
      throw new RelightError("LOCKED", `another Relight process (PID ${holder}) is using ${what}`, {
        context: { path },
        hint: `Wait for the other process to finish, or stop it. If Relight is not running on any host, remove ${path}.`,
      });
    } catch (error) {
      await life?.[Symbol.asyncDispose]();
      throw error instanceof RelightError ? error : fileSystemError(`cannot lock ${what}`, error);
    } finally {
      await rm(own, { force: true });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _ = this.#life;
    await rm(this.path, { force: true });
  }
}

const signOf = (token: string): string => `.lock-${token}`;

/** Returns the id of the process that holds the lock, or undefined if we have it now. `own` has the lock's content. */
async function tryToTake(path: string, own: string, mark: string): Promise<string | undefined> {
  // The lock has its content at once, so nobody reads an empty one.
  while (!(await placeNewFile(own, path))) {
    const held = await readFile(path, "utf8").catch(() => "");
    const [host, pid, start, token = ""] = held.trim().split(" ");
    const isDead =
      host === mark ? !(await isAlive({ pid: Number(pid), start })) : await hasDied(dirname(path), signOf(token));
    if (!isDead) return pid ?? "?";
    await takeOver(path, held, own);
    await removeSign(dirname(path), signOf(token));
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
