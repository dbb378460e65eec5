import type { ArchivedConsumer, ArchiveReport } from "../archive/archive-inspector.ts";
import type { SequenceRanges } from "../sequence-ranges.ts";

/** A consumer in the archive. */
export interface ConsumerFacts {
  readonly name: string;
  readonly config: { readonly [key: string]: unknown };
  /** Undefined if the archive has no state: the consumer then starts by its deliver policy. */
  readonly state?:
    | {
        readonly delivered: { readonly consumer_seq: number; readonly stream_seq: number };
        readonly ack_floor: { readonly consumer_seq: number; readonly stream_seq: number };
        readonly pending: number;
      }
    | undefined;
  /** Only during a restore: its position in the backup, if that was beyond the end of the restored stream. */
  readonly setBackFrom?: number | undefined;
}

/**
 * What a restore needs to know about an archive, as plain JSON. The manifest stores it, so that an archive with the
 * right hash need not be decoded again. Times are RFC 3339 with nanoseconds.
 */
export interface ArchiveFacts {
  readonly format: "v1" | "v2";
  readonly decodedBytes: number;
  readonly messages: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly firstTime: string | null;
  readonly lastTime: string | null;
  /** The stream's last sequence, which can be higher than its last live message's. */
  readonly streamLastSequence: number;
  /** The longest run of sequences without a message, between the first message and the stream's last sequence. */
  readonly largestGap: number;
  /** Messages with their own time to live. */
  readonly ttlMessages: number;
  /** Bytes of headers and payload in the largest message. Absent if that is at most 64 KiB, or not known. */
  readonly largestMessage?: number | undefined;
  /** Deleted messages that a server before 2.10 would restore. */
  readonly resurrects: number;
  /** The last sequence that a server before 2.10 would restore, as it does not see where a purge is stored. */
  readonly lastSequenceBefore210: number;
  /**
   * v1: whether a server without the archive's index would have other messages, another last sequence, or no stream.
   */
  readonly needsIndex: boolean;
  /** Size of the live messages, as a file store counts it; absent if not known exactly. */
  readonly bytes?: number | undefined;
  /**
   * v1: whether the index matches what a server will find, so that no limit removes more during a restore. Not so
   * before 2.10: limits are not applied during a snapshot there, so the archive can exceed them with a correct index.
   */
  readonly indexMatches: boolean;
  /** Zero bytes follow the tar. Servers from 2.12.6 to 2.14 cannot restore such an archive. */
  readonly trailingZeros: boolean;
  /**
   * Messages that work-queue and interest streams delete during a restore, because consumers have acknowledged them.
   */
  readonly acknowledged: number;
  /** Some live sequences to check after a restore. */
  readonly samples: readonly number[];
  readonly consumers: readonly ConsumerFacts[];
  /** v1 only: the configuration in the archive. */
  readonly inside?:
    | {
        readonly name: string;
        readonly created: string;
        readonly config: { readonly name: string; readonly [key: string]: unknown };
      }
    | undefined;
}

export function consumerFacts({ name, config, state }: ArchivedConsumer): ConsumerFacts {
  return {
    name,
    config: config as ConsumerFacts["config"],
    state: state && {
      delivered: { consumer_seq: state.delivered.consumer, stream_seq: state.delivered.stream },
      ack_floor: { consumer_seq: state.ackFloor.consumer, stream_seq: state.ackFloor.stream },
      pending: state.pending.length,
    },
  };
}

/** Extracts the facts from a report. Pure. */
export function archiveFacts(report: ArchiveReport): ArchiveFacts {
  const consumers = report.consumers.map(consumerFacts);
  return {
    format: report.format,
    decodedBytes: report.decodedBytes,
    messages: report.live.messages,
    firstSequence: report.live.firstSequence,
    lastSequence: report.live.lastSequence,
    firstTime: isoTime(report.live.firstTime),
    lastTime: isoTime(report.live.lastTime),
    streamLastSequence: report.lastSequence,
    largestGap: largestGap(report.live.ranges, report.lastSequence),
    ttlMessages: report.ttlMessages,
    ...(report.largestMessage !== undefined && { largestMessage: report.largestMessage }),
    resurrects: report.resurrects,
    lastSequenceBefore210: report.lastSequenceBefore210,
    needsIndex: needsIndex(report),
    bytes: report.live.bytes,
    indexMatches: report.indexMatches && report.index !== "idx",
    trailingZeros: report.problems.some((problem) => problem.code === "trailing-zeros"),
    acknowledged: maxAcknowledged(report.live.ranges, consumers),
    samples: sampleSequences(report.live.ranges),
    consumers,
    inside: report.stream && {
      name: report.stream.name,
      created: report.stream.created,
      config: report.stream.config as { name: string; [key: string]: unknown },
    },
  };
}

