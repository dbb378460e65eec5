import type { PackObject } from "../packs/pack-objects.ts";
import type { PackWriter } from "../packs/pack-writer.ts";
import type { Store } from "../store/store.ts";
import type { ExpiryReader } from "./expiry-notes.ts";
import type { Shard } from "./shard.ts";
import type { Snapshot } from "./snapshot.ts";
import type { TimeCorrections } from "./time-corrections.ts";

export type { PackObject };

export type PieceWriter = Pick<PackWriter, "add" | "finish" | "storedBytes"> & Partial<Pick<PackWriter, "isLean">>;

export interface SnapshotName {
  readonly id: string;
  /** The object's name. */
  readonly name: string;
  /** The time in its id, unless a wrong clock gave that and it was corrected. */
  readonly time: Date;
  /** Set if it lists only the streams of this shard. */
  readonly shard?: Shard | undefined;
}

export interface WantedSnapshots {
  /** Allows a cheaper listing that omits old snapshots. It has at least the last `newestRuns`. */
  readonly newest?: boolean | undefined;
  /** With `newest`: about how many are wanted, if that is more. */
  readonly atLeast?: number | undefined;
}

/** A new time for a snapshot. */
export interface Move {
  readonly name: SnapshotName;
  readonly time: Date;
}

/** Provides what is needed to order snapshots that a wrong clock has dated, and stores the corrected times. */
export interface SnapshotOrder {
  /** When the repository was made. */
  readonly created: Date;
  /** As of the last listing of snapshots. */
  readonly corrections: TimeCorrections;
  /** The backups that per-stream retention has removed, as of the last listing of snapshots. */
  readonly expiry: Pick<ExpiryReader, "isPerStream" | "backups" | "notes">;
  /** The snapshot as it was written. Undefined if it cannot be read. */
  stored(name: SnapshotName): Promise<Snapshot | undefined>;
  /** The newest time that a server gave to a stream or message of the snapshot, in ms. It was made after that. */
  serverTime(name: SnapshotName): Promise<number>;
  /** Stores new times for snapshots, and those that the last listing has found. Throws the store's errors. */
  correct(moves: readonly Move[]): Promise<void>;
}

/** Keeps evidence of snapshots, so that one cannot vanish unnoticed. */
export interface Witness {
  /**
   * Call it when a snapshot is stored. It ignores the store's errors. This host remembers only the highest id, so
   * `remember` can be false for the others of a batch.
   */
  confirm(id: string, options?: { readonly remember?: boolean }): Promise<void>;
  /**
   * Returns the ids of the snapshots that this host misses in the last listing, and records them if it may. It makes no
   * request if the listing has the newest snapshot that this host knows. `newestReceipts` costs one more listing, and
   * also works on a host that knows none. Throws the store's errors.
   */
  check(options?: { readonly newestReceipts?: boolean }): Promise<readonly string[]>;
}

/** The part of a repository that runs and prunes use: its lists of objects and its metadata. */
export interface Catalogue {
  readonly store: Pick<Store, "list" | "listEnds" | "lookUp" | "delete" | "now" | "renewLocks" | "history" | "asOf">;
  /** The only way to delete a snapshot, a hold or a pack. src/architecture.test.ts lists who may use it. */
  readonly deleting: Pick<Store, "delete">;
  /** The same site, including the snapshots that are set aside: hidden, because other servers stored them as this site. */
  readonly withSetAside: Catalogue;
  /** Without it, the times of snapshots are never corrected. */
  readonly timeline?: SnapshotOrder;
  /** Without it, snapshots get no receipts. */
  readonly witness?: Witness;
  packs(): Promise<readonly PackObject[]>;
  /** Oldest first. */
  snapshots(wanted?: WantedSnapshots): Promise<readonly SnapshotName[]>;
  /** Leaves out the backups that had expired at the last listing. Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
  readSnapshot(name: SnapshotName): Promise<Snapshot>;
  /** Makes a run visible, and returns the object's name. All packs of the snapshot must already be durable. */
  writeSnapshot(snapshot: Snapshot): Promise<string>;
  /** The JSON in a small object. Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
  readNote(name: string): Promise<unknown>;
  writeNote(name: string, content: object): Promise<void>;
  /** Locks earlier releases out of this site, for good. Call it before anything depends on retention per stream. */
  enablePerStreamRetention(): Promise<void>;
  messageWriter(): PieceWriter;
  recordWriter(): PieceWriter;
}
