// A record is the stored description of one backup of one stream. Its field names must not change. Terms:
// - The "follower" is continuous backup. A "followed state" is a record plus a "chain" of changes from the follower's log.
// - A record "pins" the earlier records in `before`, which keeps their packs from being pruned. See needed-records.ts.
// - A "queue" is a stream that deletes acknowledged messages.

import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { FilteredCount } from "../../jetstream/ack-floor.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig, StreamState } from "../../jetstream/api-types.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { LoweredLimits, PositionCause } from "./finding.ts";
import { type SegmentOutline, withNeededOutlines } from "./segment-outline.ts";
import type { StreamEntry } from "./snapshot.ts";

/** A run of messages of one stream: entries of the v2 archive format, in ascending order. */
export interface Segment extends PiecePlace, SegmentOutline {
  readonly first: number;
  readonly last: number;
  /** The time of its first message, in seconds since 1970. */
  readonly firstTime: number;
  readonly messages: number;
  /** The size of the entries before compression. */
  readonly bytes: number;
  /** Keyed hash of the entries: the same messages have the same name. */
  readonly name: string;
  /** A copy of its messages without the chunks of objects, in the same pack. Read it with `metadataPieceOf`. */
  readonly metadata?: PiecePlace;
  /** Only in a followed state, never stored: the piece also has messages outside `first` to `last`, which do not count. */
  readonly isPart?: true;
}

/** Distinguishes a message from any other message with the same sequence. */
export interface MessageMark {
  readonly sequence: number;
  /** Keyed hash of the whole message. */
  readonly mark: string;
}

export interface StoredConsumer extends ConsumerInfo {
  /** Says which messages are unacknowledged, if that is known: the `o.dat` of a v1 archive, in base64. */
  readonly exactState?: string | undefined;
  /**
   * An earlier `exactState` whose acknowledgements still hold. It has its own key because earlier releases take
   * `exactState` for current. Read both with `storedState`.
   */
  readonly carriedState?: string | undefined;
  /** Set if its filter has changed while its ack floor was unset. */
  readonly beforeFilterChange?: FilteredCount | undefined;
  /** When a backup last requested a snapshot of a large stream for this consumer's state. RFC 3339. */
  readonly stateRequestedAt?: string | undefined;
}

/** One stream at one moment. */
export interface StreamRecord {
  readonly account: string;
  readonly stream: string;
  /** RFC 3339. */
  readonly takenAt: string;
  /** When the server reported `state`, by its own clock. Undefined before 2.10, and in records of earlier releases. */
  readonly serverTime?: string | undefined;
  /** When the server says that the stream was created. */
  readonly created: string;
  readonly serverVersion: string;
  /** The cluster that had it. Undefined for a single server, and in records of earlier releases. */
  readonly cluster?: string | undefined;
  readonly config: StreamConfig;
  readonly state: StreamState;
  readonly consumers: readonly StoredConsumer[];
  /** The consumers were asked when the stream had this sequence or a later one. Undefined: that is not known. */
  readonly consumersAfter?: number | undefined;
  /** Sorted by sequence. Segments may contain messages that have since been deleted. */
  readonly segments: readonly Segment[];
  /** The index pages that list some of these segments. They may list others, too. */
  readonly pages?: readonly IndexPage[] | undefined;
  /** The last sequence covered. The next run continues after it. */
  readonly through: number;
  /**
   * The backup before this one, by which a reader notices that retention has removed it. Null for a stream's first
   * backup. Undefined if that one was unreadable, and in records of earlier releases.
   */
  readonly previous?: Pick<StreamRecord, "created" | "through"> | null | undefined;
  /** The messages that the stream had at that moment. */
  readonly live: SequenceRanges;
  /**
   * Set if keys were overwritten faster than they could be read. `live` is then the state at this sequence, plus later
   * messages. A reader removes the values that those replaced.
   */
  readonly exactThrough?: number | undefined;
  /** Set if `live` may still list the old name of an object that was renamed after this sequence. */
  readonly renamedAfter?: number | undefined;
  /** The next run recognises the stream by these last messages, because servers can reuse sequences after a crash. */
  readonly marks: readonly MessageMark[];
  /** Of a bucket. A mass deletion is measured against it. */
  readonly keyLevel?: KeyLevel | undefined;
  /** The last time that limits were lowered, if that was lately. An undo goes back to before it. */
  readonly lowered?: LoweredLimits | undefined;
  /** The positions that consumers have lost lately, oldest first. An undo goes back to them. */
  readonly former?: readonly FormerConsumer[] | undefined;
  readonly narrowed?: readonly NarrowedFilter[] | undefined;
  /**
   * The stream's server process, if the backup was connected to its JetStream. A file stream has it only on a
   * standalone server. Earlier releases wrote it for memory streams only, and named the hub for those of a leaf node.
   */
  readonly serverId?: string | undefined;
  /** The last records before each loss or restore, newest first. They are kept until a person releases them. */
  readonly before: readonly EarlierStream[];
  /** Only in a followed state, never stored. */
  readonly followed?: FollowedPart | undefined;
}

