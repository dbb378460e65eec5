import { RelightError } from "../errors.ts";
import type { StoredStream } from "./read-backup.ts";

/**
 * Throws ARCHIVE_DAMAGED if the number of messages differs from the manifest: the archive may have been replaced by
 * another valid one.
 */
export function sameAsProven({ archive, manifest }: StoredStream, messages: number): void {
  if (!manifest || manifest.content.messages === messages) return;
  throw new RelightError(
    "ARCHIVE_DAMAGED",
    `${archive} has ${messages} messages, but had ${manifest.content.messages} when it was verified`,
    { context: { path: archive } },
  );
}
