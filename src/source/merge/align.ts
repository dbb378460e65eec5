import { RelightError } from "../../errors.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { History, Stamp } from "./history.ts";
import { firstFrom, firstSince, shifted } from "./history.ts";

/** Where the messages of two histories lie in the merged stream. A message that both have gets one place. */
export interface Alignment {
  /**
   * `continued`: the newer one goes on where the older one ends. `went-back`: they share their first messages, and then
   * gave the same sequences to other messages. `created-anew`: they share nothing.
   */
  readonly relation: "continued" | "went-back" | "created-anew";
  /** Is added to the sequences of the older one. Not 0 if an earlier merge has moved its messages. */
  readonly olderShift: number;
  /** The first sequence of the newer one after what they share. */
  readonly fork: number;
  /** Are added to the sequences of the newer one: before the fork, and from it on. */
  readonly sharedShift: number;
  readonly shift: number;
  /** They were written at the same time, so the times of the merged stream do not ascend. */
  readonly overlapsInTime: boolean;
}

export interface AlignOptions {
  /** The newer one is a restore of the older one, whatever its creation time says. */
  readonly isRestored?: boolean | undefined;
  /** A restore may have published the messages again, which gave them new times. */
  readonly mayHaveNewTimes?: boolean | undefined;
  /** Messages that get new sequences follow after this one. */
  readonly after?: number | undefined;
}

/** The last message of the newer history that belongs to the older one, and how far it has moved. */
type Shared = { readonly last: number; readonly moved: number } | "nothing" | "unrelated";

/**
 * Finds what two histories share. A message keeps its time through every restore and merge, so times identify messages
 * where sequences do not. Only a few messages are read.
 *
 * Throws RESTORE_REFUSED if they share messages in a way that one shift does not explain, and what the sources throw.
 */
export async function align(older: History, newer: History, options: AlignOptions = {}): Promise<Alignment> {
  const shared =
    (options.mayHaveNewTimes && (await sharedByContent(older, newer))) || (await sharedByTime(older, newer));
  const { last, moved } = typeof shared === "string" ? { last: 0, moved: 0 } : shared;
  const [olderShift, sharedShift] = [Math.max(0, moved), Math.max(0, -moved)];
  const fork = newer.sequences.above(last).first || newer.lastSequence + 1;
  const isSameStream = last > 0 || options.isRestored || isSameTime(older, newer);
  const goesOn =
    fork + sharedShift > older.sequences.last + olderShift &&
    newer.lastSequence + sharedShift >= older.lastSequence + olderShift;
  const relation = !isSameStream ? "created-anew" : goesOn ? "continued" : "went-back";
  const end = Math.max(older.lastSequence + olderShift, options.after ?? 0);
  const shift = relation === "continued" ? sharedShift : Math.max(sharedShift, end + 1 - fork);
  return { relation, olderShift, fork, sharedShift, shift, overlapsInTime: shared === "unrelated" };
}

/** The sequence that a message of the newer history gets. Pure. */
export const placeOf = ({ fork, sharedShift, shift }: Alignment, sequence: number): number =>
  sequence + (sequence < fork ? sharedShift : shift);

/** The same for a set. Pure. */
export const placesOf = ({ fork, sharedShift, shift }: Alignment, sequences: SequenceRanges): SequenceRanges =>
  shifted(sequences.upTo(fork - 1), sharedShift).union(shifted(sequences.above(fork - 1), shift));

const isSameTime = ({ description: one }: History, { description: other }: History): boolean =>
  Date.parse(one.created ?? "") === Date.parse(other.created ?? "");

async function sharedByTime(older: History, newer: History): Promise<Shared> {
  const first = await firstFrom(newer, 1);
  const end = first && (await firstFrom(older, older.sequences.last));
  if (!first || !end || first.time > end.time) return "nothing";
  // The usual case: the last message of the backup is still there, and vouches for all before it.
  if (isSame(end, await firstFrom(newer, end.sequence))) return { last: end.sequence, moved: 0 };
  const younger = await firstSince(newer, end.time + 1n);
  const last = await firstFrom(newer, newer.sequences.upTo((younger?.sequence ?? newer.lastSequence + 1) - 1).last);
  const moved = last && (await movedBy(older, last));
  const begin = await firstFrom(older, 1);
  const earliest = begin && (await firstSince(newer, begin.time));
  const movedFirst = earliest && last && earliest.sequence < last.sequence ? await movedBy(older, earliest) : moved;
  if (moved === undefined && movedFirst === undefined) return "unrelated";
  if (last && moved !== undefined && moved === movedFirst) return { last: last.sequence, moved };
  const { stream } = newer.source;
  throw new RelightError("RESTORE_REFUSED", `"${stream}" has some messages of this backup, but not in their order`, {
    context: { stream },
    hint: "A merge could double them. Restore the backup beside the stream: --if-exists side-by-side",
  });
}

/** How far a message of another history lies from its place in this one. Undefined: it does not belong here. */
async function movedBy(history: History, stamp: Stamp): Promise<number | undefined> {
  const same = await firstFrom(history, stamp.sequence);
  if (isSame(stamp, same)) return 0;
  const next = await firstSince(history, stamp.time);
  if (next?.time === stamp.time && next.content === stamp.content) return stamp.sequence - next.sequence;
  // The history may have lost the message, which then fits into a gap.
  return next && next.sequence > stamp.sequence && next.sequence === same?.sequence ? 0 : undefined;
}

const isSame = (one: Stamp, other: Stamp | undefined): boolean =>
  one.sequence === other?.sequence && one.time === other.time;

async function sharedByContent(older: History, newer: History): Promise<Shared | undefined> {
  const both = older.sequences.intersection(newer.sequences);
  if (both.count === 0 || newer.lastSequence < older.lastSequence) return undefined;
  for (const sequence of [both.first, both.last]) {
    const [one, other] = [await firstFrom(older, sequence), await firstFrom(newer, sequence)];
    if (one?.content !== other?.content) return undefined;
  }
  return { last: older.lastSequence, moved: 0 };
}
