import { RelightError } from "../../errors.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { findRepublishedTwins, findTwins, type TwinOptions, type Twins } from "./find-twins.ts";
import { type History, mayShareContent } from "./history.ts";
import { placeMessages } from "./place-messages.ts";
import type { Shifts } from "./shifts.ts";

/** Where the messages of two histories are in the merged stream. A message that both have gets one place. */
export interface Alignment {
  /**
   * `continued`: the newer one goes on where the older one ends. `went-back`: they share their first messages, and then
   * gave the same sequences to other messages. `created-anew`: they share nothing.
   */
  readonly relation: "continued" | "went-back" | "created-anew";
  /** The older one moves only to where an earlier merge has moved its messages, or to make room for older ones. */
  readonly older: Shifts;
  readonly newer: Shifts;
  /** The first sequence of the newer one after what they share. */
  readonly fork: number;
  /** They were written at the same time, so the times of the merged stream do not ascend. */
  readonly overlapsInTime: boolean;
}

/** An alignment, with the messages of the older history that the newer one has. Sets are in the older one's sequences. */
export interface Match extends Alignment {
  readonly present: SequenceRanges;
  /** The part of `present` that is there as an appended copy, or as the original of one. */
  readonly appended: SequenceRanges;
  /** The part of `present` that is there in another order. It has no place of its own. */
  readonly elsewhere: SequenceRanges;
  /** The twins were recognised by sequence and content, because a restore has changed their times. */
  readonly isByContent: boolean;
}

export interface AlignOptions extends TwinOptions {
  /** A restore has made the newer one, so it may continue the older one whatever its creation time says. */
  readonly isRestored?: boolean | undefined;
  /** A restore may have published the messages again, which gave them new times. */
  readonly mayHaveNewTimes?: boolean | undefined;
  /** Messages that get new sequences follow after this one. */
  readonly after?: number | undefined;
  /** The newer one has had the merge of another backup. */
  readonly hasOtherMerge?: boolean | undefined;
  /** The shifts of the last backup in the older one, if the newer one continues it. They apply if no message is shared. */
  readonly inherited?: Shifts | undefined;
  /** It is a mirror or source, or has one. Those can follow only a renumbering of the stream's end. */
  readonly hasCopies?: boolean | undefined;
}

/**
 * Finds what two histories share, and where their messages go in the merged stream.
 *
 * Throws RESTORE_REFUSED if a copy could not follow the result or a restore has hidden the identities, and what the
 * sources throw.
 */
export async function align(older: History, newer: History, options: AlignOptions = {}): Promise<Match> {
  const { mayHaveNewTimes, isRestored, inherited, signal } = options;
  const { stream } = newer.source;
  const byTime = await findTwinsOnce(older, newer, options);
  const byContent = mayHaveNewTimes && byTime.runs.length === 0 && (await findRepublishedTwins(older, newer, signal));
  const twins = byContent ? { ...byContent, present: byContent.present.union(byTime.present) } : byTime;
  const places = await placeMessages(older, newer, twins);
  if (places.movesInside && options.hasCopies) throw copiesCannotFollow(stream);
  const { last, overlapsInTime } = places;
  const shifts = inherited && last === 0 && !overlapsInTime ? inherited : places.newer;

  const isSameStream = last > 0 || isRestored || isSameTime(older, newer);
  const listed = newer.sequences.above(last).first || newer.lastSequence + 1;
  // Messages that consumers take from a live queue meanwhile are listed, but show no rollback.
  const readable = twins.read.above(last).first || newer.lastSequence + 1;
  const lastOlderPlace = places.older.place(older.sequences.last);
  const fork = isSameStream && shifts.place(readable) > lastOlderPlace ? readable : listed;
  const olderEnd = places.older.place(older.lastSequence);
  const goesOn = shifts.place(fork) > lastOlderPlace && shifts.place(newer.lastSequence) >= olderEnd;
  const sameStreamRelation = goesOn ? "continued" : "went-back";
  const relation = isSameStream ? sameStreamRelation : "created-anew";

  const isUnknown = mayHaveNewTimes && (isRestored || options.hasOtherMerge) && last === 0 && newer.sequences.count > 0;
  // The merge of another backup can move these messages beyond their old end, where they look like a continuation.
  const mayHaveMoved = relation === "went-back" || options.hasOtherMerge;
  // The restore may have read another backup, as when two losses are undone in turn. Then no content is shared.
  if (isUnknown && mayHaveMoved && (await mayShareContent(older, newer, signal))) throw unrecognisable(stream);

  const further = relation === "continued" ? 0 : Math.max(olderEnd, options.after ?? 0) + 1 - shifts.place(fork);
  const newerShifts = shifts.with(fork, further);
  // A job that was listed at the place of a backed-up one, and finished before it could be read, was not lost.
  const vanished = newerShifts.placeAll(newer.sequences.difference(twins.read));
  return {
    relation,
    fork,
    overlapsInTime,
    older: places.older,
    newer: newerShifts,
    present: twins.present.union(places.older.placedIn(vanished, older.sequences)),
    appended: byTime.appended,
    elsewhere: twins.present.difference(places.anchors),
    isByContent: Boolean(byContent),
  };
}

/** A plan aligns the same pair several times, and each join reads a live stream in full. */
const knownTwins = new WeakMap<History, WeakMap<History, Twins>>();

async function findTwinsOnce(older: History, newer: History, options: TwinOptions): Promise<Twins> {
  const byNewer = knownTwins.getOrInsert(older, new WeakMap());
  const twins = byNewer.get(newer) ?? (await findTwins(older, newer, options));
  byNewer.set(newer, twins);
  return twins;
}

const isSameTime = ({ description: one }: History, { description: other }: History): boolean =>
  Date.parse(one.created ?? "") === Date.parse(other.created ?? "");

const sideBySideHint = (stream: string): string =>
  `A merge could create duplicates. Restore the backup to a separate stream (restore command, ${Flag.ifExists} side-by-side), then accept the loss: ${shellCommand`relight release ${stream}`}`;

const copiesCannotFollow = (stream: string): RelightError =>
  new RelightError(
    "RESTORE_REFUSED",
    `the merge would renumber messages in the middle of "${stream}", which mirrors and sources cannot follow`,
    { context: { stream }, hint: sideBySideHint(stream) },
  );

const unrecognisable = (stream: string): RelightError =>
  new RelightError(
    "RESTORE_REFUSED",
    `cannot tell whether "${stream}" already contains the messages in this backup, because an earlier restore changed their timestamps`,
    {
      context: { stream },
      hint: sideBySideHint(stream),
    },
  );
