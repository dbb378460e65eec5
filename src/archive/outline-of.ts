import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { RelightError } from "../errors.ts";
import {
  type ArchiveOutline,
  findArchiveIndex,
  outlineArchive,
  type ReadAnywhere,
} from "../formats/archive/archive-outline.ts";
import type { Kernels } from "../formats/kernels/kernels.ts";

/** The {@link outlineArchive} of a file. */
export function outlineOf(path: string, kernels: Kernels): ArchiveOutline | undefined {
  return withFile(path, (file) => outlineArchive(file, kernels));
}

/** {@link findArchiveIndex} for a file. Throws errors of the file system, and ARCHIVE_DAMAGED if the file shrinks. */
export function readArchiveIndex(path: string, kernels: Kernels): ReturnType<typeof findArchiveIndex> {
  return withFile(path, (file) => findArchiveIndex(file, kernels));
}

function withFile<Result>(path: string, use: (file: ReadAnywhere) => Result): Result {
  const source = openSync(path, "r");
  let buffer = new Uint8Array(1024 * 1024);
  try {
    const read = (at: number, length: number): Uint8Array => {
      if (length > buffer.length) buffer = new Uint8Array(length);
      const bytes = buffer.subarray(0, length);
      for (let have = 0; have < length;) {
        const count = readSync(source, bytes, have, length - have, at + have);
        if (count === 0) throw new RelightError("ARCHIVE_DAMAGED", "the file was truncated while it was being read");
        have += count;
      }
      return bytes;
    };
    return use({ size: fstatSync(source).size, read });
  } finally {
    closeSync(source);
  }
}
