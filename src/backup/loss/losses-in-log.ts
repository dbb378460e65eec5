import { isBucketName } from "../../archive/read/bucket-content.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { type Continuation, continuation, followedRecord } from "../../repository/log/chains.ts";
import { type Change, isSeen, marginMs, type SeenChange } from "../../repository/log/change.ts";
import { followedEntry, type LogPart } from "../../repository/log/log-reader.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { QueueState } from "./counter-rule.ts";
import { type LaterStream, laterIn, lossBetween } from "./loss-between.ts";
import { toQueueState } from "./queue-evidence.ts";

/** The log is searched this far back for a loss that the snapshots do not show. */
const searchedMs = 3_600_000;
/** A program may delete messages all the time, and each state is one more source of a merge. */
const maxStates = 50;
/** Under a low limit, each state has other messages. Each state of a bucket is read whole. */
const maxCovering = { ofStream: 200, ofBucket: 8 };

/** The time between a backup and a later look at its stream. */
export interface Span {
  readonly entry: StreamEntry;
  readonly record: StreamRecord;
  readonly later: LaterStream;
  /** Those of the later backup. They stand in for the messages that it has absorbed. */
  readonly segments?: readonly Segment[] | undefined;
}

export interface FollowedQueue {
  readonly entry: StreamEntry;
  readonly queue: QueueState;
}

/** Searches the follower's log for the losses that end no chain: a purge of a queue, and a few deletions. */
export class LossesInLog {
  readonly #repository: Repository;
  #recent: Promise<{ readonly from: number; readonly log: LogPart } | undefined> | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Oldest first. `isCertain`: the span has a loss, so it is searched at any age. Throws the store's errors. */
  async statesBefore(span: Span, isCertain = false): Promise<readonly StreamEntry[]> {
    if (removesAcknowledged(span.later.info.config)) return [];
    return await this.#find(span, isCertain, (changes, states) => beforeLosses(span, changes, states));
  }

  /**
   * States that together have the messages which limits have removed since, oldest first. `isCut`: there are more than
   * a merge can read. Throws the store's errors.
   */
  async statesWithRemoved(span: Span): Promise<{ readonly entries: readonly StreamEntry[]; readonly isCut: boolean }> {
    const all = await this.#find(span, true, (_changes, states) => coveringStates(span.record.through, states));
    const most = isBucketName(span.entry.stream) ? maxCovering.ofBucket : maxCovering.ofStream;
    return { entries: all.slice(0, most), isCut: all.length > most };
  }

  /** The followed states of a queue from a backup until a time, oldest first. Throws the store's errors. */
  async queueStates(base: Omit<Span, "later">, until: string): Promise<readonly FollowedQueue[]> {
    if (until <= base.entry.takenAt) return [];
    return (await this.#continuations(base, until, true))
      .flatMap((chain) => replayQueue(base, chain))
      .filter(({ entry }) => entry.takenAt <= until)
      .sort((a, b) => a.entry.takenAt.localeCompare(b.entry.takenAt));
  }

  async #find(
    span: Span,
    isCertain: boolean,
    choose: (changes: readonly Change[], states: readonly SeenChange[]) => readonly SeenChange[],
  ): Promise<readonly StreamEntry[]> {
    const { entry, later } = span;
    const found = (await this.#continuations(span, later.at, isCertain)).flatMap(({ changes, states }) => {
      const inSpan = states.filter(({ seen }) => seen.at < later.at && seen.exactThrough === undefined);
      return choose(changes, inSpan);
    });
    return found.map((change) => followedEntry(entry, change)).sort((a, b) => (a.takenAt < b.takenAt ? -1 : 1));
  }

  async #continuations(
    { entry, record }: Omit<Span, "later">,
    end: string,
    isCertain: boolean,
  ): Promise<readonly Continuation[]> {
    this.#recent ??= this.#readRecent();
    const recent = await this.#recent;
    const first = Date.parse(entry.takenAt) - marginMs;
    const last = Date.parse(end) + marginMs;
    if (recent === undefined || (first < recent.from && !isCertain)) return [];
    const { chains } =
      first < recent.from
        ? await this.#repository.log.read(({ from, until }) => until >= first && from <= last)
        : recent.log;
    return (chains.get(keyOf(entry)) ?? []).map((chain) => continuation({ record, takenAt: entry.takenAt }, chain));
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
  const found: SeenChange[] = [];
  for (let index = states.length - 1; index >= 0 && found.length < maxStates; index--) {
    const state = states[index] as SeenChange;
    const next = states[index + 1];
    if (state.seen.state.messages === 0 || next?.seen.gone.count === 0) continue;
    const known = recordAt(state);
    if (lossBetween(known, later, true) !== "messages-lost") continue;
    if (!next || lossBetween(known, { ...laterIn(recordAt(next)), expired: later.expired }, true)) found.push(state);
  }
  return found;
}

/** Every exact state of a chain in one pass. `followedRecord` would replay the chain for each of them. Pure. */
function replayQueue({ entry, record }: Omit<Span, "later">, { changes, states }: Continuation): FollowedQueue[] {
  const wanted = new Set<Change>(states.filter(({ seen }) => seen.exactThrough === undefined));
  const consumers = new Map(record.consumers.map((consumer) => [consumer.name, consumer]));
  let { config, live: stored } = record;
  const replayed: FollowedQueue[] = [];
  for (const change of changes) {
    stored = stored.union(change.came.above(record.through));
    if (!isSeen(change)) continue;
    const { seen } = change;
    stored = stored.difference(seen.gone);
    config = seen.config ?? config;
    for (const name of seen.consumersGone ?? []) consumers.delete(name);
    for (const consumer of seen.consumers ?? []) consumers.set(consumer.name, consumer);
    if (!wanted.has(change)) continue;
    const queue = toQueueState({
      ...seen,
      config,
      live: stored.upTo(seen.through),
      consumers: [...consumers.values()],
      takenAt: new Date(seen.to).toISOString(),
    });
    replayed.push({ entry: followedEntry(entry, change), queue });
  }
  return replayed;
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
