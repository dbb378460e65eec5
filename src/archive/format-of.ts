import { closeSync, openSync, readSync } from "node:fs";
import type { ReadArchive } from "../formats/archive/archive-sink.ts";
import { archiveFormat } from "../formats/edit/run-edit.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { natsarcMagic } from "../formats/natsarc/entry-head.ts";
import { firstLiteral } from "../formats/s2/first-literal.ts";
import { fileSystemError } from "../system/files/staged-directory.ts";

/** Detects the format from the first bytes of an archive, whatever its name. Throws ARCHIVE_DAMAGED, ARCHIVE_UNSUPPORTED, FILE_SYSTEM. */
export function formatOf(path: string): "v1" | "v2" {
  let format: "v1" | "v2" | undefined;
  readFrom(path, (bytes) => {
    // Fast path: a v2 archive starts with a magic number, which is stored uncompressed in the first block.
    const begin = new TextDecoder("latin1").decode(firstLiteral(bytes, natsarcMagic.length));
    if (begin === natsarcMagic) format = "v2";
    // No checksum has been verified here, so only the decoder can tell a newer magic from a damaged one.
    else if (begin.length === natsarcMagic.length && !begin.startsWith("NATS")) format = "v1";
    return false;
  });
  return format ?? archiveFormat((take) => readFrom(path, take), Kernels.create());
}

/** Kept between calls: a buffer for each of thousands of backups would pile up as garbage. */
let spare: Uint8Array | undefined;

/** Reads a file piece by piece until `take` returns false. Throws FILE_SYSTEM. */
export function readFrom(path: string, take: Parameters<ReadArchive>[0]): void {
  const buffer = spare ?? new Uint8Array(64 * 1024);
  spare = undefined;
  let file: number | undefined;
  try {
    file = openSync(path, "r");
    for (let bytes = 1; bytes > 0;) {
      bytes = readSync(file, buffer, 0, buffer.length, null);
      if (bytes > 0 && take(buffer.subarray(0, bytes)) === false) return;
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw fileSystemError(`cannot read ${path}`, error);
  } finally {
    spare = buffer;
    if (file !== undefined) closeSync(file);
  }
}
