import { bucketKind } from "../archive/read/bucket-content.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { MessageSelection } from "../formats/edit/message-filter.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { limitOf, storedBytes } from "../jetstream/limit-of.ts";
import { allObjectMetadata } from "../repository/snapshots/object-outline.ts";
import { rollupIn } from "../repository/snapshots/segment-outline.ts";
import { countIn } from "../repository/snapshots/segment-sieve.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";

/** A stream at a moment between two backups. */
export interface BetweenBackups {
  readonly config: StreamConfig;
  /** The messages of the earlier backup, and those that came from then until the moment. */
  readonly live: SequenceRanges;
  readonly added: SequenceRanges;
  /** Messages of the earlier backup that the later one lacks. Only these can have been removed. */
  readonly gone: SequenceRanges;
  /** Where the messages are stored, if that is known. Their sizes can show that `max_bytes` was not reached. */
  readonly segments?: readonly Segment[];
  /** Reads some of the messages, in ascending order. It may leave out those that `select` does not match. */
  readonly read: (only: SequenceRanges, take: (batch: EntryBatch) => void, select?: MessageSelection) => Promise<void>;
}

/** Returns the messages that remain after the added ones have evicted older ones, as they did on the server. */
export async function applyLimits(stream: BetweenBackups): Promise<SequenceRanges> {
  const { config, added, gone } = stream;
  if (added.count === 0 || gone.count === 0) return stream.live;
  let live = stream.live.difference((await overwritten(stream)).intersection(gone));
  live = live.difference(oldest(gone.intersection(live), live.count - limitOf(config.max_msgs)));
  return live.difference(await overBytes({ ...stream, live }));
}

/** The messages of one subject that has added messages. */
interface SubjectHistory {
  /** Sequences from the earlier backup. */
  readonly older: number[];
  /** Added sequences. Without a limit per subject, none are kept. */
  readonly newer: number[];
  /** The sequence of the last added rollup, or 0. */
  rolledUpAt: number;
}

/**
 * Finds the messages that `max_msgs_per_subject` and rollups removed. Without such a limit, it keeps only the subjects
 * of rollups in memory.
 */
export async function overwritten({ config, live, added, gone, read }: BetweenBackups): Promise<SequenceRanges> {
  const maxPerSubject = limitOf(config.max_msgs_per_subject);
  const hasLimit = Number.isFinite(maxPerSubject);
  if (!hasLimit && !config.allow_rollup_hdrs) return new SequenceRanges();
  const subjects = new Map<string, SubjectHistory>();
  /** The sequence of the last rollup of the whole stream, or 0. */
  let allRolledUpAt = 0;
  // Clients roll up only the metadata of objects, so without a limit no chunk is overwritten.
  const select = bucketKind(config) === "objects" && !hasLimit ? { subjects: [allObjectMetadata] } : undefined;
  const takeAdded = (batch: EntryBatch): void => {
    for (let row = 0; row < batch.count; row++) {
      const rollup = config.allow_rollup_hdrs && rollupOf(batch, row);
      if (!rollup && !hasLimit) continue;
      const sequence = batch.rows.sequence[row] as number;
      const history = subjects.getOrInsertComputed(subjectOf(batch, row), newSubjectHistory);
      if (rollup) history.rolledUpAt = sequence;
      if (rollup === "all") allRolledUpAt = sequence;
      if (hasLimit) history.newer.push(sequence);
    }
  };
  await read(added, takeAdded, select);

  const rolledUp = new SequenceRanges();
  const takeCandidates = (batch: EntryBatch): void => {
    for (let row = 0; row < batch.count; row++) {
      const sequence = batch.rows.sequence[row] as number;
      const history = subjects.get(subjectOf(batch, row));
      if (!history) continue;
      if (hasLimit) history.older.push(sequence);
      else if (sequence < history.rolledUpAt || !added.has(sequence)) rolledUp.append(sequence);
    }
  };
  // With a limit of 1, an added message evicts every older one, so the surviving messages need not be read and counted.
  const candidates = hasLimit ? (maxPerSubject === 1 ? gone : live).difference(added) : gone.intersection(live);
  if (subjects.size > 0) await read(candidates.above(allRolledUpAt), takeCandidates, select);
  const evicted = [...subjects.values()].flatMap(({ older, newer, rolledUpAt }) => {
    const room = rolledUpAt > 0 ? 0 : maxPerSubject - newer.length;
    return [
      ...older.filter((sequence) => gone.has(sequence)).slice(0, Math.max(0, older.length - room)),
      ...newer.filter((sequence, index) => sequence < rolledUpAt || index < newer.length - maxPerSubject),
    ];
  });
  return SequenceRanges.from(evicted.sort((a, b) => a - b).map((sequence) => [sequence, sequence]))
    .union(rolledUp)
    .union(gone.upTo(allRolledUpAt - 1));
}

const newSubjectHistory = (): SubjectHistory => ({ older: [], newer: [], rolledUpAt: 0 });

/** Finds the messages that `max_bytes` removed. */
async function overBytes({ config, live, gone, read, segments }: BetweenBackups): Promise<SequenceRanges> {
  const removed = new SequenceRanges();
  let excess = -limitOf(config.max_bytes);
  if (!Number.isFinite(excess) || (segments && maxStoredBytes(segments, live) + excess <= 0)) return removed;
  await read(live, (batch) => {
    for (let row = 0; row < batch.count; row++) excess += storedBytes(batch, row, config);
  });
  await read(gone.intersection(live), (batch) => {
    for (let row = 0; row < batch.count && excess > 0; row++) {
      excess -= storedBytes(batch, row, config);
      removed.append(batch.rows.sequence[row] as number);
    }
  });
  return removed;
}

/** More than a server adds to a message's subject, headers and payload. */
const maxMessageOverhead = 40;

function maxStoredBytes(segments: readonly Segment[], live: SequenceRanges): number {
  const used = segments.filter((segment) => countIn(segment, live) > 0);
  return used.reduce((sum, { bytes, messages }) => sum + bytes + messages * maxMessageOverhead, 0);
}

/** The lowest `count` sequences. Pure. */
export function oldest(sequences: SequenceRanges, count: number): SequenceRanges {
  const lowest = new SequenceRanges();
  for (const [first, last] of sequences) {
    if (lowest.count >= count) break;
    lowest.appendRun(first, Math.min(last, first + count - lowest.count - 1));
  }
  return lowest;
}

/** Latin-1 keeps subjects apart that are not valid UTF-8. */
const subjectOf = ({ kernels, rows }: EntryBatch, row: number): string =>
  Buffer.from(kernels.bytes.buffer, rows.offset[row], rows.nameLength[row]).toString("latin1");

function rollupOf({ kernels, rows }: EntryBatch, row: number): ReturnType<typeof rollupIn> {
  const at = (rows.offset[row] as number) + (rows.nameLength[row] as number);
  return rollupIn(kernels.bytes, at, at + (rows.headerLength[row] as number));
}

/** A limit may have been raised between two backups. The messages that came meanwhile must fit. */
export function withHigherLimits(config: StreamConfig, later: StreamConfig): StreamConfig {
  const raised = ["max_msgs", "max_bytes", "max_msgs_per_subject"].filter(
    (name) => limitOf(later[name]) > limitOf(config[name]),
  );
  return { ...config, ...Object.fromEntries(raised.map((name) => [name, later[name]])) };
}
