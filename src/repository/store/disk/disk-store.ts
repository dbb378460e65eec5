import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { type FileHandle, open, readdir, readFile, rm, stat, unlink, writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import { getSystemErrorMap } from "node:util";
import { RelightError } from "../../../errors.ts";
import { systemClock } from "../../../system/clock.ts";
import { isDirectory, makeDirectory } from "../../../system/files/make-directory.ts";
import { placeNewFile } from "../../../system/files/place-new-file.ts";
import { syncDirectory, writeDurably } from "../../../system/files/staged-directory.ts";
import { isSystemEntry } from "../../../system/files/system-entries.ts";
import { sharedRounds } from "../../../system/shared-rounds.ts";
import { withinSite } from "../site-folder.ts";
import {
  type ByteRange,
  checkMountHint,
  deletionRefused,
  gatherPaced,
  isDated,
  objectExists,
  objectMissing,
  type Pace,
  pacedParts,
  type Store,
  type StoredObject,
} from "../store.ts";
import { accessOf, type DiskAccess, giveAccess, giveFolderAccess, isDefaultAccess } from "./disk-access.ts";

/** The suffix of a file that is being written. Listings skip such files. */
const partial = ".partial";
/** A partial file of this age is abandoned: an active writer changes it more often. */
const abandonedMs = 24 * 3_600_000;
/** How many files one look-up touches. */
const maxLookedUp = 500;
const configName = "config";

/** The steps of a write that concurrent writes to one folder share. They are more than half of its system calls. */
interface WrittenFolder {
  readonly prepare: () => Promise<DiskAccess | undefined>;
  readonly sync: () => Promise<void>;
}

/** Objects as files in a directory. New ones get the owner and mode of the repository. */
export class DiskStore implements Store {
  readonly address: string;
  readonly #tidied = new Set<string>();
  readonly #writtenFolders = new Map<string, WrittenFolder>();
  /** The first `config` that this store read or wrote. That file never changes, so it identifies the repository. */
  #config: Buffer | undefined;

  constructor(directory: string) {
    this.address = directory;
  }

  async list(prefix: string, after = "", isKnown?: (name: string) => boolean): Promise<readonly StoredObject[]> {
    const folder = folderIn(prefix);
    return await this.#found(folder, async () =>
      (await this.#names(folder, prefix)).filter((name) => name > after && !isKnown?.(name)).sort(),
    );
  }

  /** A folder can only be read whole. So this does as little as possible for each name that it leaves out. */
  async listEnds(prefix: string, count: number): Promise<readonly StoredObject[]> {
    const folder = folderIn(prefix);
    const start = prefix.slice(folder.length);
    return await this.#found(folder, async () => {
      const all = await readdir(join(this.address, folder)).catch(noneIfMissing);
      const names = all.filter((name) => name.startsWith(start) && !name.endsWith(partial)).sort();
      const from = names.findIndex((name) => isDated(name, start)) + count;
      const to = names.findLastIndex((name) => isDated(name, start)) + 1 - count;
      return names.toSpliced(from, Math.max(0, to - from)).map((name) => folder + name);
    });
  }

  async lookUp(names: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>> {
    const asked = names.slice(0, maxLookedUp);
    const found = await this.#found(folderIn(names[0] ?? ""), async () => asked);
    const byName = new Map(found.map((object) => [object.name, object]));
    return new Map(asked.map((name) => [name, byName.get(name)]));
  }

  /** The files of these names that exist. */
  async #found(folder: string, names: () => Promise<readonly string[]>): Promise<readonly StoredObject[]> {
    const action = `cannot list ${join(this.address, folder.slice(0, -1))}`;
    try {
      const found = await Promise.all((await names()).map((name) => this.#stat(name)));
      const objects = found.filter((one) => one !== undefined);
      if (objects.length === 0) await this.#checkMounted(action);
      return objects;
    } catch (error) {
      throw this.#error(action, error);
    }
  }

  async get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    const bytes = await this.#read(name, range, pace);
    if (name === configName && range === undefined) this.#config ??= Buffer.from(bytes);
    return bytes;
  }

  async #read(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    try {
      const path = join(this.address, name);
      if (pace) {
        const part = range && { start: range.offset, end: range.offset + range.length - 1 };
        return await gatherPaced(createReadStream(path, part), pace);
      }
      // With a path, this is one job for the thread pool. Through a handle it is four.
      if (range === undefined) return await readFile(path);
      await using file = await open(path);
      const { buffer, bytesRead } = await file.read(Buffer.alloc(range.length), 0, range.length, range.offset);
      return buffer.subarray(0, bytesRead);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw this.#error(`cannot read ${name}`, error);
      if (name !== configName) await this.#checkMounted(`cannot read ${name}`);
      throw objectMissing(this, name);
    }
  }

  async put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void> {
    const path = join(this.address, name);
    const folder = this.#writtenFolders.getOrInsertComputed(dirname(path), (folderPath) => ({
      prepare: sharedRounds(() => this.#prepareFolder(folderPath, name !== withinSite(name))),
      sync: sharedRounds(() => syncDirectory(folderPath)),
    }));
    try {
      const access = await folder.prepare();
      const prepare = access && ((file: FileHandle) => giveAccess(file, access));
      // An empty file, such as a receipt, cannot be seen in part. So it needs no staging and no flush of its own.
      const isEmpty = bytes.length === 0 && !prepare;
      const isNew = await (isEmpty
        ? createEmpty(path)
        : createWhole(path, pace ? pacedParts(bytes, pace) : bytes, prepare));
      if (!isNew) throw objectExists(this, name);
      await folder.sync();
      if (name === configName) this.#config ??= Buffer.from(bytes);
    } catch (error) {
      throw this.#error(`cannot write to ${dirname(path)}`, error);
    }
  }

  /** Creates the folder if it is missing, and returns the access for a new file unless that is the default. */
  async #prepareFolder(path: string, isInSite: boolean): Promise<DiskAccess | undefined> {
    const isNew = !(await isDirectory(path));
    // Check after the lookup, so that an unmount between the two cannot make an existing folder look new.
    await this.#checkMounted(`cannot write to ${path}`);
    if (isNew) await makeDirectory(path);
    const access = await accessOf(this.address);
    if (isNew) await giveFolderAccess(path, access);
    // The folder of a site may be new too.
    if (isNew && isInSite) await giveFolderAccess(dirname(path), access);
    // Best effort: what is left only takes space.
    await this.#tidy(path).catch(() => {});
    return (await isDefaultAccess(path, access)) ? undefined : access;
  }

  async delete(name: string): Promise<void> {
    await this.#checkMounted(`cannot delete ${name}`);
    await unlink(join(this.address, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return;
      const failure = this.#error(`cannot delete ${name}`, error);
      if (error.code !== "EACCES" && error.code !== "EPERM") throw failure;
      throw deletionRefused(this, name, `permission denied (${error.code})`, failure.hint);
    });
  }

  /** Returns the file system's time, which may come from another host. */
  async now(): Promise<Date> {
    const path = join(this.address, `${randomBytes(8).toString("hex")}${partial}`);
    try {
      await this.#checkMounted(`cannot write to ${this.address}`);
      if (this.#config === undefined) await makeDirectory(this.address);
      await (await open(path, "wx", 0o600)).close();
      return (await stat(path)).mtime;
    } catch (error) {
      throw this.#error(`cannot write to ${this.address}`, error);
    } finally {
      await rm(path, { force: true }).catch(() => {});
    }
  }

  /**
   * Throws FILE_SYSTEM if the directory no longer holds the repository that this store opened. A bare mount point would
   * accept writes that the next mount hides, and would make every object look deleted.
   */
  async #checkMounted(action: string): Promise<void> {
    if (this.#config === undefined) return;
    const config = await readFile(join(this.address, configName)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw this.#error(action, error);
      return undefined;
    });
    if (config?.equals(this.#config)) return;
    const state = config
      ? "now contains a different repository or a damaged config file"
      : "no longer contains a repository";
    throw new RelightError("FILE_SYSTEM", `${action}: ${this.address} ${state}`, { hint: checkMountHint });
  }

  /** The message may become an alarm, so it has plain words and no name of a temporary file. */
  #error(what: string, error: unknown): RelightError {
    const cause = (error instanceof RelightError ? error.cause : error) as NodeJS.ErrnoException | undefined;
    const [code, reason] = describeErrno(cause?.errno ?? 0) ?? [];
    if (code === undefined && error instanceof RelightError) return error;
    const mine = `Grant the user running Relight (uid ${process.getuid?.() ?? "unknown"}) access to ${this.address} and its contents.`;
    const hints: Readonly<Record<string, string>> = {
      EACCES: mine,
      EPERM: mine,
      EROFS: "Mount the repository volume read-write.",
      EDQUOT:
        "Raise the disk quota first, because pruning also writes to the repository. Then delete old snapshots and prune to free up space.",
      ENOSPC: "Free up disk space or expand the repository volume.",
    };
    const message = `${what}: ${code === undefined ? cause?.message : `${reason} (${code})`}`;
    return new RelightError("FILE_SYSTEM", message, { cause, hint: hints[code ?? ""] });
  }

  /** Removes what killed writers left in a folder. */
  async #tidy(folder: string): Promise<void> {
    if (this.#tidied.has(folder)) return;
    this.#tidied.add(folder);
    for (const name of (await readdir(folder)).filter((one) => one.endsWith(partial))) {
      const path = join(folder, name);
      const age = await stat(path).then(
        ({ mtimeMs }) => systemClock.now() - mtimeMs,
        () => 0,
      );
      if (age > abandonedMs) await rm(path, { recursive: true, force: true });
    }
  }

  /** The names of the files in a folder and below it that begin with `prefix`. `folder` is empty or ends with a slash. */
  async #names(folder: string, prefix: string): Promise<readonly string[]> {
    const entries = await readdir(join(this.address, folder), { withFileTypes: true }).catch(noneIfMissing);
    const wanted = entries.filter(({ name }) => (folder + name).startsWith(prefix) && !name.endsWith(partial));
    // The folders of a volume's own, such as lost+found, are often closed to us.
    const folders = wanted.filter((entry) => entry.isDirectory() && !isSystemEntry(entry.name));
    const below = prefix.includes("/") ? [] : folders.map(({ name }) => this.#names(`${folder}${name}/`, prefix));
    const files = wanted.filter((entry) => entry.isFile()).map(({ name }) => folder + name);
    return files.concat(...(await Promise.all(below)));
  }

  async #stat(name: string): Promise<StoredObject | undefined> {
    try {
      const found = await stat(join(this.address, name));
      return found.isFile() ? { name, bytes: found.size, modified: found.mtime } : undefined;
    } catch (error) {
      // It was deleted since it was listed.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }
}

/** Returns false if the name is taken. Throws the errors of the file system. */
async function createWhole(
  path: string,
  content: Uint8Array | AsyncIterable<Uint8Array>,
  prepare: ((file: FileHandle) => Promise<void>) | undefined,
): Promise<boolean> {
  const staged = join(dirname(path), `${randomBytes(8).toString("hex")}${partial}`);
  try {
    await writeDurably(staged, content, prepare);
    return await placeNewFile(staged, path);
  } finally {
    await unlink(staged).catch(() => {});
  }
}

/** Like {@link createWhole}. */
const createEmpty = (path: string): Promise<boolean> =>
  writeFile(path, "", { flag: "wx", mode: 0o600 }).then(
    () => true,
    (error: NodeJS.ErrnoException) => (error.code === "EEXIST" ? false : Promise.reject(error)),
  );

const folderIn = (name: string): string => name.slice(0, name.lastIndexOf("/") + 1);

function describeErrno(errno: number): readonly [code: string, reason: string] | undefined {
  // Node's error map has no entry for EDQUOT.
  return errno === -constants.errno.EDQUOT ? ["EDQUOT", "disk quota exceeded"] : getSystemErrorMap().get(errno);
}

function noneIfMissing(error: unknown): never[] {
  if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
  throw error;
}
