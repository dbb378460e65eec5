import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { around, firstFrom, firstSince, type History, mayShareContent, type Stamp } from "./history.ts";
import { type Places, placeByTime, probesCollision, readsMisplaced } from "./read-places.ts";
import { Shifts } from "./shifts.ts";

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

export interface AlignOptions {
  /** A restore has made the newer one, so it may continue the older one whatever its creation time says. */
  readonly isRestored?: boolean | undefined;
  /** A restore may have published the messages again, which gave them new times. */
  readonly mayHaveNewTimes?: boolean | undefined;
  /** Messages that get new sequences follow after this one. */
  readonly after?: number | undefined;
  /** The newer one may have got messages from another backup, so no message vouches for those before it. */
  readonly comparesAll?: boolean | undefined;
  /** The shifts of the last backup in the older one, if the newer one continues it. They apply if no message is shared. */
  readonly inherited?: Shifts | undefined;
  /** It is a mirror or source, or has one. Those can follow only a renumbering of the stream's end. */
  readonly hasCopies?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** What two histories share. */
interface Shared extends Places {
  /** The first sequence after `last` whose message could be read. Without one, the stream's next sequence. */
  readonly younger?: number;
  readonly overlapsInTime?: boolean;
}

const upTo = (last: number): Shared => ({ last, older: new Shifts(), newer: new Shifts() });

/**
 * Finds what two histories share. A message keeps its time through every restore and merge, so times identify messages
 * where sequences do not. Usually only a few messages are read.
 *
 * Throws RESTORE_REFUSED if they share messages in a way that no merge explains, and what the sources throw.
 */
export async function align(older: History, newer: History, options: AlignOptions = {}): Promise<Alignment> {
  const shared = await findShared(older, newer, options);
  const isSameStream = shared.last > 0 || options.isRestored || isSameTime(older, newer);
  const listed = newer.sequences.above(shared.last).first || newer.lastSequence + 1;
  // Messages that consumers take from a live queue meanwhile are listed, but show no rollback.
  const { younger = listed } = shared;
  const isBeyond = shared.newer.place(younger) > shared.older.place(older.sequences.last);
  const fork = isSameStream && isBeyond ? younger : listed;
  const forkPlace = shared.newer.place(fork);
  const olderEnd = shared.older.place(older.lastSequence);
  const goesOn =
    forkPlace > shared.older.place(older.sequences.last) && shared.newer.place(newer.lastSequence) >= olderEnd;
  const sameStreamRelation = goesOn ? "continued" : "went-back";
  const relation = isSameStream ? sameStreamRelation : "created-anew";
  const isUnknown = options.mayHaveNewTimes && options.isRestored && shared.last === 0 && newer.sequences.count > 0;
  // The merge of another backup can move these messages beyond their old end, where they look like a continuation.
  const mayHaveMoved = relation === "went-back" || options.comparesAll;
  // The restore may have read another backup, as when two losses are undone in turn. Then no content is shared.
  if (isUnknown && mayHaveMoved && (await mayShareContent(older, newer, options.signal)))
    throw unrecognisable(newer.source.stream);
  const further = relation === "continued" ? 0 : Math.max(olderEnd, options.after ?? 0) + 1 - forkPlace;
  return {
    relation,
    fork,
    older: shared.older,
    newer: shared.newer.with(fork, further),
    overlapsInTime: shared.overlapsInTime ?? false,
  };
}

/** Probes a few messages. If they show no order, or one that loses a message, it reads them all. */
async function findShared(older: History, newer: History, options: AlignOptions): Promise<Shared> {
  const { mayHaveNewTimes, comparesAll = false, hasCopies, inherited, signal } = options;
  const probed =
    (mayHaveNewTimes && (await sharedByContent(older, newer))) ||
    (await sharedWithLastRun(older, newer)) ||
    (await sharedByTime(older, newer));
  if (inherited && probed?.last === 0 && !probed.overlapsInTime) return { ...probed, newer: inherited };
  const pair = { older, newer, signal };
  const isMisplaced = async (places: Places): Promise<boolean> =>
    (await probesCollision(pair, places)) || (comparesAll && (await readsMisplaced(pair, places)));
  if (probed && (mayHaveNewTimes || !(await isMisplaced(probed)))) return probed;
  const end = mayHaveNewTimes || hasCopies ? undefined : await firstFrom(older, older.sequences.last);
  const { before, since } = end ? await around(newer, end.time + 1n) : {};
  const places = before && (await placeByTime(pair, before.sequence));
  if (!places) throw outOfOrder(newer.source.stream);
  return { ...places, younger: since?.sequence ?? newer.lastSequence + 1 };
}

const isSameTime = ({ description: one }: History, { description: other }: History): boolean =>
  Date.parse(one.created ?? "") === Date.parse(other.created ?? "");

/**
 * A search by time misses messages where times step back. After an old disk has returned, the merged backups have the
 * replacement stream first, and then the disk's older messages. The live stream continues those, so they are searched alone.
 */
async function sharedWithLastRun(older: History, newer: History): Promise<Shared | undefined> {
  if (older.ascendsFrom === undefined) return undefined;
  const shared = await sharedByTime({ ...older, sequences: older.sequences.above(older.ascendsFrom - 1) }, newer);
  return shared?.last ? shared : undefined;
}

/** Undefined if they share messages, but the probes find no order. */
async function sharedByTime(older: History, newer: History): Promise<Shared | undefined> {
  const first = await firstFrom(newer, 1);
  const end = first && (await firstFrom(older, older.sequences.last));
  const nothingShared = { ...upTo(0), younger: first?.sequence ?? newer.lastSequence + 1 };
  if (!first || !end) return nothingShared;
  // The usual case: the last message of the backup is still there, and vouches for all before it. This comes first,
  // because it also holds where times do not ascend.
  const same = first.sequence < end.sequence ? await firstFrom(newer, end.sequence) : first;
  if (same?.sequence === end.sequence && same.time === end.time) return upTo(end.sequence);
  if (first.time > end.time) return nothingShared;
  const { before: last = first, since: younger } = await around(newer, end.time + 1n);
  const since = await firstSince(newer, (await firstFrom(older, 1))?.time ?? 0n);
  let next: Stamp | undefined = since && since.sequence <= last.sequence ? since : last;
  let shared: Shared = { ...upTo(last.sequence), younger: younger?.sequence ?? newer.lastSequence + 1 };
  // Each round follows one run of messages that lie the same distance apart. A merge after a rollback ends a run.
  const starts = new Set<number>();
  for (let isFirst = true; next; isFirst = false) {
    // Where times do not ascend, as after a merge of two sites, a search by time can lead back.
    if (starts.has(next.sequence)) return undefined;
    starts.add(next.sequence);
    const pair = (await fits(older, next, shared)) ? undefined : await pairFrom(older, newer, next);
    if (pair) {
      const ahead = pair.newer + shared.newer.last - pair.older - shared.older.last;
      // Only one of them may have messages of its own between two runs.
      const own = await firstFrom(older, next.sequence + shared.newer.last - shared.older.last);
      // A gap in the newer one can put `next` beyond the place of the pair in the older one.
      const olderHasOwn = own !== undefined && own.sequence < pair.older;
      if (!isFirst && (ahead < 0 ? pair.newer !== next.sequence : olderHasOwn)) return undefined;
      const [olderFrom, newerFrom] = isFirst ? [0, 0] : [pair.older, pair.newer];
      shared = { ...shared, older: shared.older.with(olderFrom, ahead), newer: shared.newer.with(newerFrom, -ahead) };
      next = await firstFrom(newer, pair.newer);
    }
    if (next && (await fits(older, next, shared))) next = await firstMisfit(older, newer, [next, last], shared);
    else if (isFirst && !(await pairFrom(older, newer, last))) return { ...upTo(0), overlapsInTime: true };
    else return undefined;
  }
  return shared;
}

/** Whether a message of the newer history is in its place in the older one, or that has a gap for it. */
async function fits(older: History, stamp: Stamp, shared: Shared): Promise<boolean> {
  const place = stamp.sequence + shared.newer.last - shared.older.last;
  const there = await firstFrom(older, place);
  if (!there || there.sequence === place) return there?.time === stamp.time;
  return there.time > stamp.time && (await firstSince(older, stamp.time))?.sequence === there.sequence;
}

/** The sequences of the older history's first message since a message of the newer one, if both have it. */
async function pairFrom(
  older: History,
  newer: History,
  from: Stamp,
): Promise<{ older: number; newer: number } | undefined> {
  const one = await firstSince(older, from.time);
  const other = one && (one.time === from.time ? from : await firstSince(newer, one.time));
  const isSame = one && other?.time === one.time && other.content === one.content;
  return isSame ? { older: one.sequence, newer: other.sequence } : undefined;
}

async function firstMisfit(
  older: History,
  newer: History,
  [fitting, last]: readonly [Stamp, Stamp],
  shared: Shared,
): Promise<Stamp | undefined> {
  if (fitting.sequence >= last.sequence || (await fits(older, last, shared))) return undefined;
  let misfit = last;
  let low = fitting.sequence + 1;
  let high = last.sequence - 1;
  while (low <= high) {
    const middle = Math.floor((low + high) / 2);
    const stamp = (await firstFrom(newer, middle)) ?? misfit;
    if (stamp.sequence < misfit.sequence && (await fits(older, stamp, shared))) low = stamp.sequence + 1;
    else {
      misfit = stamp;
      high = middle - 1;
    }
  }
  return misfit;
}

const duplicatesHint = (stream: string): string =>
  `A merge could create duplicates. Restore the backup to a separate stream with ${Flag.ifExists} side-by-side, then accept the loss: ${shellCommand`relight release ${stream}`}`;

const outOfOrder = (stream: string): RelightError =>
  new RelightError("RESTORE_REFUSED", `stream "${stream}" contains messages from this backup in a different order`, {
    context: { stream },
    hint: duplicatesHint(stream),
  });

const unrecognisable = (stream: string): RelightError =>
  new RelightError(
    "RESTORE_REFUSED",
    `cannot tell whether "${stream}" already contains the messages in this backup, because an earlier restore changed their timestamps`,
    {
      context: { stream },
      hint: duplicatesHint(stream),
    },
  );

async function sharedByContent(older: History, newer: History): Promise<Shared | undefined> {
  const both = older.sequences.intersection(newer.sequences);
  if (both.count === 0 || newer.lastSequence < older.lastSequence) return undefined;
  let isShared = false;
  for (const sequence of [both.first, both.last]) {
    // A live stream may have removed the listed message meanwhile.
    const other = await firstFrom({ ...newer, sequences: both }, sequence);
    if (other && (await firstFrom(older, other.sequence))?.content !== other.content) return undefined;
    isShared ||= other !== undefined;
  }
  return isShared ? upTo(older.lastSequence) : undefined;
}
