import { join } from "node:path";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { scratchDirectory } from "../system/files/scratch-directory.ts";
import { archiveHead } from "./archive-head.ts";
import { packSnapshot } from "./pack-snapshot.ts";
import type { StoredStream } from "./read-backup.ts";
import { storeFiles } from "./store-directory.ts";
import { unpackTgz } from "./tgz.ts";

export interface OpenedArchive extends AsyncDisposable {
  /** Its `archive` is a snapshot that a server accepts. */
  readonly stored: StoredStream;
}

/**
 * Prepares an archive for a restore: converts a .tgz of the older CLI, or a copy of a server's files, into a snapshot.
 * Reads the configuration from inside the archive if there is none next to it.
 */
export async function openArchive(stored: StoredStream): Promise<OpenedArchive> {
  if (stored.container === "s2") return { stored: described(stored), [Symbol.asyncDispose]: async () => {} };
  const { path: directory, [Symbol.asyncDispose]: remove } = await scratchDirectory();
  const dispose = async (): Promise<void> => await remove();
  try {
    const archive = join(directory, "stream.tar.s2");
    const { bytes, stream } =
      stored.container === "tgz"
        ? await unpackTgz(stored.archive, archive)
        : await packSnapshot(await storeFiles(stored.archive), stored.archive, archive);
    return {
      stored: described({ ...stored, archive, archiveBytes: bytes, container: "s2", stream: stream || stored.stream }),
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}

function described(stored: StoredStream): StoredStream {
  const inside = stored.config ? undefined : archiveHead(stored.archive).stream;
  if (!inside) return stored;
  const { config, created } = inside;
  return { ...stored, stream: inside.name, config: config as StreamConfig, created };
}
