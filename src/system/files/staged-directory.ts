import { type FileHandle, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { RelightError } from "../../errors.ts";
import { partialName, removeDeadLeftovers } from "./dead-leftovers.ts";
import { fileSystemError, fileSystemFailure } from "./file-system-error.ts";
import { makeDirectory } from "./make-directory.ts";

export { fileSystemError } from "./file-system-error.ts";

export interface ReplaceOptions {
  readonly replace?: boolean;
  readonly isReplaceable: (names: readonly string[]) => boolean;
}

/**
 * A directory that appears completely or not at all. It is written under a temporary name beside the target, made
 * durable, and renamed into place. Until then an existing target stays as it was.
 */
export class StagedDirectory implements AsyncDisposable {
  readonly target: string;
  /** Where to write. */
  readonly path: string;
  readonly #replace: boolean;
  #committed = false;

  private constructor(target: string, path: string, replace: boolean) {
    this.target = target;
    this.path = path;
    this.#replace = replace;
  }

  /**
   * Creates the temporary directory. Throws FILE_SYSTEM, and BACKUP_EXISTS if the target is not empty and `replace` is
   * not set. A target that holds anything but a backup is never replaced: `isReplaceable` decides.
   */
  static async create(target: string, options: ReplaceOptions): Promise<StagedDirectory> {
    const full = resolve(target);
    await bringBackReplaced(full);
    await refuseExisting(target, options);
    const path = join(dirname(full), await partialName(basename(full)));
    try {
      await removeDeadLeftovers(dirname(full), basename(full));
      await makeDirectory(path);
    } catch (error) {
      throw fileSystemError(`cannot create a temporary directory next to ${target}`, error);
    }
    return new StagedDirectory(full, path, options.replace ?? false);
  }

  /**
   * Moves the directory into place, and only then removes the old one. If the process is killed between the two
   * renames, the old one stays complete under a hidden name, and the next `create` brings it back.
   */
  async commit(): Promise<void> {
    try {
      await syncDirectory(this.path);
      const existing = await namesIn(this.target);
      if (existing === undefined) {
        await rename(this.path, this.target);
      } else if (existing.length === 0) {
        await rmdir(this.target);
        await rename(this.path, this.target);
      } else if (this.#replace) {
        const aside = `${this.path}.replaced`;
        await rename(this.target, aside);
        try {
          await rename(this.path, this.target);
        } catch (error) {
          await rename(aside, this.target);
          throw error;
        }
        // Renamed first, so that a half-deleted directory is never taken for the old backup.
        const removing = `${this.path}.removing`;
        await rename(aside, removing);
        await rm(removing, { recursive: true, force: true });
      } else {
        throw new RelightError("BACKUP_EXISTS", `${this.target} was created by another process during the backup`);
      }
      await syncDirectory(dirname(this.target));
      this.#committed = true;
    } catch (error) {
      if (error instanceof RelightError) throw error;
      throw fileSystemError(`cannot move the backup to ${this.target}`, error);
    }
  }

  /** Removes the temporary directory if it was not committed. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#committed) await rm(this.path, { recursive: true, force: true });
  }
}

/** Throws BACKUP_EXISTS where `create` does. */
export async function refuseExisting(target: string, { replace, isReplaceable }: ReplaceOptions): Promise<void> {
  const full = resolve(target);
  const existing = await namesIn(full);
  if (existing === undefined || existing.length === 0) return;
  if (!replace) {
    throw new RelightError("BACKUP_EXISTS", `${target} already exists and is not empty`, { context: { path: full } });
  }
  if (isReplaceable(existing)) return;
  throw new RelightError("BACKUP_EXISTS", `refusing to overwrite ${target}: the directory does not contain a backup`, {
    context: { path: full },
    hint: "Choose another directory.",
  });
}

/** Undoes a replacement that was killed between its two renames. */
async function bringBackReplaced(target: string): Promise<void> {
  const replaced = await findReplaced(target);
  if (replaced === undefined) return;
  await rename(replaced, target).catch(fileSystemFailure(`cannot move ${replaced} back to ${target}`));
}

/**
 * Cleans up after killed runs for all targets in a directory, as `create` does for one. If a target `isWhole`, the
 * directory that it replaced is removed. Throws FILE_SYSTEM.
 */
export async function tidyDirectory(directory: string, isWhole: (target: string) => boolean): Promise<void> {
  const names = new Set(await readdir(directory).catch((): string[] => []));
  for (const name of names) {
    const target = replacedTarget(name);
    if (target !== undefined && !names.has(target)) await bringBackReplaced(join(directory, target));
  }
  await removeDeadLeftovers(directory, undefined, isWhole);
}

/** The directory that a killed replacement of `target` left behind, if `target` itself does not exist. */
export async function findReplaced(target: string): Promise<string | undefined> {
  const full = resolve(target);
  const siblings = await readdir(dirname(full)).catch((): string[] => []);
  const front = `.${basename(full)}.relight-`;
  const left = siblings.find((name) => name.startsWith(front) && name.endsWith(".partial.replaced"));
  return left === undefined || siblings.includes(basename(full)) ? undefined : join(dirname(full), left);
}

/** The target that a hidden name of {@link findReplaced} stands for; undefined for any other name. Pure. */
export function replacedTarget(name: string): string | undefined {
  return /^\.(.+)\.relight-[^/]*\.partial\.replaced$/.exec(name)?.[1];
}

/** Writes a small file and makes it durable. `prepare` gets it while it is empty. Throws FILE_SYSTEM. */
export async function writeDurably(
  path: string,
  content: string | Uint8Array | AsyncIterable<Uint8Array>,
  prepare?: (file: FileHandle) => Promise<void>,
): Promise<void> {
  try {
    await using file = await open(path, "wx", 0o600);
    await prepare?.(file);
    await file.writeFile(content);
    await file.sync();
  } catch (error) {
    throw fileSystemError(`cannot write ${path}`, error);
  }
}

async function namesIn(path: string): Promise<string[] | undefined> {
  try {
    const info = await stat(path);
    if (!info.isDirectory()) {
      throw new RelightError("BACKUP_EXISTS", `${path} exists and is not a directory`, {
        hint: "Choose another directory.",
      });
    }
    return await readdir(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    if (error instanceof RelightError) throw error;
    throw fileSystemError(`cannot read ${path}`, error);
  }
}

/** Makes the entries of a directory durable. Throws the errors of the file system. */
export async function syncDirectory(path: string): Promise<void> {
  // Some platforms cannot open directories, and some volumes cannot flush them. Their renames are all that we can get.
  const unable = ["EISDIR", "EPERM", "EACCES", "EINVAL", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EBADF"];
  try {
    await using directory = await open(path, "r");
    await directory.sync();
  } catch (error) {
    if (!unable.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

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
