// A history is plain data, so that it can be shrunk and saved. Every step is valid in every state: one that does not
// apply, such as a purge of a missing stream, does nothing.

export const serverVersions = ["2.10", "2.11", "2.12", "2.14", "2.15"] as const;

/** An account in one JetStream domain. SHOP has streams of the same names as APP, and LEAF is APP on the leaf node. */
export type Place = "APP" | "SHOP" | "LEAF";

export interface ConsumerSpec {
  readonly name: string;
  readonly policy: "all" | "new" | "last" | "last_per_subject" | "by_start_sequence" | "by_start_time";
  /** It gets only every second message. */
  readonly isFiltered?: boolean;
  readonly isInMemory?: boolean;
}

export interface StreamSpec {
  readonly place: Place;
  readonly name: string;
  readonly kind: "limits" | "workqueue" | "interest" | "kv" | "objects" | "mirror" | "source";
  /** For a mirror or a source: a stream of the same place. */
  readonly origin?: string;
  readonly isInMemory?: boolean;
  readonly isReplicated?: boolean;
  readonly isCompressed?: boolean;
  /** Its messages have 100 KB, so that it crosses the size thresholds of Relight and the servers. */
  readonly isLarge?: boolean;
  /** Overrides the size of the messages. */
  readonly payloadBytes?: number;
  readonly maxAgeSeconds?: number;
  readonly maxMessages?: number;
  /** It matches `expect_deletions`. */
  readonly isTenant?: boolean;
  /** The agent backs it up continuously. */
  readonly isFollowed?: boolean;
  readonly consumers: readonly ConsumerSpec[];
}

/** With the key names of the configuration file, and `keep_within` in days. */
export interface Rules {
  readonly keep_last?: number;
  readonly keep_daily?: number;
  readonly keep_within?: number;
}

export interface Policy {
  readonly global: Rules;
  /** By stream name. */
  readonly perStream: Readonly<Record<string, Rules>>;
}

export interface Setup {
  readonly topology: "single" | "cluster" | "leaf";
  /** One for each server. With a leaf, the hub's comes first. */
  readonly versions: readonly string[];
  /** In a cluster, the index of the only server that the contexts of Relight name. Default: they name all. */
  readonly entry?: number;
  readonly isEncrypted?: boolean;
  /** `max_payload` is 16 KB and subjects are long, which scales a large installation's API responses down. */
  readonly hasSmallPayloads?: boolean;
  readonly hasAgent?: boolean;
  readonly hasCopy?: boolean;
  /** `undo` lists the accidents after each backup. Older saved histories do without, which saves CI time. */
  readonly listsAccidents?: boolean;
  readonly policy: Policy;
  readonly streams: readonly StreamSpec[];
}

/** `stream` is "PLACE/NAME". `pick` selects one of the candidates that exist when the step runs. */
export type Step =
  ApplicationStep | RoutineStep | Accident | RelightStep | OperatorStep | PipelineStep | RepeatedAccident | FindingStep;

export type ApplicationStep =
  /** With `hasGaps`, every third message is deleted at once. In a KV bucket, all messages overwrite one key. */
  | { readonly do: "publish"; readonly stream: string; readonly count: number; readonly hasGaps?: boolean }
  /** A stuck worker leaves its first message unacknowledged. */
  | {
      readonly do: "work";
      readonly stream: string;
      readonly pick: number;
      readonly count: number;
      readonly isStuck?: boolean;
      /** So many of its last messages get a NAK with a delay of an hour. */
      readonly postpones?: number;
    }
  | { readonly do: "list-subjects"; readonly stream: string }
  /** Deletes one key, and removes the delete markers as `nats kv compact` does. */
  | { readonly do: "tidy-bucket"; readonly stream: string }
  | { readonly do: "tenant-leaves"; readonly stream: string }
  /** The application declares its streams and consumers. */
  | { readonly do: "start-application" };

export type RoutineStep =
  | { readonly do: "restart" | "upgrade"; readonly pick: number }
  | { readonly do: "elect" }
  /** A standalone server stores messages of 1 MB in the stream, and then restarts with a far lower `max_payload`. */
  | { readonly do: "lower-max-payload"; readonly stream: string }
  /** Backups are attempted while the servers or the repository are away. A long outage exceeds the agent's RPO. */
  | { readonly do: "outage"; readonly of: "nats" | "store"; readonly attempts: number; readonly isLong?: boolean }
  /** The agent stays down until the next backup. */
  | { readonly do: "stop-agent" }
  | { readonly do: "edit-policy"; readonly policy: Policy }
  | { readonly do: "skip-days"; readonly days: number }
  /** Waits until a short `max_age` has removed the messages. */
  | { readonly do: "expire" }
  /** Remembers the disks for a later "rollback". */
  | { readonly do: "copy-disks" };