/** A durable consumer as it was before it lost its position. Times are RFC 3339. */
export interface FormerConsumer {
  readonly name: string;
  readonly cause: PositionCause;
  readonly foundAt: string;
  readonly config: ConsumerConfig;
  readonly created: string;
  /** It had acknowledged all its messages up to this sequence. */
  readonly position: number;
  /** The last backup with that position. Undefined: no backup has the consumer from before it was ahead. */
  readonly backup?: string | undefined;
  /** The time of that backup's last message, by the server's clock. The position says nothing about later ones. */
  readonly lastTime?: string | undefined;
  /** That backup's first sequence, if above 1. The consumer may never have received the messages before it. */
  readonly firstSequence?: number | undefined;
  /** The ranges that this backup lacks between its first sequence and `position`, unless they are too many. */
  readonly gaps?: readonly (readonly [first: number, last: number])[] | undefined;
  /** Of an interest stream, which drops them with the consumer: how many messages up to `last` were waiting for it. */
  readonly backlog?: { readonly messages: number; readonly last: number } | undefined;
  /** The consumer that has the name next. */
  readonly next?: { readonly created: string; readonly start: ConsumerStart } | undefined;
  /** Written by earlier releases, and ignored: a count that has gone back with a disk bounds no duplicates. */
  readonly deliveries?: number | undefined;
  /** With the cause `ahead`: the stream is intact, but a server lost the consumer's state and restarted it further on. */
  readonly isStateLost?: true | undefined;
  /** Set if messages were pending. `position` is then only the ack floor. */
  readonly aboveFloor?: ProgressAboveFloor | undefined;
  /** How many messages after `position` the consumer had passed without receiving them, once a backup has counted. */
  readonly skipped?: number | undefined;
  /** With the cause `skipped`: the filters that it had meanwhile. It has received the messages that match them all. */
  readonly narrowFilters?: readonly (readonly string[])[] | undefined;
}

/** A consumer's filter has lost subjects. It skips their messages, which matters only if it regains them. */
export interface NarrowedFilter {
  /** The consumer in the last backup with the old filter. */
  readonly wide: Omit<FormerConsumer, "cause" | "foundAt">;
  /** Its last delivered sequence then, and its count of deliveries unless a restore may have changed that since. */
  readonly delivered: number;
  readonly deliveries: number | undefined;
  /** Each filter that backups have seen since, oldest first. */
  readonly filters: readonly (readonly string[])[];
  /** Its last delivered sequence in the first of those backups. */
  readonly since: number;
  /** RFC 3339. */
  readonly foundAt: string;
}

/** What a consumer with pending messages had done beyond its ack floor. */
export interface ProgressAboveFloor {
  readonly lastDelivered: number;
  /** Deliveries since the floor, including redeliveries. */
  readonly deliveries: number;
  readonly pendingCount: number;
  /** The server reported floor 0 instead of the consumer's start. */
  readonly isFloorUnset?: true | undefined;
  readonly beforeFilterChange?: FilteredCount | undefined;
  /** From the exact state: it had acknowledged all its messages up to `upTo`, except the runs in `pending`. */
  readonly exact?:
    | { readonly upTo: number; readonly pending: readonly (readonly [first: number, last: number])[] }
    | undefined;
}

/** The first message that a consumer was to get: by its sequence, or else by its time. */
export interface ConsumerStart {
  readonly sequence?: number | undefined;
  readonly time?: string | undefined;
  /** `time` is that of its creation. It has chosen its first message a moment later, in a cluster after an election. */
  readonly isEarly?: true | undefined;
}

