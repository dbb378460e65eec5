// Assigns sequences ("places") to the messages of two histories whose twins are known. Nothing here decides whether a
// message is present, so a poor guess about the order can renumber messages, but cannot lose or double one.
//
// The order of the newer history is binding. Twins that have the same order in both histories are "anchors", and share a
// place. Between two anchors, each side's own messages keep their sequences, unless they collide with the other side's.
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { maxRuns, type TwinRun, type Twins } from "./find-twins.ts";
import { firstFrom, type History } from "./history.ts";
import { Shifts, shifted } from "./shifts.ts";

/** Where the messages of two histories are in the merged stream, up to the end of the older one. */
export interface Places {
  readonly older: Shifts;
  readonly newer: Shifts;
  /** The last message of the newer one that is placed before the end of the older one; 0 if there is none. */
  readonly last: number;
  /** The anchors, as the older one numbers them. */
  readonly anchors: SequenceRanges;
  /** The times of the merged stream step back where the rest of the newer one begins. */
  readonly overlapsInTime: boolean;
  /** Messages of the newer one had to make room before an anchor, so more than its end is renumbered. */
  readonly movesInside: boolean;
}

/** A sequence, or anything else, for each of the two histories. */
type Pair<Value> = Readonly<Record<Side, Value>>;
type Side = "older" | "newer";

/** Throws what the sources throw. */
export async function placeMessages(older: History, newer: History, twins: Twins): Promise<Places> {
  const placement = new Placement({ older, newer }, twins);
  for (const run of inSameOrder(twins.runs)) await placement.addRun(run);
  return await placement.finish();
}

/** The runs that have the same order in both histories, in that order. Longer ones are preferred. Pure. */
function inSameOrder(longestFirst: readonly TwinRun[]): TwinRun[] {
  const precedes = (a: TwinRun, b: TwinRun): boolean =>
    a.newer.last < b.newer.first && a.newer.last + a.offset < b.newer.first + b.offset;
  const chosen: TwinRun[] = [];
  for (const run of longestFirst)
    if (chosen.every((other) => precedes(other, run) || precedes(run, other))) chosen.push(run);
  return chosen.sort((a, b) => a.newer.first - b.newer.first);
}

class Placement {
  readonly #histories: Pair<History>;
  readonly #twins: Twins;
  /** The messages that only the older history has. */
  readonly #lost: SequenceRanges;
  readonly #shifts: Record<Side, Shifts> = { older: new Shifts(), newer: new Shifts() };
  #lastAnchor: Pair<number> = { older: 0, newer: 0 };
  #anchors = new SequenceRanges();
  #gapCount = 0;
  #movesInside = false;

  constructor(histories: Pair<History>, twins: Twins) {
    this.#histories = histories;
    this.#twins = twins;
    this.#lost = histories.older.sequences.difference(twins.present);
  }