/** What a stream's state says of it, as for a v2 archive. Pure. */
export function factsOfState(
  said: { readonly [key: string]: unknown },
  consumers: readonly ConsumerFacts[] = [],
): ArchiveFacts {
  const count = (key: string): number => Number(said[key] ?? 0);
  const time = (key: string): string | null => (typeof said[key] === "string" ? said[key] : null);
  const last = count("last_seq");
  return {
    format: "v2",
    decodedBytes: count("bytes"),
    messages: count("messages"),
    firstSequence: count("first_seq"),
    lastSequence: last,
    firstTime: time("first_ts"),
    lastTime: time("last_ts"),
    streamLastSequence: last,
    largestGap: 0,
    ttlMessages: 0,
    resurrects: 0,
    lastSequenceBefore210: last,
    needsIndex: false,
    indexMatches: true,
    trailingZeros: false,
    acknowledged: 0,
    samples: [],
    consumers,
  };
}

/** The same for a stream whose sequences are known. Pure. */
export function factsOfSequences(
  live: SequenceRanges,
  said: { readonly last_seq: number; readonly [key: string]: unknown },
  consumers: readonly ConsumerFacts[],
): ArchiveFacts {
  return {
    ...factsOfState({ ...said, messages: live.count, first_seq: live.first }, consumers),
    lastSequence: live.last,
    largestGap: largestGap(live, said.last_seq),
    acknowledged: maxAcknowledged(live, consumers),
    samples: sampleSequences(live),
  };
}

function maxAcknowledged(live: SequenceRanges, consumers: readonly ConsumerFacts[]): number {
  const delivered = consumers.reduce((most, { state }) => Math.max(most, state?.delivered.stream_seq ?? 0), 0);
  const pending = consumers.reduce((sum, consumer) => sum + (consumer.state?.pending ?? 0), 0);
  return Math.max(0, live.countUpTo(delivered) - pending);
}

function needsIndex(report: ArchiveReport): boolean {
  const { format, index, live, lastSequence, records, liveWithoutIndexDiffers, problems } = report;
  // Such an archive has no index. A server would keep older messages in place of newer, deleted ones.
  if (problems.some(({ code }) => code === "limits-applied")) return true;
  if (format === "v2") return false;
  // An encrypted 2.14 server cannot open a stream whose only block is empty without the index, and loses it at its next
  // start.
  const emptyBlocks = index !== "none" && records.total === 0;
  return liveWithoutIndexDiffers || emptyBlocks || (index === "idx" && live.lastSequence < lastSequence);
}

/** See `ArchiveFacts`. */
function largestGap(live: SequenceRanges, lastSequence: number): number {
  let gap = 0;
  let before = 0;
  for (const [first, last] of live) {
    if (before > 0) gap = Math.max(gap, first - before - 1);
    before = last;
  }
  return before > 0 ? Math.max(gap, lastSequence - before) : 0;
}

const sampleRuns = 6;

/** Returns the first and last sequence of some runs of live messages, spread over the stream. */
function sampleSequences(live: SequenceRanges): number[] {
  if (live.count === 0) return [];
  const samples = new Set([live.first, live.last]);
  const every = Math.max(1, Math.floor(live.runs / sampleRuns));
  let index = 0;
  for (const [first, last] of live) {
    if (index++ % every !== 0) continue;
    samples.add(first).add(last);
    samples.add(first + Math.floor((last - first) / 2));
  }
  return [...samples].sort((a, b) => a - b).slice(0, 24);
}

/** Formats a time as RFC 3339 with nanoseconds. */
export function isoTime(nanoseconds: bigint): string;
export function isoTime(nanoseconds: bigint | undefined): string | null;
export function isoTime(nanoseconds: bigint | undefined): string | null {
  if (nanoseconds === undefined) return null;
  const second = 1_000_000_000n;
  const fraction = ((nanoseconds % second) + second) % second;
  const whole = Number((nanoseconds - fraction) / 1_000_000n);
  // A template would keep its parts, which is four times the memory in a plan of many keys.
  return [new Date(whole).toISOString().slice(0, 20), fraction.toString().padStart(9, "0"), "Z"].join("");
}