/** What a follower has added to a backup. */
interface FollowedPart {
  /** The time of the backup's record; RFC 3339. */
  readonly since: string;
  /** All that was read since the backup, also what is gone again. */
  readonly came: SequenceRanges;
  /** New messages that this state may have had, and that were gone before they were read. */
  readonly missed: SequenceRanges;
  /**
   * A worker publishes a result and then acknowledges its input, but the log may record the acknowledgement first. While
   * that is possible, this has the state without those acknowledgements, and without later deletions.
   */
  readonly covered?: CoveredState | undefined;
}

interface CoveredState extends Pick<StreamRecord, "consumers" | "live"> {
  /** Messages that came and went since that state, before the follower read them. */
  readonly unread: SequenceRanges;
}

/** How many keys or objects a bucket has, and usually has. Times are RFC 3339. */
export interface KeyLevel {
  readonly keys: number;
  /** How many more subjects have only the marker of a deletion. */
  readonly markers: number;
  /** By how much both may be off, because a large bucket is not counted at each backup. */
  readonly error: number;
  /** The last sequence that the count covers. */
  readonly through: number;
  readonly usual: {
    readonly keys: number;
    /** The bucket was at that level from `since` until `seenAt`. */
    readonly since: string;
    readonly seenAt?: string | undefined;
    /** It has fallen back to that level from so many keys, and nobody has undone that. */
    readonly fellFrom?: number | undefined;
  };
  readonly fall?: KeyFall | undefined;
}

/** Deletions over one or more backups, between which the number of keys has not risen. */
export interface KeyFall {
  /** The lowest key count that a backup has seen during the fall. */
  readonly lowest?: number | undefined;
  /** The last backup before the fall. `keys` is its key count. */
  readonly backup: { readonly record: PiecePlace; readonly takenAt: string };
  readonly keys: number;
  readonly deleted: number;
  /** When a backup last found deletions. */
  readonly at: string;
  readonly isReported?: true | undefined;
}

/** A list of segments that several records share. */
export interface IndexPage {
  readonly copies: readonly PiecePlace[];
  readonly segments: readonly Segment[];
}

/** Stands for consecutive segments of an index page. */
export interface PageSlice {
  /** The copies of the page. */
  readonly page: readonly PiecePlace[];
  readonly from: number;
  readonly count: number;
  /** The stored size of these segments. */
  readonly length: number;
}

export const isSlice = (listed: Segment | PageSlice): listed is PageSlice => "page" in listed;

/** A record whose index pages were not read. */
export interface StoredRecord extends RecordHead {
  readonly listed: readonly (Segment | PageSlice)[];
}

/** A record without its list of segments. */
export type RecordHead = Omit<StreamRecord, "segments" | "pages">;

/** A pinned record: the last backup of the stream before a loss or a restore. */
export interface EarlierStream {
  readonly record: PiecePlace;
  readonly packs: readonly string[];
  /** The time of that record; RFC 3339. */
  readonly takenAt: string;
  /** True if the stream only lost messages. Otherwise another stream took its name, or its sequences. */
  readonly isContinued: boolean;
  /** What happened to the stream. */
  readonly reason: string;
  /** Set if a restore has changed the stream, and not an accident: the time of its record; RFC 3339. */
  readonly restoredAt?: string | undefined;
  /** When a backup added the pin, unless `restoredAt` dates it; RFC 3339. An idle stream's record can be much older. */
  readonly pinnedAt?: string | undefined;
  /** Set if the loss was found by a followed state: its chain, and its number in that. */
  readonly followed?: { readonly chain: string; readonly number: number } | undefined;
  /** Set if the loss is a mass deletion of keys or objects. */
  readonly deletion?:
    | {
        /** How many were deleted. */
        readonly keys: number;
        /** The last sequence that the backup after the deletion saw. */
        readonly upTo: number;
        /** The time of the last backup that was taken while the deletion was in progress. */
        readonly during?: string | undefined;
        /** Times around the start of the deletion, at which followed states have keys that no backup has. */
        readonly moments?: readonly string[] | undefined;
      }
    | undefined;
  /** Set if only audit events or the counters of a queue show the loss. */
  readonly purge?: AuditedPurge | undefined;
  /** A restart has emptied this stream in memory. Only the newest of such records is kept, and the first of a bucket's crash loop. */
  readonly isRestart?: true | undefined;
}

