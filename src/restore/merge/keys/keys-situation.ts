import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { KeyRevision, KeysPlan, PlannedKey } from "../../plan/keys-plan.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import type { DeleteMarker, DetectedDeletion } from "./deletion-extent.ts";
import type { KeySelection } from "./key-selection.ts";

/** The input of `planKeys`. A "key" is a key of a KV bucket, or the name of an object. */
export interface KeysSituation {
  readonly kind: BucketKind;
  readonly info: StreamInfo;
  readonly live: BucketContents;
  /** Oldest first. */
  readonly backups: readonly BucketContents[];
  /** The point in time to revert to. Undefined: only lost keys are restored. */
  readonly to: Date | undefined;
  /** With `to`: only this key is reverted, and only to this revision. */
  readonly revision?: KeyRevision | undefined;
  /** The mass deletions to undo. */
  readonly deletions?: readonly DetectedDeletion[] | undefined;
  /** More backups from around those deletions. They supply values only for the deleted keys. */
  readonly evidence?: readonly BucketContents[] | undefined;
  /** The delete markers of all keys. Default: those in the contents. */
  readonly markers?: readonly DeleteMarker[] | undefined;
  /** The writes that the bucket's mirrors received after the backups, or after the point in time. */
  readonly mirrors?: readonly BucketContents[] | undefined;
  /** The backups may be from another installation, so their revisions cannot be compared with the live ones. */
  readonly isForeign?: boolean | undefined;
  /** The live bucket was created before that of a backup, as on an old disk. Their revisions are not comparable then. */
  readonly predatesBackup?: boolean | undefined;
  /** A restore rebuilt the bucket after the point in time, so its sequences say nothing about that time. */
  readonly isRestoredSince?: boolean | undefined;
  readonly selection: KeySelection;
  /** Counts of the keys that a first pass found to need no write. The contents omit those keys. */
  readonly settled?: Pick<KeysPlan, "unchanged" | "newer" | "rewritten"> | undefined;
  /** The server's clock, in nanoseconds since 1970. */
  readonly now: bigint;
  readonly maxPayload: number;
}

/** An old entry, and where its value is. */
export interface OldEntry {
  readonly entry: BucketEntry;
  readonly from: BucketContents;
}

/** One planned change. It is separate from `KeysPlan`, because no output may contain the fingerprints of values. */
export interface KeyWrite {
  readonly planned: PlannedKey;
  readonly live: BucketEntry | undefined;
  /** The value to write. Undefined: the key is to be deleted. */
  readonly old: OldEntry | undefined;
}
