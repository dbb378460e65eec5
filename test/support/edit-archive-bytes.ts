import { outlineArchive, type ReadAnywhere } from "../../src/formats/archive/archive-outline.ts";
import type { EditTarget } from "../../src/formats/edit/archive-edit.ts";
import type { Obfuscator } from "../../src/formats/edit/obfuscator.ts";
import { type EditRan, type EditSpec, runEdit } from "../../src/formats/edit/run-edit.ts";
import { Kernels } from "../../src/formats/kernels/kernels.ts";

export interface EditBytes {
  readonly spec?: EditSpec;
  readonly target: EditTarget;
  readonly obfuscate?: Obfuscator;
  /** The size of the pieces in which the source is read. */
  readonly pieceBytes?: number;
  /** Trust the index of a v1 archive first. */
  readonly outline?: boolean;
  readonly lastAtStart?: number;
}

/** Makes an archive in memory readable for {@link outlineArchive}. */
export function readAnywhere(archive: Uint8Array, onRead?: (bytes: number) => void): ReadAnywhere {
  const read = (at: number, length: number): Uint8Array => {
    if (at < 0 || at + length > archive.length) throw new RangeError(`${length} bytes at ${at} of ${archive.length}`);
    onRead?.(length);
    return archive.slice(at, at + length);
  };
  return { size: archive.length, read };
}

/** Shared, as in a worker, because WebAssembly memory is slow to create and to free. */
const kernels = Kernels.create();

function emptied(): Kernels {
  kernels.reset();
  return kernels;
}

/** Edits an archive in memory. */
export function editArchiveBytes(
  archive: Uint8Array,
  { spec = {}, target, obfuscate, pieceBytes = 4096, outline = false, lastAtStart }: EditBytes,
): EditRan & { readonly archive: Uint8Array } {
  const pieces: Uint8Array[] = [];
  const ran = runEdit({
    read: (take) => {
      for (let at = 0; at < archive.length; at += pieceBytes) {
        if (take(archive.subarray(at, at + pieceBytes)) === false) return;
      }
    },
    spec,
    obfuscate,
    atStart: { lastSequence: lastAtStart, messages: undefined },
    target,
    output: { write: (piece) => pieces.push(piece.slice()) },
    kernels: emptied,
    outline: outline ? () => outlineArchive(readAnywhere(archive), emptied()) : undefined,
  });
  const result = Buffer.concat(pieces);
  if (ran.head) result.set(ran.head, 0);
  return { ...ran, archive: result };
}
