import { archivedConsumers, rolledBackNotes } from "../archive/captured-state.ts";
import type { MessageSource, ReadOptions, StreamIndex } from "../archive/read/message-source.ts";
import { RelightError } from "../errors.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { consumerFacts, factsOfSequences } from "../formats/directory/archive-facts.ts";
import type { StreamEnd } from "../formats/edit/stream-editor.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { Flag } from "../hints/flag.ts";
import { type Hint, hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { newestEntries } from "../repository/log/latest-followed.ts";
import type { Repository } from "../repository/repository.ts";
import { countUnrecordedAcks, storedState } from "../repository/snapshots/carried-state.ts";
import { isDamage, keyOf, unlessDamaged } from "../repository/snapshots/latest-entries.ts";
import { slicesOf } from "../repository/snapshots/segment-outline.ts";
import { hasSkipped } from "../repository/snapshots/skipped-positions.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { StoredConsumer, StreamRecord } from "../repository/snapshots/stream-record.ts";
import { countText } from "../text/text.ts";
import type { BackupDescription, BackupSource, ConsumerOutcome } from "./backup-source.ts";
import { consumersOfMoment } from "./consumers-of-moment.ts";
import { earlierLossWarning, momentWarnings, restoreWarnings } from "./moment-warnings.ts";
import type { LostMessages } from "./parts-reader.ts";
import { consumersWithStartFloors } from "./stored-start-floors.ts";
import { SegmentIndex } from "./stream-index.ts";
import { StreamReader } from "./stream-reader.ts";
import { type LossRelation, plainState, type StreamState } from "./stream-state.ts";
import { measureTail } from "./tail/measure-tail.ts";

/** If set, damaged messages are left out, and reported here once. */
type OnLost = ((lost: LostMessages) => void) | undefined;

/** The newest backup of each stream. */
type Latest = () => Promise<ReadonlyMap<string, StreamEntry>>;

export function repositorySources(
  repository: Repository,
  states: readonly StreamState[],
  onLost?: OnLost,
): BackupSource[] {
  let entries: ReturnType<Latest> | undefined;
  const latest: Latest = () => {
    entries ??= newestEntries(repository);
    return entries;
  };
  return states.map((state) => new RepositorySource(repository, state, onLost, latest));
}

/** The states of the sources that come from a repository. Directories are skipped. */
export const repositoryStates = (sources: readonly BackupSource[]): StreamState[] =>
  sources.flatMap((source) => (source instanceof RepositorySource ? source.state : []));

/** Whether a source is a bucket's backup from between two events of one incident. */
export const isWithinIncident = (source: BackupSource): boolean =>
  repositoryStates([source]).some(
    ({ relation, entry, baselineAt = entry.takenAt }) => relation === "before" && entry.takenAt > baselineAt,
  );

/** Nothing relates a directory to a loss. */
export const relationOf = (source: BackupSource): LossRelation =>
  repositoryStates([source])[0]?.relation ?? "unrelated";

/**
 * A stream of a repository at some moment. Its description comes from its record. Only a moment between two backups
 * needs messages for that. Throws the repository's read errors.
 */
export class RepositorySource implements BackupSource {
  readonly stream: string;
  readonly location: string;
  readonly repository: Repository;
  readonly state: StreamState;
  readonly #onLost: OnLost;
  readonly #latest: Latest;
  /** The first sequence of each damaged range that was reported. */
  readonly #reportedStarts: number[] = [];
  #unreadable = new SequenceRanges();
  #opened: StreamReader | undefined;

  constructor(
    repository: Repository,
    state: StreamState,
    onLost?: OnLost,
    latest: Latest = () => newestEntries(repository),
  ) {
    const { entry, until } = state;
    this.stream = entry.stream;
    this.location = `${repository.store.address} (${keyOf(entry)} of ${until?.toISOString() ?? entry.takenAt})`;
    this.repository = repository;
    this.state = state;
    this.#onLost = onLost;
    this.#latest = latest;
  }

  get whole(): BackupSource["whole"] {
    const isCutFromLaterBackup = this.state.seenUntil !== undefined;
    const isPart = this.hasLostMessages || isCutFromLaterBackup || this.firstSequence > 0;
    return isPart ? undefined : this.state.entry;
  }

  /** The start that leaves older messages out, or 0. */
  get firstSequence(): number {
    return this.state.start?.firstSequence ?? 0;
  }

  /** A source of another state, which treats damage as this one does, and does not report the same damage again. */
  ofState(state: StreamState): RepositorySource {
    const onLost = (lost: LostMessages): void => {
      const isSameRecord = state.entry.takenAt === this.state.entry.takenAt && state.entry.stream === this.stream;
      if (!isSameRecord || !this.#reportedStarts.includes(lost.first)) this.#onLost?.(lost);
    };
    return new RepositorySource(this.repository, state, this.#onLost && onLost, this.#latest);
  }

  /** Whether a reading has left out damaged messages. */
  get hasLostMessages(): boolean {
    return this.#reportedStarts.length > 0;
  }

  /** How many damaged messages were left out. */
  async countLostMessages(): Promise<number> {
    return this.hasLostMessages ? (await this.#open()).record.live.intersection(this.#unreadable).count : 0;
  }

  async describe(): Promise<BackupDescription> {
    const reader = await this.#open();
    const { record } = reader;
    const { state } = record;
    const all = await reader.sequences().catch((error: unknown) => {
      // Reading the messages reports the damage, and can go on after it.
      if (isDamage(error)) return record.live;
      throw error;
    });
    const { start } = this.state;
    const bytes = Math.round(state.bytes * (state.messages > 0 ? all.count / state.messages : 1));
    const tail = start && measureTail(start, { live: all, bytes, segments: reader.segments });
    const live = this.firstSequence > 0 ? all.above(this.firstSequence - 1) : all;
    const declared = {
      last_seq: Math.max(all.last, this.#end(reader).lastSequence),
      bytes: tail?.restored.bytes ?? bytes,
      first_ts: live.count > 0 ? state.first_ts : null,
      last_ts: live.count > 0 ? (this.state.until?.toISOString() ?? state.last_ts) : null,
    };
    const consumers = (await this.consumers()).map(consumerFacts);
    const redelivering = consumersBehind(await consumersWithStartFloors(reader));
    // A run may describe thousands of streams before it reads one. A small record is quickly read again.
    if (!this.state.until && record.segments.length <= 1) await this.close();
    return {
      config: this.state.config ?? record.config,
      created: record.created || undefined,
      cluster: record.cluster,
      facts: factsOfSequences(live, declared, consumers),
      live,
      largestStored: reader.segments.reduce(
        (max, { last, largest = 0 }) => (live.count > 0 && last >= live.first ? Math.max(max, largest) : max),
        0,
      ),
      storedBytes: reader.storedBytesFrom(this.firstSequence),
      lastBefore: lastBeforeIn(reader, all),
      storedBy: this.state.next ? undefined : backupTimeNs(record),
      tail,
      warnings: restoreWarnings(this.state, reader),
      earlierLoss: earlierLossWarning(this.state),
      lastDelivered: new Map(record.consumers.map(({ name, delivered }) => [name, delivered])),
      skipping: record.former?.filter(hasSkipped),
      lostTimers: redelivering.map(({ name }) => name),
      inexact: [...consumersOfMoment(this.state, reader), ...redelivering, ...consumersAhead(reader)],
    };
  }

  async consumers(): Promise<readonly ArchivedConsumer[]> {
    const reader = await this.#open();
    const stored = await consumersWithStartFloors(reader);
    return archivedConsumers(stored, Math.max(reader.record.through, reader.lastSequence)).map((consumer, index) => {
      const state = storedState(stored[index] as StoredConsumer);
      return state === undefined ? consumer : { ...consumer, state };
    });
  }

  async *read(take: (batch: EntryBatch) => void, options: ReadOptions): AsyncGenerator<void, StreamEnd> {
    const reader = await this.#open();
    const firstSequence = Math.max(this.firstSequence, options.select?.firstSequence ?? 0);
    const select = firstSequence > 0 ? { ...options.select, firstSequence } : options.select;
    yield* reader.read(take, { ...options, select, onLost: (lost) => this.#reportDamage(lost) });
    const end = this.#end(reader);
    // The stream goes on after its last message, also if the start leaves that out.
    return this.firstSequence > 0
      ? { ...end, lastSequence: Math.max(end.lastSequence, (await reader.sequences()).last) }
      : end;
  }

  async index(): Promise<StreamIndex | undefined> {
    if (this.firstSequence > 0) return undefined;
    return new SegmentIndex(await this.#open(), (lost) => this.#reportDamage(lost));
  }

  async newest(): Promise<BackupDescription | undefined> {
    const { entry: current, until } = this.state;
    const entry = (await this.#latest()).get(keyOf(current));
    if (!entry || (entry.takenAt === current.takenAt && !until)) return undefined;
    return await new RepositorySource(this.repository, plainState(entry)).describe().catch(unlessDamaged);
  }

  /** The stream's last backup or followed state. */
  async newestEntry(): Promise<StreamEntry> {
    return (await this.#latest()).get(keyOf(this.state.entry)) ?? this.state.entry;
  }

  async close(): Promise<void> {
    this.#opened = undefined;
  }

  async #open(): Promise<StreamReader> {
    this.#opened ??= await StreamReader.openToRestore(this.repository, this.state);
    return this.#opened;
  }

  /** The end of the stream in the base backup. Messages from the next backup may follow it. */
  #end({ record: { through, state } }: StreamReader): StreamEnd {
    const { until, continuesAfter = 0 } = this.state;
    const lastSequence = Math.max(continuesAfter, until ? Math.min(through, state.last_seq) : through);
    return { lastSequence, lastTime: parseRfc3339(state.last_ts) ?? 0n };
  }

  #reportDamage(lost: LostMessages): void {
    const { stream, first, last, error } = lost;
    if (!this.#onLost) {
      throw new RelightError(error.code, `cannot read messages ${first} to ${last} of "${stream}": ${error.message}`, {
        context: { ...error.context, stream, first, last },
        cause: error,
        hint: damageHint(this.state),
      });
    }
    this.#unreadable = this.#unreadable.union(SequenceRanges.from(lost.messages > 0 ? [[first, last]] : []));
    if (this.#reportedStarts.includes(first)) return;
    this.#reportedStarts.push(first);
    this.#onLost(lost);
  }
}

/** By the server's clock where the record has it. The extra millisecond covers a time that was rounded down. Pure. */
export const backupTimeNs = ({ takenAt, serverTime = takenAt }: StreamRecord): bigint =>
  BigInt(Date.parse(serverTime) + 1) * 1_000_000n;

export function damageHint({ entry, restoredParts }: StreamState): Hint {
  const salvage = hintWith`Use restore with ${Flag.salvage} to recover the readable messages (not supported by undo). To list the affected snapshots, run: ${suggested`relight verify --read-data`}`;
  if (restoredParts === undefined) return salvage;
  return hintWith`Part of this backup was already restored. Restore the rest from an intact copy of the repository. If there is none, recover any remaining readable messages with restore ${Flag.salvage}, unless you already have. Then preview accepting the data loss with: ${suggested`relight release ${keyOf(entry)} --dry-run`}`;
}

/**
 * Builds a lookup from a time to the last sequence that is certainly older, from the start second of each segment
 * slice. The closure is created in `lastOlder`, so that it does not keep the record in memory.
 */
function lastBeforeIn({ record, segments }: StreamReader, live: SequenceRanges): (time: bigint) => number {
  const { first_ts, last_ts, last_seq } = record.state;
  // Pairs of a time in ms and a sequence that was stored by then. Slice times are rounded down to seconds, hence the 999.
  const timedSequences = segments.flatMap(slicesOf).map(({ time, first }) => [time + 999, first]);
  timedSequences.push([Date.parse(first_ts), record.live.first]);
  if (live.last <= last_seq) timedSequences.push([Date.parse(last_ts), live.last]);
  return lastOlder(timedSequences);
}

const lastOlder =
  (timedSequences: readonly (readonly number[])[]) =>
  (time: bigint): number =>
    timedSequences.reduce(
      (last, [at = 0, sequence = 0]) => (at < Number(time / 1_000_000n) ? Math.max(last, sequence) : last),
      0,
    );

/** Consumers whose unacknowledged messages the server did not name. */
const consumersBehind = (consumers: readonly StoredConsumer[]): readonly ConsumerOutcome[] =>
  consumers
    .filter(({ exactState }) => exactState === undefined)
    .flatMap((consumer) =>
      redeliveryNotes(consumer).map((text) => ({ name: consumer.name, outcome: "behind" as const, text })),
    );

function redeliveryNotes(consumer: StoredConsumer): string[] {
  if (consumer.carriedState === undefined) return rolledBackNotes([consumer]);
  const repeated = countText(consumer.num_ack_pending + countUnrecordedAcks(consumer), "message");
  return [`consumer "${consumer.name}" will redeliver up to ${repeated} from before the backup`];
}

/** Consumers that had skipped messages, because they were ahead of the stream. A restore does not put them back. */
const consumersAhead = ({ record: { former = [] } }: StreamReader): readonly ConsumerOutcome[] =>
  former
    .filter(({ cause }) => cause === "ahead")
    .map(({ name, position }) => ({
      name,
      outcome: "ahead",
      text: `consumer "${name}" was ahead of the stream's last sequence and may have skipped messages after sequence ${position}`,
    }));

export interface StreamSource extends MessageSource {
  /** How the messages may differ from those that the stream had at that moment. */
  readonly warnings: readonly string[];
}

/** Presents a stream at one moment to code that also reads archives. Throws the repository's read errors. */
export async function streamSource(repository: Repository, state: StreamState): Promise<StreamSource> {
  const reader = await StreamReader.open(repository, state);
  return { ...toMessageSource(reader), warnings: momentWarnings(state, reader) };
}

/** The messages of a reader, or only those with some sequences. */
export const toMessageSource = (reader: StreamReader, only?: SequenceRanges): MessageSource => ({
  name: keyOf(reader.record),
  config: reader.record.config,
  isPart: only !== undefined,
  index: only ? undefined : new SegmentIndex(reader),
  read: (take, options) => reader.read(take, { ...options, only: only ?? options.only }),
});

/** Whether it is from the snapshots that `site move` has taken out of the target site's history. */
export function isSetAside(backup: BackupSource): boolean {
  if (!(backup instanceof RepositorySource)) return false;
  const { repository } = backup;
  return repository !== repository.target && repository.site?.number === repository.target.site?.number;
}
