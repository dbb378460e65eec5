import type { BucketKind } from "../../archive/read/bucket-content.ts";

/** What happens to one key or object. */
export interface PlannedKey {
  /** The key, or the name of the object. */
  readonly key: string;
  /**
   * `change-back`: it has another value now. `bring-back`: it has none. `delete`: it did not exist then. `expired`: its
   * lifetime is over, so it stays away. `impossible`: it is left alone, for `reason`.
   */
  readonly action: "change-back" | "bring-back" | "delete" | "expired" | "impossible";
  /** The live revision that the write expects; 0 if the bucket has no entry for the key. */
  readonly revision: number;
  /** When that revision was written: the current value, or a delete marker. RFC 3339. Absent if there is no entry. */
  readonly changedAt?: string | undefined;
  /** The old value. `writtenAt`: RFC 3339. */
  readonly value?: { readonly writtenAt: string; readonly bytes: number } | undefined;
  readonly reason?: string | undefined;
}

/** The one revision that a key or object is reverted to. */
export interface KeyRevision {
  readonly key: string;
  readonly sequence: number;
  /** RFC 3339 with nanoseconds. It tells apart the revisions of a recreated bucket. */
  readonly writtenAt: string;
  /** The start of the value, escaped. For an object: its digest. */
  readonly preview: string;
}

/** What is written into a live bucket or object store, which is never deleted or blocked. */
export interface KeysPlan {
  readonly stream: string;
  readonly kind: BucketKind;
  /** The moment to go back to, RFC 3339. Null: only what the bucket has no entry for comes back. */
  readonly to: string | null;
  /** Set if one key is reverted to a revision. `to` is then the time of that revision, rounded up. */
  readonly revision?: KeyRevision | undefined;
  /** Sorted by name. */
  readonly keys: readonly PlannedKey[];
  /** How many selected keys have the old value already. */
  readonly unchanged: number;
  /** How many selected keys stay as they are, because the bucket has another entry for them. */
  readonly newer: number;
  /** The backups are of another installation, so the bucket's entries may be older than theirs. */
  readonly isForeign?: true | undefined;
  /** Those of them that had another value in the last backup before the loss. `names` has the first 100. */
  readonly rewritten?: { readonly count: number; readonly names: readonly string[] } | undefined;
  /** The keys that get a value from between two losses of one incident, and had another one before it. */
  readonly fromIncident?: { readonly count: number; readonly names: readonly string[] } | undefined;
  /** Set if the bucket may have had writes that no backup has: the time of the backup before them, if that is known. */
  readonly unknownWrites?: { readonly since: string | null } | undefined;
  /** The durable consumers that went with the previous bucket of this name. The writes do not restore them. */
  readonly lostConsumers?: readonly string[] | undefined;
}

/** A key that the plan would have written, and that was left alone. */
export interface LeftKey {
  readonly key: string;
  /** `changed`: somebody wrote it after the plan was made. `failed`: it could not be written. */
  readonly outcome: "changed" | "failed";
  readonly reason: string;
}

/** What was written. The server has acknowledged each write. */
export interface KeysOutcome {
  readonly changedBack: number;
  readonly broughtBack: number;
  readonly deleted: number;
  /** Sorted by name. It includes the keys that the plan calls impossible. */
  readonly left: readonly LeftKey[];
}

export const isWrite = ({ action }: PlannedKey): boolean => action !== "expired" && action !== "impossible";

/** "key" or "object". */
export const entryWord = (kind: BucketKind): "key" | "object" => (kind === "objects" ? "object" : "key");

export const byKey = (a: { readonly key: string }, b: { readonly key: string }): number => (a.key < b.key ? -1 : 1);
