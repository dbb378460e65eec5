// A mirror must have its origin's sequences. If a merge of the origin has renumbered messages that the mirror had copied,
// they get the origin's new sequences, by identity.
//
// Example: both were recreated and got 21 messages, which the origin's merge has moved to 31 to 51, behind 30 restored
// ones. The mirror still has them as 1 to 21. Once it reconnects, it adds 22 to 51, and has them twice.
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { drain } from "../read-edited.ts";
import { findTwins, type TwinRun } from "./find-twins.ts";
import { type History, readOnly } from "./history.ts";
import { selected } from "./merge-histories.ts";
import { type MovedRun, moveMessages, unionOf } from "./move-messages.ts";
import { shifted } from "./shifts.ts";

export interface FollowOptions {
  /** The origin as it is after the run. */
  readonly origin: History;
  /** Its last sequence, if it has gone on since it was read. */
  readonly originEnd?: number | undefined;
  /** The mirror's earlier histories, which have the origin's sequences already. */
  readonly earlier: readonly History[];
  /** The subjects that the mirror copies. Empty: all. */
  readonly subjects?: readonly string[] | undefined;
  /** The mirror stores messages under other subjects. */
  readonly changesSubjects?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Followed {
  /** The same object if nothing has to change. */
  readonly history: History;
  /** How many messages were removed because the history had them twice. */
  readonly secondCopies: number;
}

/** The search for second copies reads each pair of ascending runs. */
const maxAscendingRuns = 32;

/**
 * Gives a history of a mirror the sequences of its origin. No message is removed but a second copy. Undefined if some
 * message has no place. Throws what the sources throw.
 */
export async function followOrigin(mirror: History, options: FollowOptions): Promise<Followed | undefined> {
  const { origin, originEnd = origin.lastSequence, earlier, subjects = [], changesSubjects, signal } = options;
  const unchanged = { history: mirror, secondCopies: 0 };
  if (mirror.sequences.count === 0) return unchanged;
  const known = await findKnown(mirror, options);
  if (!known) return undefined;
  const inEarlier = unionOf(earlier.map(({ sequences }) => sequences));
  const used = inEarlier.union(origin.sequences);
  const earlierEnd = Math.max(0, ...earlier.map(({ lastSequence }) => lastSequence));
  const collides = known.own.intersection(used).count > 0 || known.afterEarlier.upTo(earlierEnd).count > 0;
  const isInPlace = !collides && known.twins.every(({ offset }) => offset === 0);
  if (isInPlace && known.own.count === 0) return unchanged;

  const ascending = await findAscendingRuns(mirror, signal);
  if (isInPlace && ascending.length === 1) return unchanged;
  if (ascending.length > maxAscendingRuns) return isInPlace ? unchanged : undefined;
  const copies = await findSecondCopies(mirror, known.own, ascending, signal);
  const surplus = unionOf(copies.map(({ newer }) => newer));
  const own = known.own.difference(surplus);
  const runs = placeOwn({ ...known, own, ascending, used, inEarlier, earlierEnd, originEnd });
  if (surplus.count === 0 && runs.every(({ offset }) => offset === 0)) return unchanged;
  const places = unionOf(runs.map(({ sequences, offset }) => shifted(sequences, offset)));
  if (places.count < mirror.sequences.count - surplus.count) return undefined;

  // The mirror resumes after its new end, so it would never copy the origin's messages between its old end and that.
  const passed = origin.sequences.above(Math.max(mirror.lastSequence, earlierEnd)).upTo(places.last).difference(places);
  const missed = subjects.length > 0 ? await selected(origin, passed, { subjects }, signal) : passed;
  if (changesSubjects && missed.count > 0) return undefined;
  const history = moveMessages(mirror, { runs, copies, added: { source: origin.source, sequences: missed } });
  return { history, secondCopies: surplus.count };
}

interface Known {
  /** The messages that the origin or an earlier history has, and so gives a place. */
  readonly twins: readonly MovedRun[];
  /** All others. */
  readonly own: SequenceRanges;
  /** The part of `own` that is younger than all of the earlier histories. */
  readonly afterEarlier: SequenceRanges;
}

/** Undefined if the twins have more offsets than `findTwins` reports. */
async function findKnown(mirror: History, options: FollowOptions): Promise<Known | undefined> {
  const { origin, earlier, changesSubjects, signal } = options;
  const twins: MovedRun[] = [];
  const younger: SequenceRanges[] = [];
  let own = mirror.sequences;
  for (const reference of [origin, ...earlier.toReversed()]) {
    const view = changesSubjects && reference === origin ? withoutSubjects : (history: History) => history;
    const found = await findTwins(view(reference), view({ ...mirror, sequences: own }), { signal });
    const matched = unionOf(found.runs.map(({ newer }) => newer));
    if (matched.count < found.present.count - found.appended.count) return undefined;
    // If the mirror has a message twice, two references can each match one copy. The second copy gets no place.
    const taken = unionOf(twins.map(({ sequences, offset }) => shifted(sequences, offset)));
    const placed = found.runs
      .map(({ newer, offset }) => ({ sequences: shifted(shifted(newer, offset).difference(taken), -offset), offset }))
      .filter(({ sequences }) => sequences.count > 0);
    twins.push(...placed);
    if (reference !== origin) younger.push(found.younger);
    own = own.difference(unionOf(placed.map(({ sequences }) => sequences)));
  }
  return { twins, own, afterEarlier: younger.reduce((all, one) => all.intersection(one), own) };
}

/** Splits a history where its times step back, as they do where a mirror has begun to copy older messages again. */
async function findAscendingRuns(
  { source, sequences }: History,
  signal: AbortSignal | undefined,
): Promise<SequenceRanges[]> {
  const starts = [sequences.first];
  let previous = 0n;
  const take = ({ rows, count }: EntryBatch): void => {
    for (let row = 0; row < count; row++) {
      const time = rows.timestamp[row] as bigint;
      if (time < previous && starts.length <= maxAscendingRuns) starts.push(rows.sequence[row] as number);
      previous = time;
    }
  };
  await drain(readOnly(source, sequences, take, { signal }));
  return starts.map((first, at) => sequences.above(first - 1).upTo((starts[at + 1] ?? sequences.last + 1) - 1));
}

/** The messages among `own` that the history has again: as a twin, or in a later ascending run. */
async function findSecondCopies(
  mirror: History,
  own: SequenceRanges,
  ascending: readonly SequenceRanges[],
  signal: AbortSignal | undefined,
): Promise<TwinRun[]> {
  const copies: TwinRun[] = [];
  let kept = mirror.sequences.difference(own);
  for (const run of ascending.toReversed()) {
    const candidates = run.intersection(own);
    const others = { ...mirror, sequences: kept };
    const { runs } = await findTwins(others, { ...mirror, sequences: candidates }, { signal });
    copies.push(...runs);
    kept = kept.union(candidates.difference(unionOf(runs.map(({ newer }) => newer))));
  }
  return copies;
}

interface Placing extends Known {
  readonly ascending: readonly SequenceRanges[];
  /** The sequences of the origin and of the earlier histories. */
  readonly used: SequenceRanges;
  readonly inEarlier: SequenceRanges;
  readonly earlierEnd: number;
  readonly originEnd: number;
}

/**
 * Returns the twins, and places for the messages that only this history has. The origin no longer has those, so the
 * mirror cannot copy them again, and any free sequence below the origin's end is safe. They stay beside their neighbours
 * where that is free. Otherwise they keep their sequences, or take any gap if the mirror needs those for other
 * messages. Without a gap, two messages get the same place. Pure.
 */
function placeOwn({ twins, own, ascending, earlierEnd, originEnd, ...placing }: Placing): MovedRun[] {
  const runs = [...twins];
  let used = placing.used;
  const ofTwins = unionOf(twins.map(({ sequences, offset }) => shifted(sequences, offset)));
  let inMirror = placing.inEarlier.union(ofTwins);
  let ownEnd = earlierEnd;
  for (const run of ascending) {
    const neighbours = twins
      .map(({ sequences, offset }) => ({ sequences: sequences.intersection(run), offset }))
      .filter(({ sequences }) => sequences.count > 0);
    const edges = neighbours.flatMap(({ sequences }) => [sequences.first, sequences.last]);
    let rest = own.intersection(run);
    for (const edge of [...edges, run.last].sort((a, b) => a - b)) {
      const sequences = rest.upTo(edge);
      rest = rest.above(edge);
      if (sequences.count === 0) continue;
      const { first, last } = sequences;
      const [before] = neighbours
        .filter((twin) => twin.sequences.first < first)
        .sort((a, b) => b.sequences.upTo(first).last - a.sequences.upTo(first).last);
      const [after] = neighbours
        .filter((twin) => twin.sequences.last > last)
        .sort((a, b) => a.sequences.above(last).first - b.sequences.above(last).first);
      const inherited = before?.offset ?? 0;
      const firstYounger = sequences.intersection(placing.afterEarlier).first;
      const fits = (offset: number): boolean =>
        first + offset > 0 &&
        last + offset <= originEnd &&
        (firstYounger === 0 || firstYounger + offset > earlierEnd) &&
        shifted(sequences, offset).intersection(used).count === 0;
      const candidates = [inherited, after?.offset ?? inherited, Math.max(inherited, ownEnd + 1 - first)];
      const mustMove = sequences.intersection(inMirror).count > 0;
      const offset = candidates.find(fits) ?? (mustMove ? offsetIntoGap(sequences, used) : undefined) ?? 0;
      runs.push({ sequences, offset });
      used = used.union(shifted(sequences, offset));
      inMirror = inMirror.union(shifted(sequences, offset));
      ownEnd = Math.max(ownEnd, last + offset);
    }
  }
  return runs;
}

/** Moves messages into the first gap that is wide enough. Undefined if there is none. Pure. */
function offsetIntoGap({ first, last }: SequenceRanges, used: SequenceRanges): number | undefined {
  for (const [from, to] of SequenceRanges.from([[1, Math.max(1, used.last)]]).difference(used))
    if (to - from >= last - first) return from - first;
  return undefined;
}

/** A history whose messages have empty subjects, so that time and payload alone identify them. */
function withoutSubjects(history: History): History {
  const { stream, location } = history.source;
  const blanked = (batch: EntryBatch): EntryBatch => {
    const { offset, nameLength } = batch.rows;
    for (let row = 0; row < batch.count; row++) {
      offset[row] = (offset[row] as number) + (nameLength[row] as number);
      nameLength[row] = 0;
    }
    return batch;
  };
  const source: History["source"] = {
    stream,
    location,
    describe: async () => history.description,
    consumers: async () => history.consumers,
    read: (take, options) => history.source.read((batch) => take(blanked(batch)), options),
    close: async () => {},
  };
  return { ...history, source };
}
