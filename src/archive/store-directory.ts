import { readdir, readFile, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { RelightError } from "../errors.ts";
import { shellCommand } from "../hints/shell-command.ts";
import { isDirectory } from "../system/files/make-directory.ts";
import { isSystemEntry } from "../system/files/system-entries.ts";
import type { KeptFile } from "./pack-snapshot.ts";
import type { StoredStream } from "./stored-stream.ts";

/** Files of a stream's directory that are part of a snapshot. */
const wanted = /^(?:meta\.(?:inf|sum)|msgs\/(?:\d+\.(?:blk|idx)|index\.db)|obs\/[^/]+\/(?:meta\.(?:inf|sum)|o\.dat))$/;

/** Whether a directory with these files is the store of a stream. */
const isStreamStore = (names: readonly string[]): boolean => names.includes("meta.inf") && names.includes("msgs");

/**
 * Reads the streams in a copy of a server's store. `path` may be the directory of a stream, of an account, or the whole
 * store if only one account has streams. Empty: this is not a store. Throws BACKUP_INVALID if it is encrypted or has
 * several accounts.
 */
export async function readStore(path: string): Promise<readonly StoredStream[]> {
  const names = (await readdir(path)).filter((name) => !isSystemEntry(name));
  if (isStreamStore(names)) return [await readStreamStore(path, names)];
  if (names.includes("jetstream")) return await readStore(join(path, "jetstream"));
  if (names.includes("streams")) return await readStore(join(path, "streams"));
  const children = await Promise.all(names.map(async (name) => ((await isDirectory(join(path, name))) ? [name] : [])));
  const inside = await Promise.all(
    children.flat().map(async (name) => ({ path: join(path, name), names: await readdir(join(path, name)) })),
  );
  const streams = inside.filter((one) => isStreamStore(one.names));
  if (streams.length > 0) return await Promise.all(streams.map((one) => readStreamStore(one.path, one.names)));
  const accounts = inside.filter((one) => one.names.includes("streams") && basename(one.path) !== "$SYS");
  if (accounts.length <= 1) return accounts[0] === undefined ? [] : await readStore(accounts[0].path);
  throw new RelightError(
    "BACKUP_INVALID",
    `${path} is a nats-server store directory with streams from ${accounts.length} accounts`,
    {
      context: { path },
      hint: `Specify one account directory: ${accounts.map((one) => shellCommand`${one.path}`).join(", ")}`,
    },
  );
}

/** What to tell somebody who restores from `path`, if it is a store. Pure. */
export function storeNotes(path: string, streams: readonly StoredStream[]): readonly string[] {
  if (!streams.some(({ container }) => container === "store")) return [];
  return [
    `${path} is a copy of a nats-server store directory, not a backup. Messages may be missing if the server was running during the copy.`,
    `To convert the directory to a backup, run: ${shellCommand`relight archive convert ${path} OUT`}`,
  ];
}

async function readStreamStore(path: string, names: readonly string[]): Promise<StoredStream> {
  if (names.includes("meta.key")) {
    throw new RelightError("BACKUP_INVALID", `${path} is encrypted with the server's JetStream key`, {
      context: { path },
      hint: "Start nats-server with a copy of the entire store directory and its encryption key, then back up the stream from that server.",
    });
  }
  const files = await storeFiles(path);
  // A damaged meta.inf is reported when the stream is opened, so that it does not hide the other streams.
  const name: unknown = await readFile(join(path, "meta.inf"), "utf8")
    .then((text) => JSON.parse(text).name)
    .catch(() => undefined);
  return {
    stream: typeof name === "string" ? name : basename(path),
    path,
    archive: path,
    archiveBytes: files.reduce((sum, { size }) => sum + size, 0),
    container: "store",
    config: undefined,
    manifest: undefined,
  };
}

/** The files for a snapshot of the stream. */
export async function storeFiles(path: string): Promise<readonly KeptFile[]> {
  const entries = await readdir(path, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  const named = files.map((file) => ({ path: file, name: file.slice(join(path, "/").length).replaceAll("\\", "/") }));
  return await Promise.all(
    named
      .filter(({ name }) => wanted.test(name))
      .map(async (file) => ({ ...file, size: (await stat(file.path)).size })),
  );
}