export type Accident =
  /** With `keep`, so many of the newest messages stay. */
  | { readonly do: "purge"; readonly stream: string; readonly keep?: number }
  | { readonly do: "delete" | "flood" | "overwrite-keys" | "delete-keys"; readonly stream: string }
  /** A backup sees a lower `max_msgs`, and then the application restores its own. */
  | { readonly do: "lower-limit"; readonly stream: string }
  /** The server that `pick` selects, or with `isTotal` every server, returns with an empty disk. */
  | { readonly do: "lose-disk"; readonly pick: number; readonly isTotal?: boolean }
  /** The servers return with the disks of the last "copy-disks", or with those that the last "lose-disk" took. */
  | { readonly do: "rollback" | "disk-returns" }
  | { readonly do: "rename-account" }
  /** Deletes the packs that the last backup wrote. */
  | { readonly do: "lose-packs" };

/** What must page nobody. */
export type FindingStep =
  /** The application removes less than a tenth of a stream, and only what its consumers have finished. */
  | { readonly do: "trim"; readonly stream: string; readonly isPrefix: boolean }
  /** `pick` selects the message or the consumer. */
  | {
      readonly do: "remove-one" | "recreate-consumer" | "narrow-filter";
      readonly stream: string;
      readonly pick: number;
    }
  /** Runs the commands of the warnings about removed and skipped messages. */
  | { readonly do: "follow-warnings" };

/** An accident happens twice within seconds, with a backup in between, and the operator then recovers the stream. */
export interface RepeatedAccident {
  readonly do: "repeat-accident";
  readonly stream: string;
  readonly accident: "purge" | "delete";
  /** Whether the backup in between comes before the application's writes. */
  readonly middle: "at-once" | "after-writes";
  /** The application also writes after the second accident. */
  readonly isWrittenAgain?: boolean;
  readonly via: "undo" | "merge";
}

/** `reading`: the run has read the repository, but no stream. `commit`: only its snapshot is left to write. */
export type BackupPhase = "reading" | "commit";

export type RelightStep =
  /** With `stream`, only that stream is backed up. `purgesInConflict` is purged if the backup finds a site conflict. */
  | { readonly do: "backup"; readonly stream?: string; readonly purgesInConflict?: string }
  /** A backup begins, and waits until "end-slow-backup". The backups in between overlap it. */
  | { readonly do: "start-slow-backup"; readonly waitsBefore: BackupPhase }
  | { readonly do: "end-slow-backup" }
  /** What the follower has written since the last snapshot arrives only just before the next backup. */
  | { readonly do: "delay-log" }
  /** `stale-file`: with the flags and the file from before the last policy edit, beside an agent. */
  | { readonly do: "forget"; readonly using: "file" | "flags" | "stale-file" }
  | { readonly do: "copy" }
  /** Verifies a repository, and restores one of its backups on a spare server. */
  | { readonly do: "audit"; readonly pick: number; readonly of: "repository" | "copy"; readonly byTime?: boolean };

/** What the application does on the damaged streams while the commands of a recovery run. */
export interface Traffic {
  /** Publishers that wait for acknowledgements. */
  readonly hasTraffic?: boolean;
  /** Publishers that set no reply subject, as `nats pub` does. */
  readonly hasPlainPublishers?: boolean;
  readonly hasWorkers?: boolean;
  /** Workers that take a job before the first command, and acknowledge it after that command. */
  readonly hasSlowWorkers?: boolean;
}

/** The server `from` leads the meta group when a command starts, and `to` takes over in this phase of a swap. */
export interface Election {
  readonly from: number;
  readonly to: number;
  readonly phase: "block" | "deletion" | "transfer";
}

