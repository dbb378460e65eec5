import { RelightError } from "../../errors.ts";
import { natsarcMagic } from "../natsarc/entry-head.ts";

/** The last character of the magic is the format's version. */
const family = natsarcMagic.slice(0, -1);

/**
 * The format of an archive with these first eight decoded bytes. A tar has no magic at its start, so other content
 * counts as v1. Throws ARCHIVE_UNSUPPORTED for a later version of v2, so pass only bytes whose checksum was right.
 */
export function formatOfMagic(bytes: Uint8Array): "v1" | "v2" {
  const magic = String.fromCharCode(...bytes);
  if (magic === natsarcMagic) return "v2";
  if (magic.startsWith(family)) throw newerFormat(`unknown format identifier ${JSON.stringify(magic)}`);
  return "v1";
}

/** The error for an archive that is intact as far as it was read. `sign`: what no known server writes. */
export const newerFormat = (sign: string): RelightError =>
  new RelightError("ARCHIVE_UNSUPPORTED", `the archive format is newer than this version of Relight supports: ${sign}`);
