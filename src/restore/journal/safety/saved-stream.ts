import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import type { History } from "../../../source/merge/history.ts";

/** Where a live stream was saved. */
export type SavedPlace = { readonly directory: string } | { readonly snapshot: string };

/** A live stream in a safe place. Every message of it was read back. */
export interface SavedStream {
  readonly place: SavedPlace;
  readonly source: BackupSource;
  /** Set for a snapshot. */
  readonly entry?: StreamEntry | undefined;
  /** RFC 3339. */
  readonly created: string;
  readonly messages: number;
  /** Of its last message. */
  readonly lastSequence: number;
  readonly lastTime: string | null;
  readonly streamLastSequence: number;
  /** The first call reads an archive to its end. */
  history(): Promise<History>;
}

/** The fields of a result that name it. Pure. */
export const placeFields = (place: SavedPlace): { readonly safety?: string; readonly safetySnapshot?: string } =>
  "directory" in place ? { safety: place.directory } : { safetySnapshot: place.snapshot };

export const placeText = (place: SavedPlace): string =>
  "directory" in place ? place.directory : `snapshot ${place.snapshot}`;
