import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig, StreamState } from "../../jetstream/api-types.ts";
import type { FollowedScope } from "../packs/pack-writer.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { type StreamEntry, wasMissing } from "../snapshots/snapshot.ts";
import type { MessageMark, Segment, StoredConsumer } from "../snapshots/stream-record.ts";

/** A state of a stream, as its leader reported it. */
export interface SeenState {
  /** When the leader was asked, by the store's clock; RFC 3339. Every message from before is in the chain. */
  readonly at: string;
  /** The stream changed between these times, in ms by the server's clock. */
  readonly from: number;
  readonly to: number;
  readonly state: StreamState;
  /** The last sequence that belongs to this state. Later ones may have been read already. */
  readonly through: number;
  readonly gone: SequenceRanges;
  /** Set if `gone` lacks what was deleted since the state with this last sequence. */
  readonly exactThrough?: number | undefined;
  /** Only what has changed. */
  readonly config?: StreamConfig | undefined;
  readonly consumers?: readonly StoredConsumer[] | undefined;
  readonly consumersGone?: readonly string[] | undefined;
  /**
   * The number of the chain's first change with acknowledgements whose results the log may still lack. Undefined: there
   * is none, or an earlier release has written the state.
   */
  readonly uncoveredFrom?: number | undefined;
  /** Set if no stream was left out. A stream without changes in the log was then quiet, and not unfollowed. */
  readonly scope?: FollowedScope | undefined;
}

/** Why the server no longer confirms a chain. */
export interface ChainEnd {
  /** For people. */
  readonly reason: string;
  /** The server has certainly lost messages of the chain, and uses their sequences again. */
  readonly wentBack?: true | undefined;
  /** When the leader last confirmed the chain, by the store's clock; RFC 3339. Earlier releases did not write it. */
  readonly confirmedAt?: string | undefined;
}

/** One step in the history of a stream: see docs/design/following.md. */
export interface Change<Stored = Segment> {
  readonly account: string;
  readonly stream: string;
  readonly created: string;
  readonly chain: string;
  readonly number: number;
  /** The `at` of the chain's last state, or the time of the backup that the chain starts at. */
  readonly previous: string;
  /** The last sequence that was read before. */
  readonly after: number;
  readonly came: SequenceRanges;
  /** The messages of `came`, unless the snapshot `heldBy` has them. */
  readonly segments: readonly Stored[];
  readonly heldBy?: string | undefined;
  /** Of the last messages that the chain has read. */
  readonly marks: readonly MessageMark[];
  readonly seen?: SeenState | undefined;
  /** Only in a chain's last change. Its `seen` adds the messages that were read to the last state that the leader reported. */
  readonly end?: ChainEnd | undefined;
}

/** A tombstone: retention has removed a stream's changes from an object. Without it, the stream would look quiet. */
export interface ExpiredChanges {
  readonly account: string;
  readonly stream: string;
  /** The {@link timeOfChange} of the first and of the last one. */
  readonly from: string;
  readonly until: string;
}

/** By the store's clock; RFC 3339. A change without a state happened after this time. */
export const timeOfChange = ({ seen, previous }: Pick<Change, "seen" | "previous">): string => seen?.at ?? previous;

export type SeenChange = Change & { readonly seen: SeenState };

export const isSeen = (change: Change): change is SeenChange => change.seen !== undefined;

/** A follower and a backup each read the store's clock. Their times may be in the wrong order by less than this. */
export const marginMs = 5_000;

/**
 * Whether the last backups are newer than all changes of an object, so that `latest` does not need it. A stream that
 * `last` lacks counts as released. Pure.
 */
export const isOutrun = (
  { until }: { readonly until: number },
  changes: readonly Change[],
  last: ReadonlyMap<string, StreamEntry>,
): boolean =>
  changes.every((change) => {
    const entry = last.get(keyOf(change));
    if (entry === undefined || Date.parse(entry.takenAt) >= until + marginMs) return true;
    // The last backup of a stream that is gone is its last followed state.
    return wasMissing(entry) && entry.lastSequence >= (change.seen?.through ?? 0);
  });
