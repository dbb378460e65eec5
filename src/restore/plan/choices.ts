import type { FlagKey } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Limits } from "../../jetstream/limit-of.ts";
import type { Delivery } from "../../repository/restores/restore-records.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { Cut } from "../../source/read-edited.ts";
import type { StartChoice } from "../../source/tail/stream-start.ts";
import type { KeyRevision } from "./keys-plan.ts";

export type IfExists = "fail" | "skip" | "replace" | "merge" | "side-by-side";

/** What a restore was asked to do. It is plain data. Pass it on whole, so that no path can lose a choice. */
export interface Choices {
  readonly ifExists: IfExists;
  /** Only make the plans. An archive on disk is verified too. */
  readonly dryRun?: boolean | undefined;
  /** A dry run that writes nothing at all, and so does not test whether the repository takes a safety backup. */
  readonly isReadOnly?: boolean | undefined;
  /** Use this configuration instead of the backup's. */
  readonly config?: StreamConfig | undefined;
  /** Restore under this name. */
  readonly as?: string | undefined;
  /** Restore only some of the messages. */
  readonly cut?: Cut | undefined;
  /** Leave the older messages of each stream in the repository. */
  readonly start?: StartChoice | undefined;
  readonly replicas?: number | undefined;
  readonly cluster?: string | undefined;
  readonly tags?: readonly string[] | undefined;
  /** Discard the placement of the backup. `cluster` and `tags` still apply. */
  readonly dropPlacement?: boolean | undefined;
  readonly storage?: "file" | "memory" | undefined;
  /** Set `max_age` to "never" so that an old backup is not emptied at once. */
  readonly liftMaxAge?: boolean | undefined;
  /** The undo of lowered limits sets them back to these values. */
  readonly limits?: Limits | undefined;
  /** Remove the `inactive_threshold` of durable consumers, so that the server keeps them while they are idle. */
  readonly liftInactiveThreshold?: boolean | undefined;
  /** How many streams are restored at once. Default: eight small ones, or two large ones. Most replacements run alone. */
  readonly parallel?: number | undefined;
  /** Patterns of the streams that come back before the others, the most important first. */
  readonly first?: readonly string[] | undefined;
  /**
   * The directory that the operator has named for safety backups, which are not encrypted there. A merge uses it only
   * if the repository cannot be written. Default: the repository, or next to a backup directory.
   */
  readonly safetyDirectory?: string | undefined;
  /** A replacement from a repository ignores `safetyDirectory`. */
  readonly safetySnapshot?: boolean | undefined;
  /**
   * A merge publishes the lost messages at the end of a live stream, and does not swap it. Default: only where a swap
   * would renumber a work queue.
   */
  readonly append?: boolean | undefined;
  /** A merge: consumers go back and get old messages in order, also where that repeats messages that they have acknowledged. */
  readonly keepOrder?: boolean | undefined;
  /** A merge only puts this consumer back. */
  readonly consumer?: ConsumerUndo | undefined;
  /** A merge restores only these messages. */
  readonly missed?: MissedMessages | undefined;
  /** A merge of one bucket: the moment that a live one goes back to, and patterns of the keys or objects that are meant. */
  readonly bucket?:
    | {
        readonly to?: Date | undefined;
        readonly keys?: readonly string[] | undefined;
        readonly revision?: KeyRevision | undefined;
      }
    | undefined;
  /** A merge: messages of a work queue or an interest stream come back although its consumers may have had them all. */
  readonly evenIfConsumed?: boolean | undefined;
  /** A merge that finds nothing to bring back is recorded too, so that the loss ends. */
  readonly endsLoss?: boolean | undefined;
  /** The `backupAt` of each `Removal` that this merge undoes. */
  readonly removals?: readonly string[] | undefined;
  /** Nobody has asked for just this stream, so it is created also if all its messages have expired. */
  readonly isOfMany?: boolean | undefined;
  /** The caller restores the origins too, and makes sure that their copies continue where they were. */
  readonly withOrigins?: boolean | undefined;
}

/** A consumer, and the positions that it has lost. */
export interface ConsumerUndo {
  readonly name: string;
  /** Oldest first. Empty: it has lost none. */
  readonly former: readonly FormerConsumer[];
  /** The requested point in time; RFC 3339. Messages acknowledged after it are redelivered. */
  readonly at?: string | undefined;
  /** Further consumers of the stream, which are moved in the same swap. */
  readonly others?: readonly ConsumerUndo[] | undefined;
}

/** The messages that a consumer needs, and that its stream no longer has. */
export interface MissedMessages extends Delivery {
  /** The account of the stream. Its earlier backups may be those of an account that it has moved from. */
  readonly owner: string;
  /** Their sequences in the backups. */
  readonly runs: readonly (readonly [first: number, last: number])[];
  readonly subjects: readonly string[];
  /** An earlier run has delivered some of them, and its copies are gone. */
  readonly isRepeat?: boolean | undefined;
  /** The consumer has certainly never received this many of them. */
  readonly proven: number;
}

/** By choice: the flags that set it. */
export type ChoiceFlags = Readonly<Partial<Record<keyof Choices, readonly [FlagKey, ...FlagKey[]]>>>;

/** Every command that restores takes these flags, also the recovery of a cluster. */
export const flagsOfRecoveries: ChoiceFlags = {
  liftMaxAge: ["liftMaxAge"],
  liftInactiveThreshold: ["liftInactiveThreshold"],
  keepOrder: ["keepOrder"],
  safetyDirectory: ["safetyDir"],
};

/** The other commands also take those whose choices the plan of a recovery makes itself. */
export const flagsOfRestores: ChoiceFlags = {
  ...flagsOfRecoveries,
  append: ["append", "noAppend"],
  storage: ["storage"],
  replicas: ["replicas"],
  cluster: ["cluster"],
  tags: ["tag"],
  dropPlacement: ["dropPlacement"],
};

/** Whether the stream is to get other settings than it has. Pure. */
export const changesSettings = ({ config, replicas, cluster, tags, dropPlacement, storage }: Choices): boolean =>
  dropPlacement === true || (config ?? replicas ?? cluster ?? tags?.[0] ?? storage) !== undefined;

/** The limits that the stream gets, so that old messages fit. Pure. */
export const raisedLimits = ({ limits, liftMaxAge }: Pick<Choices, "limits" | "liftMaxAge">): Limits => ({
  ...limits,
  ...(liftMaxAge && { max_age: 0 }),
});
