import type { RelightError } from "../../errors.ts";
import type { Confirmation } from "../../repository/log/confirmations.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { EventContext } from "../../system/context.ts";
import type { RepositoryBackupOptions } from "../repository/backup-to-repository.ts";
import type { ConfirmSite } from "./confirmed-servers.ts";
import type { StreamPromise } from "./followed-account.ts";
import type { NoteOptions } from "./follower-notes.ts";
import type { WaitingStream } from "./waiting-snapshots.ts";
import type { Stall } from "./watchdog.ts";

export type Named = Pick<StreamEntry, "account" | "stream">;

export type FollowEvent =
  /** A stream has caught up and is followed from now on, or its promise has changed. */
  | ({ readonly kind: "following" } & Named & StreamPromise)
  /** A stream waits for a snapshot, which finds out what has happened to it. */
  | ({ readonly kind: "interrupted"; readonly reason: string } & Named)
  /** `what` is the operation that failed, such as "writing to the repository". The follower tries again. */
  | { readonly kind: "trouble"; readonly what: string; readonly error: RelightError; readonly stall?: undefined }
  /** The streams in `what` are behind, and have not moved. */
  | { readonly kind: "trouble"; readonly what: string; readonly error: RelightError; readonly stall: Stall }
  /** Purges may go undetected. Backups are not affected. */
  | { readonly kind: "warning"; readonly error: RelightError }
  /** `text` replaces the usual sentence about `what`. */
  | { readonly kind: "recovered"; readonly what: string; readonly stall?: Stall; readonly text?: string };

export interface FollowerOptions extends Omit<EventContext<FollowEvent>, "signal"> {
  readonly isWanted: (stream: Named) => boolean;
  /** Only streams of this shard are wanted. */
  readonly shard?: Shard | undefined;
  readonly expectPurges?: readonly string[] | undefined;
  /** Quiet streams are polled at least this often, as far as that takes at most a second for each thousand. */
  readonly pollWithinMs?: number | undefined;
  /** The RPO of a stream, by "ACCOUNT/STREAM", for the daily record. Default: a minute. */
  readonly rpoOf?: ((key: string) => number) | undefined;
  /** Gets all streams about every second, as far as they are durable. The next call waits for it. It must not reject. */
  readonly onConfirmed?: ((streams: readonly ConfirmedStream[]) => Promise<void>) | undefined;
  /** Makes a snapshot of streams that wait for one, and has the follower `learn` it. Without it, they only wait. */
  readonly snapshot?: ((streams: readonly string[], beside: Beside) => Promise<unknown>) | undefined;
  /** The snapshots after audit events share the follower's limit of concurrent snapshots. */
  readonly audit?: AuditedSnapshots | undefined;
  /** Nothing is read from a further server until this has resolved. Default: any server is the site. */
  readonly confirmSite?: ConfirmSite | undefined;
  /** Streams with more to read are left to the caller. */
  readonly maxSnapshotBytes?: number | undefined;
  /** Called once at the end: connects again, and tells of new accounts with `expect`. */
  readonly lookAtEnd?: ((signal: AbortSignal) => Promise<void>) | undefined;
  /** Without it, only this process learns of stalled streams. */
  readonly notes?: NoteOptions | undefined;
}

/** What audit events mean for the snapshots of single streams. */
export interface AuditedSnapshots {
  /** The streams that need a snapshot because of a recorded event, followed or not. */
  readonly waiting: readonly WaitingStream[];
  /** Whether an event of the stream is about to be recorded. A snapshot before that could not name the client. */
  isRecording(key: string): boolean;
}

/** The options of a backup that runs beside a follower. It reads only while the log has nothing to store. */
export interface Beside extends Pick<RepositoryBackupOptions, "giveWay" | "onRead" | "onResult"> {
  /** Aborted when the follower has ended, which is some seconds after it was told to. */
  readonly signal: AbortSignal;
}

export interface ConfirmedStream extends Confirmation {
  /** The time of its last state in the repository. */
  readonly changedAt: string;
}
