import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { PieceWriter } from "../../repository/snapshots/catalogue.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import type { ExpectedDeletions } from "./expected-deletions.ts";
import type { MergeBudget } from "./merge-levels.ts";
import type { PackUsage } from "./pack-usage.ts";
import type { ProgressNotes } from "./progress-notes.ts";
import type { Positions } from "./read-positions.ts";
import type { RestoreWatch } from "./restore-watch.ts";

/** What the backup of one stream needs: the state of the run, and the session of the stream's account. */
export interface StoreContext extends Context {
  readonly session: Session;
  readonly repository: Repository;
  readonly run: Run;
  readonly progress: ProgressNotes;
  readonly account: string;
  /** Damaged and archived packs, which new records must not refer to. */
  readonly damaged: ReadonlySet<string>;
  /** Whether `verify` found a difference between a stream and this backup of it. */
  readonly isSuspect: (entry: StreamEntry) => boolean;
  readonly restores: RestoreWatch;
  /** The events that were recorded before the run asked the server anything. By "ACCOUNT/STREAM". */
  readonly auditEvents: ReadonlyMap<string, readonly AuditEvent[]>;
  /** The consumers of all streams that had any, from before the run read any stream. By "ACCOUNT/STREAM". */
  readonly positions: Map<string, Positions>;
  /** For the entries that the run makes: see `StreamEntry.isSafety`. */
  readonly isSafety?: true | undefined;
  /** See `RepositoryBackupOptions`. */
  readonly restoredFrom?: ReadonlyMap<string, readonly StreamEntry[]> | undefined;
  /** Segments of the stream's earlier backups, which are not stored again. */
  readonly restoredSegments?: readonly Segment[] | undefined;
  /** Every stored message is compared with the server once in this time. */
  readonly compareWithinMs: number;
  readonly packUsage: PackUsage;
  /** Without it, small segments are not merged. */
  readonly mergeBudget?: MergeBudget | undefined;
  /** Stores the new messages of large streams that delete only their oldest ones. */
  readonly lasting: PieceWriter;
  /** Set in a repack: the segments in these packs are read from the server, and go to this writer. */
  readonly leaving?: { readonly packs: ReadonlySet<string>; readonly writer: PieceWriter } | undefined;
  /** Names of streams whose messages are deleted on purpose. */
  readonly expectPurges: readonly string[];
  readonly deletions: ExpectedDeletions;
  /** When the run began, by the store's clock; RFC 3339. */
  readonly started: string;
  /** The time now, by that clock. */
  readonly now: () => string;
  /** Directory for snapshots of large streams. */
  readonly scratch: string;
}

/** The part that all accounts of a run share. */
export type RunContext = Omit<StoreContext, "session" | "account">;
