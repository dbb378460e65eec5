import { RelightError } from "../errors.ts";

/** A position in an archive. */
export interface ArchivePlace {
  /** Name of the entry: a path in a tar, a name in a NATSARC1 archive. */
  readonly entry?: string;
  /** Offset in the whole decoded archive. */
  readonly offset: number;
}

/** Returns the error for damage in an archive: `<entry>: <what> (at offset <decoded offset> ...)`. */
export function damaged(what: string, place: ArchivePlace, cause?: unknown): RelightError {
  const prefix = place.entry === undefined ? "" : `${place.entry}: `;
  return new RelightError(
    "ARCHIVE_DAMAGED",
    `${prefix}${what} (at offset ${place.offset} of the decompressed archive)`,
    {
      context: { ...place },
      cause,
    },
  );
}
