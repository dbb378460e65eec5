import type { CheckingEvent } from "../../archive/prove-archive.ts";
import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";
import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import type { AccountInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { RestoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { ConsumerMoves } from "../../repository/restores/consumer-move.ts";
import type { Alignment } from "../../source/merge/align.ts";
import type { MergedConsumer } from "../../source/merge/merge-consumers.ts";
import type { LeftOut } from "../../source/merge/merge-histories.ts";
import type { RemovedAgain } from "../../source/merge/within-limits.ts";
import type { Context } from "../../system/context.ts";
import type { Choices, IfExists } from "./choices.ts";
import type { KeysPlan } from "./keys-plan.ts";
import type { SubjectAccess } from "./plain-publishes.ts";
import type { PlannedRedeliveries } from "./plan-redeliveries.ts";
import type { TailPlan } from "./plan-tail.ts";
import type { ResolvedTarget, StreamAddress } from "./stream-address.ts";

export type { IfExists };

/** The choices, with the clock that tells a plan the time. */
export interface RestoreOptions extends Choices, Pick<Context, "clock"> {}

/** The server and the account before the restore. */
export interface RestoreTarget {
  /** Of the servers that may get a stream, which the connected server need not be. */
  readonly version: ServerVersion;
  /** The same for a stream that is pinned to one cluster of a supercluster. */
  readonly versionByCluster?: ReadonlyMap<string, ServerVersion> | undefined;
  /** True for a server that is in a cluster. */
  readonly clustered: boolean;
  /** Default: the user may use all subjects. */
  readonly access?: SubjectAccess | undefined;
  /** The clusters of the account's domain, if the system account has listed them. */
  readonly clusters?: ReadonlySet<string> | undefined;
  /** The clustered servers of the account's domain that responded to the system account. */
  readonly hosts?: readonly Host[] | undefined;
  /** Where the streams of this restore go, by the names that they get. */
  readonly resolved?: ReadonlyMap<string, ResolvedTarget> | undefined;
  readonly account: AccountInfo;
  /** All streams of the account that answer. */
  readonly streams: readonly StreamInfo[];
  /** Streams of the account that exist but do not answer. */
  readonly missing: readonly string[];
  /** Streams that the same run creates or replaces, by name. */
  readonly coming?: ReadonlyMap<string, StreamConfig>;
  /** Streams that killed restores left half-made, as notes say; their configurations do not show it. */
  readonly halfMade?: readonly RestoreLeftover[];
  /** These are in neither `streams` nor `missing`, but they still take room. */
  readonly leftovers?: Leftovers;
  /** What the fullest server can still reserve on disk after the run. Only the system account can tell. */
  readonly unreservedBytes?: number | undefined;
  /** The streams of the run that have no room for an archive beside all reservations: see `shareQuota`. */
  readonly tight?: ReadonlySet<string> | undefined;
  readonly maxPayload: number;
}

/** By name, what killed restores have left and no publisher has used. Undefined: no server answers for it. */
export type Leftovers = ReadonlyMap<string, StreamInfo | undefined>;

export interface RestoreSource {
  readonly config: StreamConfig;
  readonly facts: ArchiveFacts;
  /** No archive is sent unchanged, so the restore may choose its format. */
  readonly isStreamed?: boolean | undefined;
  /** A v1 transfer is nearly complete. Saving disk space is no reason to restart it, and a merge cannot. */
  readonly isSentAsV1?: boolean | undefined;
  /** Consumers in `facts` that the restore has to add to the archive, because only the manifest has them. */
  readonly unarchived?: readonly string[] | undefined;
  /** Messages older than the planned `max_age`, now or within a minute. */
  readonly expired: number;
  /** Ms since 1970. */
  readonly now?: number;
  /** Messages that the stream drops because its consumers have acknowledged them. */
  readonly acknowledged?: number | undefined;
  /** Why the messages cannot be published again. */
  readonly unpublishable?: Refusal | undefined;
  /** Whether any message has a `Nats-Msg-Id`. Undefined: the messages have not been checked. */
  readonly hasMessageIds?: boolean | undefined;
  /** The headers and payload of the largest message, in bytes. Undefined: the messages have not been checked. */
  readonly largestMessage?: number | undefined;
  /** What the backup records instead. The restore may leave that message out. */
  readonly largestStored?: number | undefined;
  /** The version of the server that made the backup, if the manifest says it. */
  readonly serverVersion?: string | undefined;
  /** The names of the live consumers that have workers. A swap looks after those. */
  readonly inUse?: readonly string[] | undefined;
}

/** A reason not to restore, and what the user can do about it. */
export interface Refusal {
  readonly code: string;
  readonly text: string;
  readonly hint: string;
}

/** Everything that a restore would do. `--dry-run` prints it, and `executeRestore` carries it out. */
export interface RestorePlan {
  readonly stream: string;
  /** Where the stream is restored. */
  readonly target?: StreamAddress | undefined;
  /** Where its backup was taken, if that is not the target. */
  readonly source?: StreamAddress | undefined;
  readonly action: "create" | "skip" | "replace" | "merge" | "refuse";
  /** The configuration that is sent. */
  readonly config: StreamConfig;
  readonly format: "v1" | "v2";
  /**
   * `as-is`: send the archive in its format. Messages of a repository count as v2.
   * `as-v1`: convert the archive to v1 while it is sent. The server stores v1 many times faster than v2, and keeps the
   * creation time. A v1 archive is rewritten without its deleted messages, which a server could bring back after a
   * restart.
   * `through-mirror`, `by-message`: for streams in memory, which servers before 2.15 cannot restore from an archive.
   * The server copies the messages from a temporary file stream, with their times, or Relight publishes them again.
   */
  readonly route: "as-is" | "as-v1" | "through-mirror" | "by-message";
  /** With `as-v1`: consumers to leave out or change, because the server would refuse them. */
  readonly consumerEdit: Pick<ConsumersPlan, "leaveOut" | "change"> & {
    /** All fields that `change` removes from any consumer. */
    readonly dropFields: readonly string[];
  };
  /** How the configuration differs from the backup's, and why. */
  readonly changes: readonly string[];
  readonly warnings: readonly string[];
  readonly refusals: readonly Refusal[];
  /**
   * Make the server rewrite the stored configuration after the restore: it has fields that this server cannot load
   * after a restart, or the server would lose the restored stream in a crash.
   */
  readonly settleConfig: boolean;
  readonly expected: {
    /** Messages in the archive. */
    readonly messages: number;
    /** With fewer messages than this, the restore has failed, whatever the server answered. */
    readonly atLeast: number;
    readonly firstSequence: number;
    readonly lastSequence: number;
    readonly streamLastSequence: number;
    readonly consumers: readonly string[];
  };
  /** With `create` and `replace`: how many messages each restored consumer may receive again. */
  readonly redeliveries?: readonly PlannedRedeliveries[] | undefined;
  /** With `--tail`, `--first-seq` or `--after`: how much is restored, and how much stays in the backup. */
  readonly tail?: TailPlan | undefined;
  /** With `--if-exists merge`. `expected` then describes the merged stream. */
  readonly merge?: MergePlan | undefined;
  /** Instead of `merge`, for a live bucket or object store. `expected` then describes it before the writes. */
  readonly keys?: KeysPlan | undefined;
  /** The live streams that copy from this one. `warnings` has a sentence about each. */
  readonly copies?: readonly PlannedCopy[];
  /** With `replace`: what leaves the live stream. Missing if that could not be read. */
  readonly leaving?: Leaving;
}

/** What a merge brings back, and what it keeps. */
export interface MergePlan {
  /**
   * What has become of the stream since the backup. `continued`: it is the same stream. `went-back`: it lost its last
   * messages, and may have given their sequences to others.
   */
  readonly found: "missing" | Alignment["relation"];
  /**
   * `swap`: the stream is deleted and built again. `append`: the lost messages are published at its end.
   * `reset`, only for the undo of a consumer: the server moves that, and the stream is not touched.
   */
  readonly way: "swap" | "append" | "reset";
  /** The consumers that go back to positions of their own. */
  readonly moved?: ConsumerMoves | undefined;
  /** False if the stream's settings rule an append out, or there is no live stream. */
  readonly mayAppend: boolean;
  /** The messages that come back. An append gives them new sequences, and these are the old ones. */
  readonly returning: MessageSpan;
  /** Those of them that were deleted while older messages stayed. Somebody may have meant that. */
  readonly deletedSingly: MessageSpan;
  /** Messages that the stream lacks, and that do not come back because they were not lost. */
  readonly leftOut: readonly (MessageSpan & Pick<LeftOut, "why">)[];
  /** Those of them that no backup of the stream has: they come from its mirrors, or from the origin of a mirror. */
  readonly fromCopies: readonly { readonly stream: string; readonly messages: number }[];
  /** How many messages the live stream has. They all stay. */
  readonly staying: number;
  /** Live messages that follow the returning ones under new sequences, which are higher `by` so much. */
  readonly renumbered: (MessageSpan & { readonly by: number }) | null;
  /** How many messages came after the backup, and are gone. Null: that cannot be known. */
  readonly inNoBackup: number | null;
  /** Messages of a work queue or an interest stream that are not restored, because its consumers may have finished them. */
  readonly consumed: number;
  /** Set with `consumed`: Relight cannot tell whether those messages were finished or purged. */
  readonly isUnclear?: true | undefined;
  readonly removedAgain: readonly RemovedAgain[];
  /** Ephemeral ones that get nothing are left out. */
  readonly consumers: readonly MergedConsumer[];
  /** The consumers whose clients wait for messages. A swap lets their pulls end before it blocks publishers. */
  readonly waiting: readonly string[];
  /** The settings in which the live stream differs from its backup. It keeps them. */
  readonly otherSettings: readonly string[];
  /** An estimate of how long publishers get errors. */
  readonly refusedSeconds: number;
  /** About how much more room each of its servers needs, at the most. */
  readonly roomBytes: number;
  /** In a cluster, the room on the servers' disks cannot be tested. */
  readonly isClustered: boolean;
}

/** Some messages. Both sequences are 0 if there is none. */
export interface MessageSpan {
  readonly messages: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
}

/** A mirror, or one source of a stream, that lives on while its origin is restored. It keeps all that it has. */
export interface PlannedCopy {
  readonly stream: string;
  readonly kind: "mirror" | "source";
  /** Which source it is: its origin, filters and destinations. */
  readonly source?: string;
  /** The last sequence of the origin that it has copied. */
  readonly seen: number;
  /** False: its last messages are gone or cannot be read, so `seen` is an estimate. */
  readonly isExact: boolean;
  /** It gets the messages of the restored stream from this sequence on. */
  readonly continuesAt: number;
  /** Set if a merge gives other sequences to messages that it has. True: it cannot be kept from copying them again. */
  readonly getsAgain?: boolean;
  /** The source gets this `opt_start_seq` until it has copied a message, because it would otherwise copy everything again. */
  readonly startSequence?: number;
  /** The source is detached for a moment, so that it continues at once. */
  readonly reconnects: boolean;
}

/** The live messages that the restored stream does not have. The safety backup keeps them. */
export interface Leaving {
  readonly messages: number;
  /** How many of them are neither in this backup nor in the newest one of the repository. */
  readonly notBackedUp: number;
  /** For a bucket: its keys or objects, and those whose current value leaves. `names` has the first 100 of these. */
  readonly keys?: {
    readonly live: number;
    readonly leaving: number;
    readonly notBackedUp: number;
    readonly names: readonly string[];
  };
}

/** Changes to the consumers of an archive. */
export interface ConsumersPlan {
  /** Consumers that would make the server refuse the whole stream. */
  readonly leaveOut: readonly { readonly name: string; readonly reason: string }[];
  /**
   * Removes unknown fields, which take the stream offline at the next start from 2.12 on, and corrects refused values.
   */
  readonly change: readonly ConsumerChange[];
  readonly warnings: readonly string[];
}

/** What a restore of one stream reports while it runs. */
export type StreamRestoreEvent =
  | CheckingEvent
  | { readonly kind: "planned"; readonly plan: RestorePlan }
  | { readonly kind: "safety-backup"; readonly stream: string; readonly directory: string }
  /** `because`: why the directory that the operator has named could not be written. */
  | { readonly kind: "safety-snapshot"; readonly stream: string; readonly because?: string | undefined }
  | { readonly kind: "sending"; readonly stream: string; readonly bytes: number; readonly totalBytes: number }
  /** All bytes were sent; the server creates the stream. */
  | { readonly kind: "finishing"; readonly stream: string }
  /** The leader has the whole stream; Relight waits for the other replicas. */
  | { readonly kind: "replicating"; readonly stream: string }
  /** A merge: publishers get errors from `blocking` until `opened`. */
  | { readonly kind: "blocking" | "opened" | "putting-back"; readonly stream: string }
  /**
   * Something that a person should know now, such as why nothing seems to happen. `status`: a short form for a progress
   * line, set if the notice is of no interest once the stream has moved on.
   */
  | { readonly kind: "notice"; readonly stream: string; readonly text: string; readonly status?: string }
  | { readonly kind: "put-back"; readonly stream: string; readonly directory: string };
