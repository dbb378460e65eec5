import { randomBytes } from "node:crypto";
import { link, open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { RelightError } from "../../errors.ts";
import { fileSystemError, fileSystemFailure } from "../../system/files/file-system-error.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { syncDirectory, writeDurably } from "../../system/files/staged-directory.ts";
import {
  type ByteRange,
  gatherPaced,
  objectExists,
  objectMissing,
  type Pace,
  pacedParts,
  type Store,
  type StoredObject,
} from "./store.ts";

/** The suffix of a file that is being written. Listings skip such files. */
const partial = ".partial";
/** A partial file of this age is abandoned: an active writer changes it more often. */
const abandonedMs = 24 * 3_600_000;

/** Objects as files in a directory. */
export class DiskStore implements Store {
  readonly address: string;
  readonly #tidied = new Set<string>();

  constructor(directory: string) {
    this.address = directory;
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    // Names have one slash at most.
    const folder = prefix.includes("/") ? dirname(`${prefix}x`) : "";
    try {
      const entries = await readdir(join(this.address, folder), { withFileTypes: true, recursive: folder === "" });
      const names = entries
        .filter((entry) => entry.isFile() && !entry.name.endsWith(partial))
        .map((entry) => relative(this.address, join(entry.parentPath, entry.name)).replaceAll("\\", "/"))
        .filter((name) => name.startsWith(prefix))
        .sort();
      const found = await Promise.all(names.map((name) => this.#stat(name)));
      return found.filter((one) => one !== undefined);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw fileSystemError(`cannot list ${this.address}`, error);
    }
  }

  async get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    try {
      await using file = await open(join(this.address, name));
      if (pace) {
        const part = range && { start: range.offset, end: range.offset + range.length - 1 };
        return await gatherPaced(file.createReadStream({ ...part, autoClose: false }), pace);
      }
      if (range === undefined) return await file.readFile();
      const { buffer, bytesRead } = await file.read(Buffer.alloc(range.length), 0, range.length, range.offset);
      return buffer.subarray(0, bytesRead);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw fileSystemError(`cannot read ${name}`, error);
      throw objectMissing(this, name);
    }
  }

  async put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void> {
    const path = join(this.address, name);
    const staged = join(dirname(path), `${randomBytes(8).toString("hex")}${partial}`);
    try {
      await makeDirectory(dirname(path));
      await this.#tidy(dirname(path));
      await writeDurably(staged, pace ? pacedParts(bytes, pace) : bytes);
      // Unlike a rename, a link never replaces an existing file.
      await link(staged, path);
      await syncDirectory(dirname(path));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EEXIST") throw objectExists(this, name);
      throw error instanceof RelightError ? error : fileSystemError(`cannot write ${path}`, error);
    } finally {
      await rm(staged, { force: true }).catch(() => {});
    }
  }

  async delete(name: string): Promise<void> {
    await rm(join(this.address, name), { force: true }).catch(fileSystemFailure(`cannot delete ${name}`));
  }

  /** Returns the file system's time, which may come from another host. */
  async now(): Promise<Date> {
    const path = join(this.address, `${randomBytes(8).toString("hex")}${partial}`);
    try {
      await makeDirectory(this.address);
      await (await open(path, "wx", 0o600)).close();
      return (await stat(path)).mtime;
    } catch (error) {
      throw fileSystemError(`cannot write ${path}`, error);
    } finally {
      await rm(path, { force: true }).catch(() => {});
    }
  }

  /** Removes what killed writers left in a folder. */
  async #tidy(folder: string): Promise<void> {
    if (this.#tidied.has(folder)) return;
    this.#tidied.add(folder);
    for (const name of (await readdir(folder)).filter((one) => one.endsWith(partial))) {
      const path = join(folder, name);
      const age = await stat(path).then(
        ({ mtimeMs }) => Date.now() - mtimeMs,
        () => 0,
      );
      if (age > abandonedMs) await rm(path, { force: true });
    }
  }

  async #stat(name: string): Promise<StoredObject | undefined> {
    try {
      const { size, mtime } = await stat(join(this.address, name));
      return { name, bytes: size, modified: mtime };
    } catch (error) {
      // It was deleted since it was listed.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }
}
