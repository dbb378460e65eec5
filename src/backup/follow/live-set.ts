import { RelightError } from "../../errors.ts";
import { SequenceRanges, sequenceRange } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { ChainEnd, SeenState } from "../../repository/log/change.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { hasGaps, listedState, messagesThere, type SeenStream } from "../reader/live-messages.ts";
import { findLoss } from "../repository/find-loss.ts";
import type { CutMessages } from "./message-buffer.ts";

/** A stream, with its messages if the leader has told them. */
export interface Look extends SeenStream {
  readonly live?: SequenceRanges | undefined;
}

/** A list of deleted sequences is asked for less often, the longer it is: a million every 20 s. */
const listedPerMs = 50;

/** Which messages a followed stream has, and whether those that it no longer has are a loss. */
export class LiveSet {
  readonly #clock: Clock;
  /** The last state whose messages are all known. Its segments only serve as outlines. */
  #exact: StreamRecord;
  #segments: Segment[];
  /** What was read after that state. */
  #came = new SequenceRanges();
  #listedAt = Number.NEGATIVE_INFINITY;
  /** After a rollback, the same counts can mean other messages. */
  #isDoubted = false;
  /** The last sequence of the last state. */
  through: number;
  /** The last state has deletions that nobody has listed, and that another try may list. */
  isBehind = false;

  constructor(record: StreamRecord, clock: Clock) {
    this.#clock = clock;
    this.#exact = record;
    this.#segments = [...record.segments];
    this.through = record.through;
  }

  add({ came, segments }: CutMessages): void {
    for (const [first, last] of came) this.#came.appendRun(first, last);
    for (const { content: _content, ...about } of segments)
      this.#segments.push({ ...about, pack: "", offset: 0, length: 0 });
  }

  /** The next look takes no shortcut. */
  doubt(): void {
    this.#isDoubted = true;
  }

  /**
   * The last message that was read after the last state, and that the server no longer has; 0: there is none. `live`:
   * what it still has.
   */
  lastLost(live = new SequenceRanges()): number {
    return this.#came.above(this.through).difference(live).last;
  }

  /** For a state whose deletions are not listed. */
  get exactThrough(): number {
    return this.#exact.exactThrough ?? this.#exact.through;
  }

  /** Takes the outlines of a later backup, which are fewer. */
  absorb({ segments, through }: StreamRecord): void {
    this.#segments = [...segments, ...this.#segments.filter(({ last }) => last > through)];
  }

  /**
   * Lists the stream's messages, if that is cheap or due. The result may be newer than `seen`.
   * Throws what the API throws.
   */
  async list(session: Session, seen: SeenStream, now: () => string): Promise<Look> {
    const { state } = seen.info;
    if (!hasGaps(state)) return { ...seen, live: messagesThere({ ...state, deleted: [] }) };
    const deleted = state.last_seq - state.first_seq + 1 - state.messages;
    this.isBehind = this.#clock.monotonic() < this.#listedAt + deleted / listedPerMs;
    if (this.isBehind) return seen;
    this.#listedAt = this.#clock.monotonic();
    const expected = this.#exact.live
      .union(sequenceRange(this.#exact.through + 1, state.last_seq))
      .above(state.first_seq - 1);
    if (expected.count === state.messages && !this.#isDoubted) return { ...seen, live: expected };
    this.#isDoubted = false;
    return (await listedState(session, seen, now)) ?? seen;
  }

  /**
   * Moves on to a state whose messages were read. `through` is below its last sequence if that is in an atomic batch.
   * Throws HISTORY_DIVERGED if the state does not continue the last one, or is a loss.
   */
  advance(
    { info, live }: Look,
    through: number,
    context: Parameters<typeof findLoss>[2],
  ): Pick<SeenState, "through" | "gone" | "exactThrough"> {
    const exact = this.#exact;
    const stored = live && exact.live.union(this.#came);
    const unread = stored && live.difference(stored);
    if (unread?.count && unread.first <= this.through)
      throw ended(`an unexpected message appeared at sequence ${unread.first}`);
    const segments = this.#segments;
    const loss = live && findLoss({ ...exact, segments }, { info, live, segments }, context);
    if (loss) throw ended("the stream lost messages");
    this.through = through;
    // A value that was overwritten before it was read leaves the older one in place, until its successor is read.
    const lacksValues = Boolean(unread?.count) && overwritesMessages(info.config);
    if (!stored || lacksValues || through < info.state.last_seq) {
      this.isBehind ||= stored !== undefined;
      return { through, gone: new SequenceRanges(), exactThrough: this.exactThrough };
    }
    const there = live.intersection(stored);
    const gone = exact.live.union(sequenceRange(exact.through + 1, through)).difference(there);
    this.#exact = {
      ...exact,
      config: info.config,
      state: extractStreamState(info),
      live: there,
      through,
      exactThrough: undefined,
    };
    this.#came = this.#came.above(through);
    this.#segments = segments.filter(({ last }) => last >= (there.first || through + 1));
    // What was not read counts as gone. Only another look shows whether it is.
    this.isBehind = Boolean(unread?.count);
    return { through, gone };
  }
}

export const ended = (reason: string, { wentBack }: Pick<ChainEnd, "wentBack"> = {}): RelightError =>
  new RelightError("HISTORY_DIVERGED", reason, { context: { wentBack } });

export const extractStreamState = ({ state: { deleted: _deleted, ...state } }: StreamInfo): StreamInfo["state"] =>
  state as StreamInfo["state"];
