import { createReadStream, createWriteStream } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { RelightError } from "../errors.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import { S2Encoder } from "../formats/s2/s2-encoder.ts";
import { tarPadding } from "../formats/tar/tar-header.ts";
import { tarEnd, tarFileHeader } from "../formats/tar/tar-writer.ts";

/** A file of a stream's directory. */
export interface KeptFile {
  /** Its name within that directory. */
  readonly name: string;
  readonly size: number;
  readonly path: string;
}

/**
 * Makes a snapshot that servers accept from the files of a stream's directory. `source`: their origin, for error
 * messages. Throws BACKUP_INVALID if they are not the files of a stream, ARCHIVE_DAMAGED, FILE_SYSTEM.
 */
export async function packSnapshot(
  given: readonly KeptFile[],
  source: string,
  target: string,
): Promise<{ bytes: number; stream: string }> {
  const meta = given.find((file) => file.name === "meta.inf");
  if (!meta) {
    throw new RelightError("BACKUP_INVALID", `${source} is not a stream directory: meta.inf not found`, {
      context: { path: source },
    });
  }
  const stream = streamName(await readFile(meta.path, "utf8"), source);
  const files = given.toSorted(
    (a, b) => place(a.name) - place(b.name) || blockNumber(a.name) - blockNumber(b.name) || (a.name < b.name ? -1 : 1),
  );
  await pipeline(Readable.from(snapshotOf(files)), createWriteStream(target, { flags: "wx" }));
  return { bytes: (await stat(target)).size, stream };
}

/** The order of a server's own snapshot: configuration, blocks, index, consumers. */
function place(name: string): number {
  if (name === "meta.inf") return 0;
  if (name === "meta.sum") return 1;
  if (name === "msgs/index.db") return 3;
  if (name.startsWith("msgs/")) return 2;
  return 4;
}

function blockNumber(name: string): number {
  const match = /^msgs\/(\d+)\.(blk|idx|fss)$/.exec(name);
  // The index of a block comes right before it.
  return match ? Number(match[1]) + (match[2] === "blk" ? 0.5 : 0) : 0;
}

async function* snapshotOf(files: readonly KeptFile[]): AsyncGenerator<Uint8Array> {
  const encoder = new S2Encoder();
  for (const { name, size, path } of files) {
    yield* encoder.push(tarFileHeader({ name, size }));
    if (size > 0) {
      for await (const piece of createReadStream(path, { highWaterMark: 1024 * 1024 })) yield* encoder.push(piece);
    }
    yield* encoder.push(new Uint8Array(tarPadding(size)));
  }
  yield* encoder.push(tarEnd());
  yield* encoder.end();
}

function streamName(text: string, source: string): string {
  const name = jsonIn<{ name?: unknown } | null>(text)?.name;
  if (typeof name === "string") return name;
  throw new RelightError("ARCHIVE_DAMAGED", `${source}: meta.inf does not contain a stream name`, {
    context: { path: source },
    hint: "Create a stream with the same name and settings on any server, then copy its meta.inf and meta.sum into this directory.",
  });
}
