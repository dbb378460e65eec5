import { isBucketName } from "../../archive/read/bucket-content.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { continuation, followedRecord } from "../../repository/log/chains.ts";
import { type Change, marginMs, type SeenChange } from "../../repository/log/change.ts";
import { followedEntry, type LogPart } from "../../repository/log/log-reader.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { type LaterStream, laterIn, lossBetween } from "./loss-between.ts";

/** The log is searched this far back for a loss that the snapshots do not show. */
const searchedMs = 3_600_000;
/** A program may delete messages all the time, and each state is one more source of a merge. */
const mostStates = 50;
/** Under a low limit, each state has other messages. Each state of a bucket is read whole. */
const mostCovering = { ofStream: 200, ofBucket: 8 };

/** The time between a backup and a later look at its stream. */
export interface Span {
  readonly entry: StreamEntry;
  readonly record: StreamRecord;
  readonly later: LaterStream;
  /** Those of the later backup. They stand in for the messages that it has absorbed. */
  readonly segments?: readonly Segment[] | undefined;
}

/** Finds the followed states just before the losses that end no chain: a purge of a queue, and a few deletions. */
export class LossesInLog {
  readonly #repository: Repository;
  #recent: Promise<{ readonly from: number; readonly log: LogPart } | undefined> | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Oldest first. `isCertain`: the span has a loss, so it is searched at any age. Throws the store's errors. */
  statesBefore(span: Span, isCertain = false): Promise<readonly StreamEntry[]> {
    return this.#find(span, isCertain, (changes, states) => beforeLosses(span, changes, states));
  }

  /**
   * States that together have the messages which limits have removed since, oldest first. `isCut`: there are more than
   * a merge can read. Throws the store's errors.
   */
  async statesWithRemoved(span: Span): Promise<{ readonly entries: readonly StreamEntry[]; readonly isCut: boolean }> {
    const all = await this.#find(span, true, (_changes, states) => coveringStates(span.record.through, states));
    const most = isBucketName(span.entry.stream) ? mostCovering.ofBucket : mostCovering.ofStream;
    return { entries: all.slice(0, most), isCut: all.length > most };
  }

  async #find(
    { entry, record, later }: Span,
    isCertain: boolean,
    choose: (changes: readonly Change[], states: readonly SeenChange[]) => readonly SeenChange[],
  ): Promise<readonly StreamEntry[]> {
    this.#recent ??= this.#readRecent();
    const recent = await this.#recent;
    const [first, last] = [Date.parse(entry.takenAt) - marginMs, Date.parse(later.at) + marginMs];
    if (recent === undefined || (first < recent.from && !isCertain)) return [];
    const { chains } =
      first < recent.from
        ? await this.#repository.log.read(({ from, until }) => until >= first && from <= last)
        : recent.log;
    const found = (chains.get(keyOf(entry)) ?? []).flatMap((chain) => {
      const { changes, states } = continuation({ record, takenAt: entry.takenAt }, chain);
      const inSpan = states.filter(({ seen }) => seen.at < later.at && seen.exactThrough === undefined);
      return choose(changes, inSpan);
    });
    return found.map((change) => followedEntry(entry, change)).sort((a, b) => (a.takenAt < b.takenAt ? -1 : 1));
  }

  async #readRecent(): Promise<{ readonly from: number; readonly log: LogPart } | undefined> {
    const repository = this.#repository;
    if ((await repository.log.begins()) === undefined) return undefined;
    const from = Number((await repository.snapshots({ newest: true })).at(-1)?.time) - searchedMs;
    return { from, log: await repository.log.read(({ until }) => until >= from) };
  }
}

/** The states that have something which the stream has lost by the end of the span, newest first. Pure. */
function beforeLosses(span: Span, changes: readonly Change[], states: readonly SeenChange[]): readonly SeenChange[] {
  const { entry, record, later, segments = [] } = span;
  const held = new Map(changes.flatMap(({ heldBy }) => (heldBy ? [[heldBy, segments] as const] : [])));
  const recordAt = (state: SeenChange): StreamRecord =>
    followedRecord({ record, takenAt: entry.takenAt }, changes.slice(0, changes.indexOf(state) + 1), held);
  const isQueue = removesAcknowledged(later.info.config);
  const found: SeenChange[] = [];
  for (let index = states.length - 1; index >= 0 && found.length < (isQueue ? 1 : mostStates); index--) {
    const [state, next] = [states[index] as SeenChange, states[index + 1]];
    if (state.seen.state.messages === 0 || next?.seen.gone.count === 0) continue;
    const known = recordAt(state);
    if (lossBetween(known, later, true) !== "messages-lost") continue;
    // The consumers of a followed state lag behind its messages, so only the end of the span can explain a queue.
    if (isQueue || !next || lossBetween(known, laterIn(recordAt(next)), true)) found.push(state);
  }
  return found;
}

/** The last state with each message after the sequence `through`, as far as the next state has lost it. Pure. */
function coveringStates(through: number, states: readonly SeenChange[]): readonly SeenChange[] {
  let covered = through;
  return states.filter(({ seen }, at) => {
    const isNeeded = (states[at + 1]?.seen.gone.upTo(seen.through).last ?? 0) > covered;
    if (isNeeded) covered = seen.through;
    return isNeeded;
  });
}
