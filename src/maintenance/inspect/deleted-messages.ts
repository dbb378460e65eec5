import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Change } from "../../repository/log/change.ts";
import { countIn } from "../../repository/snapshots/segment-sieve.ts";
import {
  isOtherBranch,
  type RecordHead,
  type Segment,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";

/** Messages that are stored, and that the last state of their stream does not have. */
export interface DeletedCount {
  /** A snapshot or a followed moment still has them. */
  readonly restorable: number;
  /** None has them, but their bytes are stored in segments that one needs. */
  readonly leftOver: number;
}

/** What is stored of one history of a stream. In another one, the same sequences mean other messages. */
interface History {
  had: SequenceRanges;
  /** By name. */
  readonly segments: Map<string, Segment>;
}

/** Counts the deleted messages of one stream from its records, without reading a message. */
export class DeletedMessages {
  readonly #last: StreamRecord | undefined;
  readonly #histories = new Map<string, History>();

  /** `last`: undefined if the stream is gone. */
  constructor(last: StreamRecord | undefined) {
    this.#last = last;
  }

  /** Empty for the history of the last state. */
  historyKey(record: RecordHead): string {
    return this.#isOther(record) ? `${record.created} ${branchOf(record)}` : "";
  }

  addRecord(record: StreamRecord): void {
    const history = this.#historyOf(this.historyKey(record));
    history.had = history.had.union(record.live);
    for (const segment of record.segments) history.segments.set(segment.name, segment);
  }

  /** What a follower has read. Messages after the last state are on their way, and not deleted. */
  addChange({ created, came, segments }: Change): void {
    if (segments.length === 0) return;
    const isOwn = created === this.#last?.created;
    const history = this.#historyOf(isOwn ? "" : `${created} `);
    history.had = history.had.union(isOwn ? came.upTo(this.#last?.through ?? 0) : came);
  }

  count(): DeletedCount {
    let restorable = 0;
    let leftOver = 0;
    const { live = new SequenceRanges(), segments: current = [] } = this.#last ?? {};
    for (const [key, { had, segments }] of this.#histories) {
      // Two histories have the same messages where they share a segment.
      const shared = current.filter(({ name }) => segments.has(name)).map(({ first, last }) => [first, last] as const);
      restorable += had.difference(key === "" ? live : live.intersection(SequenceRanges.from(shared))).count;
      leftOver += countLeftOver([...segments.values()], had);
    }
    return { restorable, leftOver };
  }

  /** A restore gives a stream a new creation time, but keeps the times of its messages. */
  #isOther(record: RecordHead): boolean {
    const last = this.#last;
    if (last === undefined || isOtherBranch(record, last)) return true;
    return record.created !== last.created && Date.parse(last.state.first_ts) > Date.parse(record.state.last_ts);
  }

  #historyOf(key: string): History {
    return this.#histories.getOrInsertComputed(key, () => ({ had: new SequenceRanges(), segments: new Map() }));
  }
}

/** When the stream last went back. */
const branchOf = ({ before, created }: RecordHead): string =>
  before.find(({ isContinued, takenAt }) => !isContinued && Date.parse(takenAt) > Date.parse(created))?.takenAt ?? "";

/** A segment does not list its sequences. Where two overlap, only the larger count is certain. Pure. */
function countLeftOver(segments: readonly Segment[], had: SequenceRanges): number {
  const counted = segments
    .map((segment) => ({ ...segment, messages: segment.messages - countIn(segment, had) }))
    .filter(({ messages }) => messages > 0)
    .sort((a, b) => a.last - b.last);
  // The largest sum of segments that do not overlap, among those up to each one.
  const best: number[] = [];
  for (const [index, { first, messages }] of counted.entries()) {
    let before = index - 1;
    while ((counted[before]?.last ?? 0) >= first) before--;
    best.push(Math.max(best.at(-1) ?? 0, messages + (best[before] ?? 0)));
  }
  return best.at(-1) ?? 0;
}
