import { chmod, chown, lstat, mkdir, open, readdir, rename, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join, relative, sep } from "node:path";
import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { partialName, removeDeadLeftovers } from "../system/files/dead-leftovers.ts";
import { fileSystemError, syncDirectory } from "../system/files/staged-directory.ts";
import { inParallel } from "../system/in-parallel.ts";
import type { Owner } from "./extract-plan.ts";

/**
 * Writes a stream's directory so that it appears complete or not at all. The temporary directory is in the account's
 * directory, because a server would load it as a stream in `streams/`, and as an account in `jetstream/`.
 */
export class StagedStream implements AsyncDisposable {
  /** Where to write. */
  readonly path: string;
  readonly #store: string;
  readonly #target: string;
  readonly #owner: Owner;
  /** Parent directories that were created, the outermost first. */
  readonly #made: string[] = [];
  #committed = false;

  private constructor(store: string, path: string, target: string, owner: Owner) {
    this.#store = store;
    this.path = path;
    this.#target = target;
    this.#owner = owner;
  }

  /**
   * `target`: `<store>/jetstream/<account>/streams/<stream>`. The store must exist. Removes leftovers of killed
   * processes for the same stream. Throws FILE_SYSTEM.
   */
  static async create(store: string, target: string, owner: Owner): Promise<StagedStream> {
    const account = dirname(dirname(target));
    const name = basename(target);
    await removeDeadLeftovers(account, name);
    const staged = new StagedStream(store, join(account, await partialName(name)), target, owner);
    try {
      await staged.#makeDirectories(account);
      await mkdir(staged.path, { mode: 0o700 });
      return staged;
    } catch (error) {
      await staged[Symbol.asyncDispose]();
      throw fileSystemError(`cannot create a directory in ${account}`, error);
    }
  }

  /**
   * Syncs the directory to disk and moves it into place. Throws STREAM_EXISTS if the target exists now, and
   * FILE_SYSTEM.
   */
  async commit(): Promise<void> {
    const streams = dirname(this.#target);
    try {
      await sealTree(this.path, this.#owner);
      await this.#makeDirectories(streams);
      if (await isThere(this.#target)) {
        throw new RelightError("STREAM_EXISTS", `${this.#target} was created by another process during extraction`, {
          hint: `Check which process created the stream directory, or extract under a different name with ${Flag.as}.`,
        });
      }
      await rename(this.path, this.#target);
      this.#committed = true;
      await syncDirectory(streams);
      await syncDirectory(dirname(streams));
    } catch (error) {
      if (error instanceof RelightError) throw error;
      throw fileSystemError(`cannot move the stream to ${this.#target}`, error);
    }
  }

  /** Creates missing directories from the store down to `directory`. */
  async #makeDirectories(directory: string): Promise<void> {
    let at = this.#store;
    for (const part of relative(this.#store, directory).split(sep)) {
      const above = at;
      at = join(at, part);
      if (await isThere(at)) continue;
      await mkdir(at, { mode: 0o700 });
      this.#made.push(at);
      await sealDirectory(at, this.#owner);
      await syncDirectory(above);
    }
  }

  /** Unless committed, removes the temporary directory and the parent directories that were created. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#committed) return;
    await rm(this.path, { recursive: true, force: true, maxRetries: 3 });
    // Ignore errors: somebody else uses a directory that is not empty.
    for (const made of this.#made.reverse()) await rmdir(made).catch(() => {});
  }
}

/** Also true for a broken link. */
async function isThere(path: string): Promise<boolean> {
  try {
    await lstat(path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

/** How many files to sync in parallel: a stream with many consumers has many small files. */
const concurrency = 8;

/**
 * Syncs a directory and its content to disk, and sets the modes that nats-server uses (0700 and 0600, regardless of the
 * umask) and the owner, if there is one. Throws errors of the file system.
 */
async function sealTree(directory: string, owner: Owner): Promise<void> {
  await inParallel(await readdir(directory, { withFileTypes: true }), concurrency, (entry) => {
    const path = join(directory, entry.name);
    return entry.isDirectory() ? sealTree(path, owner) : sealFile(path, owner);
  });
  await sealDirectory(directory, owner);
}

async function sealFile(path: string, owner: Owner): Promise<void> {
  if (owner) await chown(path, owner.uid, owner.gid);
  await using file = await open(path, "r+");
  await file.chmod(0o600);
  await file.sync();
}

/** The same for a directory without its content. */
async function sealDirectory(path: string, owner: Owner): Promise<void> {
  await chmod(path, 0o700);
  if (owner) await chown(path, owner.uid, owner.gid);
  await syncDirectory(path);
}
