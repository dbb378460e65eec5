import { isRelightError, RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { moveRow } from "../../formats/edit/move-row.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { KeyedHash } from "../../repository/keyed-hash.ts";
import { markOf } from "../../repository/message-mark.ts";
import type { Segment, StreamRecord } from "../../repository/stream-record.ts";
import { endingAt, readFromSequence } from "./read-messages.ts";
import type { StoreContext } from "./store-context.ts";

/** A smaller last segment is rewritten, so that frequent backups do not leave thousands of small segments. */
export const smallSegmentBytes = 256 * 1024;

/** Where to continue a stream that was stored before. */
export interface Continuation {
  /** Segments that stay as they are. */
  readonly kept: readonly Segment[];
  /** Where to start reading. The first messages were stored before, and show whether this is the same stream. */
  readonly from: number;
  /** Messages up to this sequence are only compared, not stored. */
  readonly comparedThrough: number;
}

/** Decides where to continue. Pure. */
export function continuationOf({ segments, marks, through }: StreamRecord): Continuation {
  const last = segments.at(-1);
  if (last === undefined) return { kept: [], from: through + 1, comparedThrough: through };
  const firstMark = Math.min(marks[0]?.sequence ?? last.last, through + 1);
  if (last.bytes >= smallSegmentBytes) return { kept: segments, from: firstMark, comparedThrough: through };
  return { kept: segments.slice(0, -1), from: Math.min(last.first, firstMark), comparedThrough: last.first - 1 };
}

/** Compares stored messages with the current ones of the same sequences. */
export class ContinuityCheck {
  readonly #marks: ReadonlyMap<number, string>;
  readonly #hash: KeyedHash;
  readonly #comparedThrough: number;
  readonly #stream: string;
  /** Number of messages that are unchanged. */
  confirmed = 0;

  constructor({ stream, marks }: StreamRecord, { comparedThrough }: Continuation, hash: KeyedHash) {
    this.#marks = new Map(marks.map(({ sequence, mark }) => [sequence, mark]));
    this.#hash = hash;
    this.#comparedThrough = comparedThrough;
    this.#stream = stream;
  }

  /** Returns the messages that are not stored yet. Throws HISTORY_DIVERGED. */
  pass(batch: EntryBatch): EntryBatch {
    const { rows, count } = batch;
    let kept = 0;
    for (let row = 0; row < count; row++) {
      const sequence = rows.sequence[row] as number;
      const known = this.#marks.get(sequence);
      if (known !== undefined && markOf(batch, row, this.#hash) !== known) throw rewritten(this.#stream, sequence);
      if (known !== undefined) this.confirmed++;
      if (sequence > this.#comparedThrough) moveRow(rows, row, kept++);
    }
    return { ...batch, count: kept };
  }
}

/** Why the stream with this name cannot be the stored one; undefined if it can be. Pure. */
export function otherStream(before: StreamRecord, { created, state }: StreamInfo): string | undefined {
  if (state.last_seq >= before.state.last_seq) return undefined;
  const again = created === before.created ? "" : ` (created again on ${created})`;
  return `it ends at sequence ${state.last_seq}${again}, but ended at ${before.state.last_seq} on ${before.takenAt}`;
}

/** Returns why a recreated stream differs from the stored one, after its last messages were checked. Pure. */
export function createdAgain(
  before: StreamRecord,
  { created }: StreamInfo,
  { confirmed }: Pick<ContinuityCheck, "confirmed">,
): string | undefined {
  if (created === before.created || confirmed > 0) return undefined;
  return `it was created again on ${created}, and has none of the last messages from ${before.takenAt}`;
}

/** Compares the last messages of a backup with the stream, and stores nothing. Returns why it is another stream. */
export async function otherHistory(
  { session, repository }: Pick<StoreContext, "session" | "repository">,
  record: StreamRecord,
  info: StreamInfo,
): Promise<string | undefined> {
  const other = otherStream(record, info);
  if (other !== undefined) return other;
  const { marks, segments: kept, through } = record;
  const from = marks[0]?.sequence ?? through + 1;
  const check = new ContinuityCheck(record, { kept, from, comparedThrough: through }, repository.hash);
  const sink = { messages: (batch: EntryBatch) => void check.pass(batch), room: () => Promise.resolve() };
  try {
    await readFromSequence(session, endingAt(info, through), from, { sink });
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return error.message;
    throw error;
  }
  return record.live.count === 0 ? undefined : createdAgain(record, info, check);
}

function rewritten(stream: string, sequence: number): RelightError {
  return new RelightError(
    "HISTORY_DIVERGED",
    `"${stream}" has a different message ${sequence} than at the last backup`,
    {
      context: { stream, sequence },
    },
  );
}