export type OperatorStep =
  /** Starts with the commands of the alarms, or with a command from the guide, and then runs what Relight prints. */
  | (Traffic & {
      readonly do: "recover";
      readonly via: "alarms" | "undo" | "merge" | "partial-merge" | "snapshot" | "cluster-apply" | "web";
      /** The stream of a partial merge. Default: all with `limits` retention that have lost messages. */
      readonly stream?: string;
      /** Each command has a dry run, and the plans of all interfaces are compared first. */
      readonly hasDryRun?: boolean;
      readonly election?: Election;
      /** The workers catch up, and the operator runs the same commands again. */
      readonly isRepeated?: boolean;
    })
  | { readonly do: "release" }
  /** Runs the commands of the warnings about expired backlogs. */
  | { readonly do: "deliver-missed" }
  /** Returns a stream to one of its backups: a bucket with `undo --at`, and others by replacement. */
  | { readonly do: "revert"; readonly stream: string; readonly pick: number };

/**
 * During a backup, a worker publishes a result to each of `outputs` in turn, and then acknowledges its input. The last
 * result refers to the ones before it. All these streams are then deleted, and restored from that backup.
 */
export interface PipelineStep {
  readonly do: "lose-pipeline";
  readonly stream: string;
  readonly consumer: string;
  readonly outputs: readonly string[];
}

export interface History {
  /** "SEED/NUMBER" of the history that it was planned as. */
  readonly origin: string;
  readonly setup: Setup;
  readonly steps: readonly Step[];
}

export const streamKey = ({ place, name }: Pick<StreamSpec, "place" | "name">): string => `${place}/${name}`;

export const isCopy = ({ kind }: StreamSpec): boolean => kind === "mirror" || kind === "source";
export const isQueue = ({ kind }: StreamSpec): boolean => kind === "workqueue" || kind === "interest";
export const isBucket = ({ kind }: StreamSpec): boolean => kind === "kv" || kind === "objects";

/** The start of a `by_start_sequence` consumer. */
export const startSequence = 3;

/** A `max_age` that "expire" waits for. Messages of such a stream can vanish during any step. */
export const shortMaxAgeSeconds = 3;
export const expiresQuickly = ({ maxAgeSeconds }: StreamSpec): boolean => maxAgeSeconds === shortMaxAgeSeconds;

/** Any amount of traffic fits, and no limit removes it. */
export const keepsEveryMessage = (stream: StreamSpec): boolean =>
  !stream.maxMessages && !expiresQuickly(stream) && !stream.isLarge && !stream.isTenant;

/** "publish stream=APP/S1 count=5". */
export const describeStep = ({ do: action, ...fields }: Step): string =>
  [
    action,
    ...Object.entries(fields).map(([name, value]) => `${name}=${JSON.stringify(value).replaceAll('"', "")}`),
  ].join(" ");

/** A stream as its leader has it. A message's id is in its payload, because a restore may change everything else. */
export interface StreamView {
  readonly created: string;
  /** JSON, without the server's own metadata. */
  readonly config: string;
  readonly lastSequence: number;
  /** Without the messages that have no id: delete markers and the descriptions of objects. */
  readonly messages: readonly MessageView[];
  /** With those. */
  readonly messageCount: number;
  readonly consumers: Readonly<Record<string, ConsumerView>>;
}

export interface MessageView {
  readonly id: number;
  readonly sequence: number;
  readonly subject: string;
  /** The payload or the header is not the one that was published. */
  readonly isCorrupt: boolean;
}

export interface ConsumerView {
  readonly created: string;
  readonly config: string;
  /** The ids that it has not received yet. */
  readonly backlog: readonly number[];
  /** The ids between its ack floor and its position, if any of them is unacknowledged. */
  readonly inFlight: readonly number[];
}

/** A publish during a command. One without an acknowledgement may have been stored too. */
export interface Attempt {
  readonly id: number;
  readonly subject: string;
  readonly isAcknowledged: boolean;
  /** It had no reply subject. */
  readonly isPlain?: boolean;
}

/** A job that a worker has finished during a command. */
export interface Receipt {
  readonly id: number;
  /** The server has answered the acknowledgement. */
  readonly isConfirmed: boolean;
}

/** By stream key. A stream that does not exist has no entry. */
export type World = ReadonlyMap<string, StreamView>;

export interface Violation {
  /** The number of the invariant in the README. 0: the simulation itself could not continue. */
  readonly invariant: 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7;
  /** Shrinking keeps this the same. */
  readonly code: string;
  readonly text: string;
  /** What had happened to the stream or the repository before. */
  readonly circumstances: readonly string[];
}
