import type { PackWriter } from "./pack-writer.ts";
import type { Snapshot } from "./snapshot.ts";
import type { Store, StoredObject } from "./store/store.ts";

export type PieceWriter = Pick<PackWriter, "add" | "finish" | "storedBytes">;

export interface PackObject extends StoredObject {
  /** Its name without "packs/". */
  readonly id: string;
}

export interface SnapshotName {
  readonly id: string;
  /** The object's name. */
  readonly name: string;
  readonly time: Date;
}

/** The part of a repository that runs and prunes use: its lists of objects and its metadata. */
export interface Catalogue {
  readonly store: Pick<Store, "list" | "delete" | "now" | "renewLocks">;
  packs(): Promise<readonly PackObject[]>;
  /** Oldest first. */
  snapshots(): Promise<readonly SnapshotName[]>;
  /** Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
  readSnapshot(name: SnapshotName): Promise<Snapshot>;
  /** Makes a run visible, and returns the object's name. All packs of the snapshot must already be durable. */
  writeSnapshot(snapshot: Snapshot): Promise<string>;
  /** The JSON in a small object. Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
  readNote(name: string): Promise<unknown>;
  writeNote(name: string, content: object): Promise<void>;
  messageWriter(): PieceWriter;
  recordWriter(): PieceWriter;
}
