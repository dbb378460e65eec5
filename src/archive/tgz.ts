import { createReadStream, createWriteStream } from "node:fs";
import { mkdtemp, open, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import { RelightError } from "../errors.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { S2Decoder } from "../formats/s2/s2-decoder.ts";
import { endTarEntry, nextTarEntry } from "../formats/tar/tar-reader.ts";
import { Window } from "../formats/window.ts";
import { fileSystemError } from "../system/files/staged-directory.ts";
import { type KeptFile, packSnapshot } from "./pack-snapshot.ts";

/**
 * Turns a proven v1 snapshot into a gzip tar of the same files, named relative to the stream's directory:
 * `tar -xzf stream_S.tgz -C <store_dir>/jetstream/$G/streams/S` puts them where a stopped server finds them.
 * Throws FILE_SYSTEM, ARCHIVE_DAMAGED.
 */
export async function packTgz(snapshot: string, target: string): Promise<void> {
  try {
    await pipeline(
      Readable.from(decoded(snapshot)),
      createGzip({ level: 6 }),
      createWriteStream(target, { flags: "wx", mode: 0o600, flush: true }),
    );
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall) throw fileSystemError(`cannot write ${target}`, error);
    throw error;
  }
}

async function* decoded(path: string): AsyncGenerator<Uint8Array> {
  const window = new Window(Kernels.create());
  const decoder = new S2Decoder(window);
  for await (const piece of createReadStream(path, { highWaterMark: 1024 * 1024 })) {
    const bytes = piece as Uint8Array;
    for (let at = 0; at < bytes.length;) {
      at += decoder.push(bytes.subarray(at));
      if (window.length === 0) continue;
      yield window.slice(0, window.length).slice();
      window.consume(window.length);
    }
  }
  decoder.end();
}

/** This is also true with --salvage. */
const hint = "Use another backup. Relight cannot recover data from a damaged .tgz file.";

/**
 * Converts a .tgz of the older CLI, which contains a stream's directory, into a snapshot that servers accept: with the
 * files in the right order, without directories and path prefixes, and with nothing after the end of the tar.
 *
 * Throws ARCHIVE_DAMAGED (the gzip or the tar), BACKUP_INVALID (not a stream's directory), FILE_SYSTEM.
 */
export async function unpackTgz(source: string, target: string): Promise<{ bytes: number; stream: string }> {
  const scratch = await mkdtemp(join(dirname(target), "files-"));
  try {
    const files = await unpackFiles(source, scratch);
    return await packSnapshot(files, source, target);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

async function unpackFiles(source: string, scratch: string): Promise<KeptFile[]> {
  const window = new Window(Kernels.create());
  const files: { name: string; size: number; path: string }[] = [];
  let ended = false;
  // The parser queues its output, which is written before the next piece is parsed.
  const queue: { path: string; bytes: Uint8Array }[] = [];
  function* parse(): Generator<void, void, void> {
    for (;;) {
      const entry = yield* nextTarEntry(window);
      if (!entry) return;
      const keep = entry.type === "0" || entry.type === "\0";
      const path = join(scratch, String(files.length));
      if (keep) {
        files.push({ name: entry.name, size: entry.size, path });
        queue.push({ path, bytes: new Uint8Array() });
      }
      for (let left = entry.size; left > 0;) {
        while (window.length === 0) yield;
        const count = Math.min(left, window.length);
        if (keep) queue.push({ path, bytes: window.slice(0, count).slice() });
        window.consume(count);
        left -= count;
      }
      yield* endTarEntry(window, entry);
    }
  }
  const parser = parse();
  try {
    for await (const piece of createReadStream(source).pipe(createGunzip())) {
      // Ignore everything after the end: GNU tar fills its last record with zeros.
      if (ended) continue;
      const bytes = piece as Uint8Array;
      const at = window.reserve(bytes.length);
      window.kernels.bytes.set(bytes, at);
      window.commit(bytes.length);
      ended = parser.next().done === true;
      await writeAll(queue.splice(0));
    }
  } catch (error) {
    if (error instanceof RelightError) throw error;
    const reason = error instanceof Error ? error.message : String(error);
    throw new RelightError("ARCHIVE_DAMAGED", `${source}: ${reason}`, {
      cause: error,
      context: { path: source },
      hint,
    });
  }
  if (!ended) {
    throw new RelightError("ARCHIVE_DAMAGED", `${source} is truncated: unexpected end of tar archive`, {
      context: { path: source },
      hint,
    });
  }
  return withoutFront(files, source);
}

async function writeAll(pieces: readonly { readonly path: string; readonly bytes: Uint8Array }[]): Promise<void> {
  for (let index = 0; index < pieces.length;) {
    const path = (pieces[index] as { path: string }).path;
    await using file = await open(path, "a", 0o600);
    for (; index < pieces.length && pieces[index]?.path === path; index++) {
      await file.appendFile((pieces[index] as { bytes: Uint8Array }).bytes);
    }
  }
}

/** Removes a common path prefix: `ORDERS/meta.inf` becomes `meta.inf`. */
function withoutFront(files: readonly KeptFile[], source: string): KeptFile[] {
  const [meta, ...others] = files
    .map((file) => file.name)
    .filter((name) => /(^|\/)meta\.inf$/.test(name) && !/(^|\/)obs\//.test(name))
    .sort((a, b) => a.length - b.length);
  const front = meta?.slice(0, -"meta.inf".length) ?? "";
  if (others.some((name) => !name.startsWith(front))) {
    throw new RelightError("BACKUP_INVALID", `${source} contains more than a single stream directory`, {
      context: { path: source },
      hint: "Extract the file, then pass the store directory to relight account restore.",
    });
  }
  return files
    .filter((file) => file.name.startsWith(front))
    .map((file) => ({ ...file, name: file.name.slice(front.length) }));
}