  /** Twins beyond the limit of gaps are no anchors, because each gap can add a shift, and each shift a reader. */
  async addRun({ offset, newer }: TwinRun): Promise<void> {
    const collisions = shifted(this.#lost, -offset).intersection(this.#twins.read);
    for (let rest = newer; rest.count > 0 && this.#gapCount++ < 2 * maxRuns;) {
      await this.#placeGapBefore({ older: rest.first + offset, newer: rest.first });
      const anchors = rest.upTo(collisions.above(rest.first).first || rest.last);
      this.#anchors = this.#anchors.union(shifted(anchors, offset));
      this.#lastAnchor = { older: anchors.last + offset, newer: anchors.last };
      rest = rest.above(anchors.last);
    }
  }

  /** Places the messages after the last anchor that are not younger than the older history. */
  async finish(): Promise<Places> {
    const { read, younger } = this.#twins;
    const anchor = this.#lastAnchor;
    const lost = this.#lost.above(anchor.older);
    const beforeYounger = read.above(anchor.newer).upTo((younger.above(anchor.newer).first || read.last + 1) - 1);
    const own = { older: lost, newer: beforeYounger };
    const places = (last: number, overlapsInTime = false): Places => ({
      ...this.#shifts,
      last,
      overlapsInTime,
      anchors: this.#anchors,
      movesInside: this.#movesInside,
    });
    if (lost.count === 0 || beforeYounger.count === 0) return places(anchor.newer);
    const hasAnchor = anchor.newer > 0;
    if (!this.#collide(own) && (hasAnchor || (await this.#interleaveInTime(own)))) return places(beforeYounger.last);
    // Histories that share nothing are never mixed, so that all live messages move by the same amount.
    if (!hasAnchor || !(await this.#isNewerEarlier(own))) return places(anchor.newer, true);
    this.#putBehind("older", own);
    return places(beforeYounger.last);
  }

  async #placeGapBefore(anchor: Pair<number>): Promise<void> {
    const between = (sequences: SequenceRanges, side: Side): SequenceRanges =>
      sequences.above(this.#lastAnchor[side]).upTo(anchor[side] - 1);
    // Messages that have vanished since they were listed move too, or they would cover the places of lost ones.
    const own = { older: between(this.#lost, "older"), newer: between(this.#histories.newer.sequences, "newer") };
    const isFirst = this.#lastAnchor.newer === 0;
    if (isFirst) this.#lineUp(anchor, { older: 0, newer: 0 });
    const hasBothSides = own.older.count > 0 && own.newer.count > 0;
    const collide = this.#collide({ ...own, newer: own.newer.intersection(this.#twins.read) });
    if (collide || (hasBothSides && this.#lead(anchor) !== 0)) {
      const later = (await this.#isNewerEarlier(own)) ? "older" : "newer";
      this.#putBehind(later, own, isFirst ? 0 : undefined);
      this.#movesInside ||= collide && later === "newer";
    }
    this.#lineUp(anchor, anchor);
  }

  /** By how much the place of an anchor in the newer history is ahead of that in the older one. */
  #lead(anchor: Pair<number>): number {
    return anchor.newer + this.#shifts.newer.last - anchor.older - this.#shifts.older.last;
  }

  /** Moves the side that is behind, from a sequence on, so that the twins of an anchor get the same place. */
  #lineUp(anchor: Pair<number>, from: Pair<number>): void {
    const lead = this.#lead(anchor);
    this.#shifts.older = this.#shifts.older.with(from.older, lead);
    this.#shifts.newer = this.#shifts.newer.with(from.newer, -lead);
  }

  #putBehind(side: Side, own: Pair<SequenceRanges>, from = own[side].first): void {
    const other = side === "older" ? "newer" : "older";
    const firstFree = own[other].last + this.#shifts[other].last + 1;
    this.#shifts[side] = this.#shifts[side].with(from, firstFree - own[side].first - this.#shifts[side].last);
  }

  #collide({ older, newer }: Pair<SequenceRanges>): boolean {
    return this.#shifts.older.placeAll(older).intersection(this.#shifts.newer.placeAll(newer)).count > 0;
  }

  async #isNewerEarlier(own: Pair<SequenceRanges>): Promise<boolean> {
    const [last, first] = [await this.#timeAt("newer", own, own.newer.last), await this.#timeAt("older", own, 1)];
    return last !== undefined && first !== undefined && last < first;
  }

  /** Whether the newer side's first and last messages fit between their neighbours, as the survivors of a purge do. */
  async #interleaveInTime(own: Pair<SequenceRanges>): Promise<boolean> {
    for (const sequence of new Set([own.newer.first, own.newer.last])) {
      const time = await this.#timeAt("newer", own, sequence);
      const { last: previous } = own.older.upTo(sequence);
      const before = previous > 0 ? await this.#timeAt("older", own, previous) : undefined;
      const after = await this.#timeAt("older", own, sequence);
      if (time !== undefined && (time < (before ?? time) || time > (after ?? time))) return false;
    }
    return true;
  }

  async #timeAt(side: Side, own: Pair<SequenceRanges>, sequence: number): Promise<bigint | undefined> {
    const sequences = side === "newer" ? own.newer.upTo(sequence) : own.older;
    return (await firstFrom({ ...this.#histories[side], sequences }, sequence))?.time;
  }
}