export interface AuditedPurge {
  /** The times of the first and the last purge, by the server's clock. Empty if only counters show them. */
  readonly at: readonly string[];
  /** If only counters show them: the time of the last state before each purge. */
  readonly states?: readonly string[] | undefined;
  /** The sequences that a queue still had afterwards, as `SequenceRanges.toBytes` in base64. */
  readonly survivors?: string | undefined;
  /** Set if only these subjects or patterns were purged. */
  readonly subjects?: readonly string[] | undefined;
  /** The time of a later state before the purge that only the log has. A restore of that state also ends the loss. */
  readonly followedAt?: string | undefined;
}

/**
 * The pinned record for each open loss, newest first. Its `takenAt` is replaced by the time in `beforeLosses`, which can be
 * later, because runs reuse the record of an unchanged stream.
 */
export const backupsBeforeLosses = (
  { beforeLosses = [] }: Pick<StreamEntry, "beforeLosses">,
  { before }: Pick<StreamRecord, "before">,
): readonly EarlierStream[] =>
  beforeLosses.flatMap((takenAt) => {
    const earlier = before.find((pinned) => pinned.takenAt <= takenAt);
    return earlier ? [{ ...earlier, takenAt }] : [];
  });

/** A followed state that also has the messages which were removed since `base`, the backup that it builds on. Pure. */
export const withRemovedMessages = (state: StreamRecord, base: StreamRecord): StreamRecord => ({
  ...state,
  live: base.live.union(state.followed?.came ?? state.live),
});

/** Whether the same sequence can mean different messages in two records of one name. */
export const isOtherBranch = (one: RecordHead, other: RecordHead): boolean =>
  replaces(one, other) || replaces(other, one);

const replaces = (later: RecordHead, earlier: RecordHead): boolean =>
  later.before.some(
    ({ isContinued, takenAt }) => !isContinued && takenAt >= (earlier.followed?.since ?? earlier.takenAt),
  );

/** Earlier versions fail on this line before they can misread a record with index pages. Their error shows 20 characters. */
const pagedLine = Buffer.from("Upgrade Relight\n");

/**
 * Encodes JSON, a line feed, and the live sequences. The sequences make up most of a large bucket's record. By default
 * the record lists every segment itself.
 */
export function encodeRecord(
  { live, pages: _pages, ...record }: StreamRecord,
  segments: StoredRecord["listed"] = withNeededOutlines(record.segments, record.config),
): Uint8Array {
  const isPaged = segments.some(isSlice);
  const stored = { format: "relight-stream", formatVersion: isPaged ? 2 : 1, ...record, segments };
  return Buffer.concat([...(isPaged ? [pagedLine] : []), Buffer.from(`${JSON.stringify(stored)}\n`), live.toBytes()]);
}

export function decodeRecord(bytes: Uint8Array): StoredRecord {
  const start = pagedLine.equals(bytes.subarray(0, pagedLine.length)) ? pagedLine.length : 0;
  const border = bytes.indexOf(10, start);
  const stored = JSON.parse(Buffer.from(bytes.subarray(start, border)).toString());
  const { format: _format, formatVersion: _version, segments: listed, ...record } = stored;
  return { ...record, listed, live: SequenceRanges.fromBytes(bytes.subarray(border + 1)) };
}

/** A record's segments, and both copies of its index pages. */
export const piecesOfRecord = ({
  segments,
  pages = [],
}: Pick<StreamRecord, "segments" | "pages">): readonly PiecePlace[] => [
  ...segments,
  ...pages.flatMap(({ copies }) => copies),
];

/** The packs that a pin of this record lists. They do not cover the record's own pins: see needed-records.ts. */
export const packsToPin = (record: Pick<StreamRecord, "segments" | "pages">): readonly string[] => [
  ...new Set(piecesOfRecord(record).map(({ pack }) => pack)),
];

/** The packs that a snapshot entry of this record lists: its own, and those of the records that it pins. */
export const packsOfRecord = (record: StreamRecord): readonly string[] => [
  ...new Set([...packsToPin(record), ...record.before.flatMap((pin) => [pin.record.pack, ...pin.packs])]),
];
