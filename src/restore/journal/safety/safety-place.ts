import { constants } from "node:fs";
import { access, mkdir, readdir, realpath, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import type { StoredStream } from "../../../archive/read-backup.ts";
import { isSafetyName, safetyName } from "../../../archive/safety-name.ts";
import { RelightError } from "../../../errors.ts";
import { backupJsonName } from "../../../formats/directory/backup-json.ts";
import { Flag } from "../../../hints/flag.ts";
import { type Context, currentDate } from "../../../system/context.ts";
import { fileSystemError } from "../../../system/files/file-system-error.ts";
import { isDirectory, makeDirectory } from "../../../system/files/make-directory.ts";
import { acceptedName } from "../../../system/files/names-on-volume.ts";
import { syncDirectory } from "../../../system/files/staged-directory.ts";
import { withDirectoryHint } from "./require-writable.ts";

export interface SafetyPlaceOptions extends Pick<Context, "clock"> {
  /** The path that the user passed. Default: the path of each backup. */
  readonly from?: string | undefined;
  /** Put all safety backups into this directory. */
  readonly safetyDirectory?: string | undefined;
  /** The backups are in a repository. Directories are not encrypted, so only `safetyDirectory` may be used then. */
  readonly isFromRepository?: boolean | undefined;
}

/**
 * Chooses where the safety backups of one run go. For one stream: next to its backup, `ORDERS.before-restore-<time>`.
 * For streams of an account's backup `all`: `all.before-restore-<time>/ORDERS`. That is next to `all`, because `all`
 * must only contain its own streams.
 */
export class SafetyPlace {
  readonly #options: SafetyPlaceOptions;
  readonly #time: Date;
  readonly #runs = new Map<string, Promise<string>>();

  constructor(options: SafetyPlaceOptions) {
    this.#options = options;
    this.#time = currentDate(options);
  }

  /** Creates an empty directory for one stream, so that no other run can use it. Throws FILE_SYSTEM, STORE_DENIED. */
  async take(stream: string, stored: Pick<StoredStream, "path">): Promise<string> {
    const { safetyDirectory } = this.#options;
    if (safetyDirectory !== undefined) return this.#make(resolve(safetyDirectory), safetyName(stream, this.#time));
    if (this.#options.isFromRepository) throw withDirectoryHint(new RelightError("STORE_DENIED", "it is read-only"));
    const path = await realpath(stored.path).catch(() => resolve(stored.path));
    const account = await this.#accountOf(path, stream);
    if (account === undefined) {
      if (await isOneDisk(path, dirname(path))) return this.#make(dirname(path), safetyName(stream, this.#time));
      throw noPlace(path);
    }
    let run = this.#runs.get(account);
    if (run === undefined) {
      run = this.#makeRun(account);
      this.#runs.set(account, run);
    }
    return this.#make(await run, stream);
  }

  /** Removes a directory that was not used. */
  async release(directory: string): Promise<void> {
    await rmdir(directory).catch(() => {});
    if (isSafetyName(basename(dirname(directory)))) await rmdir(dirname(directory)).catch(() => {});
    this.#runs.clear();
  }

  /** The account's backup that contains this backup, if there is one. */
  async #accountOf(path: string, stream: string): Promise<string | undefined> {
    const { from } = this.#options;
    const given = from === undefined ? path : await realpath(from).catch(() => path);
    if (given !== path && (await isDirectory(given)) && path.startsWith(join(given, "/"))) return given;
    const parent = dirname(path);
    return (await holdsAccount(parent, basename(path), stream)) ? parent : undefined;
  }

  /** Next to the account's directory; inside it if that is the root of a disk, or its parent is not writable. */
  async #makeRun(account: string): Promise<string> {
    const name = safetyName(basename(account) || "account", this.#time);
    for (const parent of [dirname(account), account]) {
      if (await isOneDisk(account, parent)) return this.#make(parent, name);
    }
    throw noPlace(account);
  }

  async #make(parent: string, wanted: string): Promise<string> {
    try {
      await makeDirectory(parent);
      const name = await acceptedName(parent, wanted);
      for (let count = 1; ; count++) {
        const path = join(parent, count === 1 ? name : `${name}-${count}`);
        try {
          await mkdir(path, { mode: 0o700 });
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code === "EEXIST") continue;
          throw error;
        }
        await syncDirectory(parent);
        return path;
      }
    } catch (error) {
      throw fileSystemError(`cannot create a directory for the safety backup in ${parent}`, error);
    }
  }
}

/**
 * Whether `parent` is writable and on the same disk as `path`: another disk may be small, or vanish with its container.
 */
async function isOneDisk(path: string, parent: string): Promise<boolean> {
  try {
    await access(parent, constants.W_OK);
    return (await stat(parent)).dev === (await stat(path)).dev;
  } catch {
    return false;
  }
}

function noPlace(path: string): RelightError {
  return new RelightError("FILE_SYSTEM", `cannot write a safety backup next to ${path}; nothing was changed`, {
    context: { path },
    hint: `Specify another directory with ${Flag.safetyDir} DIR.`,
  });
}

/**
 * Whether a directory is an account's backup, in either layout: it has the backups of other streams, named after them.
 */
async function holdsAccount(directory: string, name: string, stream: string): Promise<boolean> {
  const names = await readdir(directory).catch((): string[] => []);
  if (names.some((one) => /^stream_.+\.json$/.test(one))) return true;
  if (name !== stream) return false;
  const others = names.filter((one) => one !== name && !one.startsWith(".") && !isSafetyName(one));
  const backups = await Promise.all(
    others.map((one) =>
      stat(join(directory, one, backupJsonName)).then(
        () => true,
        () => false,
      ),
    ),
  );
  return backups.length > 0 && backups.every(Boolean);
}
