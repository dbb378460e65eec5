import { countText } from "../../text/text.ts";
import type { ArchiveReport } from "../archive/archive-report.ts";
import type { EntryBatch, ReadArchive } from "../archive/archive-sink.ts";
import { LiveReader } from "../archive/live-reader.ts";
import { Kernels } from "../kernels/kernels.ts";
import { SequenceRanges } from "../sequence-ranges.ts";
import type { ContentNumbers, EditSource } from "./archive-edit.ts";
import { MessageFilter, type MessageSelection } from "./message-filter.ts";
import { type NewestOptions, NewestPerSubject } from "./newest-per-subject.ts";

/**
 * What is known about the messages from other sources: the stream when the snapshot began, or the archive when it was
 * verified.
 */
export interface KnownMessages {
  readonly messages?: number | undefined;
  /** The first sequence. */
  readonly first?: number | undefined;
}

export interface LimitedArchive {
  /** Returns kernels for one pass. */
  readonly kernels: () => Kernels;
  readonly known?: KnownMessages | undefined;
}

/** Receives the whole archive once, from its beginning. */
export interface ArchivePass {
  push(bytes: Uint8Array): void;
  end(): void;
}

/**
 * Removes the messages from an archive's report that the stream's limits had deleted. Servers leave them in their
 * blocks without a mark, and only an index shows them. Without an index, a server applies the limits again during a
 * restore, and so does this function. It starts with the limit per subject, so that nothing is lost that the stream
 * still had. Messages before the first known sequence were purged, which some servers do not mark either. Age limits
 * are not applied here, as they depend on the time of the restore. Returns the same report if no limit applies. Throws
 * the errors of reading.
 */
export function withLimits(
  report: ArchiveReport,
  source: LimitedArchive & { readonly read: ReadArchive },
): ArchiveReport {
  const passes = limitPasses(report, source);
  for (;;) {
    const step = passes.next();
    if (step.done) return step.value;
    source.read((bytes) => step.value.push(bytes));
    step.value.end();
  }
}

/** The same for callers that read the archive in another way. Each pass must receive all of it before the next. */
export function* limitPasses(
  report: ArchiveReport,
  source: LimitedArchive,
): Generator<ArchivePass, ArchiveReport, void> {
  const { format, index, live, stream, problems } = report;
  const { messages: expected, first = 0 } = source.known ?? {};
  if (format !== "v1" || index !== "none" || !stream || live.messages === expected) return report;
  const { max_msgs_per_subject: perSubject, max_msgs: messages, max_bytes: bytes, discard } = stream.config;
  // Such a stream never held more than its limits allow.
  const whole = discard === "new";
  let kept = live.ranges.above(first - 1);
  if (isLimit(perSubject)) kept = yield* newestOf(kept, perSubject, source);
  if (isLimit(messages) && !whole && kept.count > messages) kept = withoutFirst(kept, kept.count - messages);
  let content = kept.count < live.messages || (isLimit(bytes) && !whole) ? yield* contentOf(kept, source) : undefined;
  if (content && isLimit(bytes) && !whole && content.bytes > bytes) {
    kept = yield* withinBytes(kept, content.bytes - bytes, source);
    content = yield* contentOf(kept, source);
  }
  const gone = live.messages - kept.count;
  if (gone === 0 || !content) return report;
  const message = `skipped ${countText(gone, "message")} already removed by stream limits or a purge (the archive has no index)`;
  return {
    ...report,
    live: { messages: kept.count, firstSequence: kept.first, lastSequence: kept.last, ...content, ranges: kept },
    resurrects: report.resurrects + gone,
    problems: [...problems, { code: "limits-applied", severity: "note", message, count: gone }],
  };
}

const isLimit = (value: unknown): value is number => typeof value === "number" && value > 0;

function reading(
  live: SequenceRanges,
  { kernels }: LimitedArchive,
  messages: (batch: EntryBatch) => void,
): ArchivePass {
  return new LiveReader({ live }, { messages }, kernels());
}

function* newestOf(
  live: SequenceRanges,
  count: number,
  source: LimitedArchive,
): Generator<ArchivePass, SequenceRanges> {
  const counter = new NewestCounter({ count }, {}, { live }, source.kernels());
  yield counter;
  const newest = counter.end();
  const kept = new SequenceRanges();
  yield reading(live, source, (batch) => {
    const left = newest.keep(batch);
    for (let row = 0; row < left; row++) kept.append(batch.rows.sequence[row] as number);
  });
  return kept;
}

function withoutFirst(live: SequenceRanges, count: number): SequenceRanges {
  let left = count;
  for (const [first, last] of live) {
    if (left <= last - first) return live.above(first + left - 1);
    left -= last - first + 1;
  }
  return new SequenceRanges();
}

/** Size of a message as a file store counts it. */
const sizeOf = ({ rows }: EntryBatch, row: number): number => {
  const headers = rows.headerLength[row] as number;
  return 30 + (rows.nameLength[row] as number) + headers + (headers > 0 ? 4 : 0) + (rows.payloadLength[row] as number);
};

type Content = Pick<ContentNumbers, "bytes" | "firstTime" | "lastTime">;

function* contentOf(live: SequenceRanges, source: LimitedArchive): Generator<ArchivePass, Content> {
  let bytes = 0;
  let firstTime: bigint | undefined;
  let lastTime: bigint | undefined;
  yield reading(live, source, (batch) => {
    for (let row = 0; row < batch.count; row++) bytes += sizeOf(batch, row);
    firstTime ??= batch.rows.timestamp[0];
    lastTime = batch.rows.timestamp[batch.count - 1];
  });
  return { bytes, firstTime, lastTime };
}

/** Removes the oldest messages until `excess` bytes are gone. */
function* withinBytes(
  live: SequenceRanges,
  excess: number,
  source: LimitedArchive,
): Generator<ArchivePass, SequenceRanges> {
  let left = excess;
  let last = 0;
  yield reading(live, source, (batch) => {
    for (let row = 0; row < batch.count && left > 0; row++) {
      left -= sizeOf(batch, row);
      last = batch.rows.sequence[row] as number;
    }
  });
  return live.above(last);
}

/** The first pass of an edit that keeps the newest messages of each subject: it counts them. */
export class NewestCounter {
  readonly #newest: NewestPerSubject;
  readonly #reader: LiveReader;
  #ended = false;

  constructor(options: NewestOptions, select: MessageSelection, source: EditSource, kernels = Kernels.create()) {
    const filter = new MessageFilter(select);
    this.#newest = new NewestPerSubject(options);
    this.#reader = new LiveReader(
      source,
      {
        messages: (batch) => {
          const count = filter.keep(batch);
          if (count > 0) this.#newest.count({ ...batch, count });
        },
      },
      kernels,
    );
  }

  push(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  /** Ends the input and returns the counts for the second pass. */
  end(): NewestPerSubject {
    if (!this.#ended) this.#reader.end();
    this.#ended = true;
    return this.#newest;
  }
}
