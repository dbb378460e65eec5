import { RelightError } from "../../errors.ts";
import type { ArchivedConsumer } from "../archive/archive-report.ts";
import type { EntryBatch } from "../archive/archive-sink.ts";
import { isoTime } from "../directory/archive-facts.ts";
import type { Kernels } from "../kernels/kernels.ts";
import { type Description, describeConsumer, describeState } from "../natsarc/encode-natsarc.ts";
import type { StreamStateJson } from "../natsarc/natsarc-json.ts";
import { SequenceRanges } from "../sequence-ranges.ts";
import type { ArchiveEdit, ContentNumbers, EditReport, EditTarget } from "./archive-edit.ts";
import { ConsumerEditor } from "./consumer-editor.ts";
import { MessageChanger } from "./message-changer.ts";
import { MessageFilter } from "./message-filter.ts";
import type { NewestPerSubject } from "./newest-per-subject.ts";

/** The last sequence of a stream, whose message may be gone. */
export interface StreamEnd {
  readonly lastSequence: number;
  /** When it was stored, in nanoseconds since 1970; 0 if that is unknown. */
  readonly lastTime: bigint;
}

/** A stream after an edit, without its messages. */
export interface EditedStream {
  readonly report: EditReport;
  /** The sequences that were kept, as the source numbers them. */
  readonly kept: SequenceRanges;
  readonly consumers: readonly ArchivedConsumer[];
  /** Its last sequence and time are those of the stream, not of the last message. */
  readonly content: ContentNumbers;
}

export interface StreamEditorOptions extends Pick<EditTarget, "format" | "config"> {
  /** The kernels whose memory holds the batches. */
  readonly kernels: Kernels;
  readonly newest?: NewestPerSubject | undefined;
  /** Receives the kept messages in their final form. */
  readonly write: (batch: EntryBatch) => void;
}

const zeroTime = "0001-01-01T00:00:00Z";
/** The largest record that a file store can recover. Source: nats-server server/filestore.go (`rlBadThresh`). */
const maxV1Record = 32 * 1024 * 1024;
const maxV1Subject = 65_535;

/**
 * Keeps and changes the messages that an edit selects, and adapts the consumers to them. Throws USAGE for a message
 * that is too large for a v1 archive.
 */
export class StreamEditor {
  readonly #edit: ArchiveEdit;
  readonly #options: StreamEditorOptions;
  readonly #filter: MessageFilter;
  readonly #changer: MessageChanger;
  readonly #kept = new SequenceRanges();
  #sourceMessages = 0;
  #sourceLast = 0;
  #messages = 0;
  #bytes = 0;
  #firstSequence = 0;
  #lastSequence = 0;
  #firstTime: bigint | undefined;
  #lastTime: bigint | undefined;

  constructor(edit: ArchiveEdit, options: StreamEditorOptions) {
    this.#edit = edit;
    this.#options = options;
    this.#filter = new MessageFilter(edit.select ?? {});
    this.#changer = new MessageChanger(options.kernels, edit, options.config, (batch) => this.#write(batch));
  }

  /** Takes the source's messages in ascending order. */
  messages(batch: EntryBatch): void {
    if (batch.count === 0) return;
    const { newest } = this.#options;
    this.#sourceMessages += batch.count;
    this.#sourceLast = batch.rows.sequence[batch.count - 1] as number;
    let count = this.#filter.keep(batch);
    if (newest && count > 0) count = newest.keep({ ...batch, count });
    if (count > 0) this.#changer.messages({ ...batch, count });
  }

  /** Takes the rest of the source. */
  end(source: StreamEnd, archived: readonly ArchivedConsumer[]): EditedStream {
    const { renumber: renumbered = false, select } = this.#edit;
    const sourceLast = Math.max(source.lastSequence, this.#sourceLast);
    const last = renumbered ? this.#messages : Math.min(sourceLast, select?.lastSequence ?? sourceLast);
    const kept = this.#kept;
    const consumers = new ConsumerEditor(this.#edit).result(archived, { kept, lastSequence: last, renumbered });
    const numbers = { messages: this.#messages, bytes: this.#bytes, lastSequence: last, firstTime: this.#firstTime };
    const report: EditReport = {
      ...numbers,
      sourceMessages: this.#sourceMessages,
      firstSequence: this.#messages > 0 ? this.#firstSequence : last + 1,
      lastMessage: this.#lastSequence,
      lastTime: this.#lastTime,
      dropped: { ...this.#filter.dropped, ...this.#options.newest?.dropped },
      markersDropped: this.#filter.markersDropped,
      consumers: consumers.kept.map(({ name }) => name),
      droppedConsumers: consumers.dropped,
      droppedPending: consumers.droppedPending,
      setBack: consumers.setBack,
    };
    const isSourceEnd = this.#messages === 0 || (!renumbered && last === sourceLast);
    const lastTime = isSourceEnd && source.lastTime > (this.#lastTime ?? 0n) ? source.lastTime : this.#lastTime;
    const content = { ...numbers, firstSequence: this.#firstSequence, lastTime };
    return { report, kept, consumers: consumers.kept, content };
  }

  /** Counts the kept messages, which are final except for their sequences. */
  #write(batch: EntryBatch): void {
    const { rows, count } = batch;
    const { sequence, timestamp, nameLength, headerLength, payloadLength } = rows;
    const toV1 = this.#options.format === "v1";
    let run = sequence[0] as number;
    let before = run - 1;
    // This runs for every message, so it counts in local variables and adds sequences as ranges.
    let total = 0;
    for (let row = 0; row < count; row++) {
      const next = sequence[row] as number;
      if (next !== before + 1) {
        this.#kept.appendRun(run, before);
        run = next;
      }
      before = next;
      const name = nameLength[row] as number;
      const headers = headerLength[row] as number;
      const bytes = 30 + name + headers + (headers > 0 ? 4 : 0) + (payloadLength[row] as number);
      if (toV1 && (name > maxV1Subject || bytes > maxV1Record)) throw tooLarge(next);
      total += bytes;
    }
    this.#kept.appendRun(run, before);
    this.#bytes += total;
    if (this.#edit.renumber) for (let row = 0; row < count; row++) sequence[row] = this.#messages + row + 1;
    if (this.#messages === 0) {
      this.#firstSequence = sequence[0] as number;
      this.#firstTime = timestamp[0] as bigint;
    }
    this.#messages += count;
    this.#lastSequence = sequence[count - 1] as number;
    this.#lastTime = timestamp[count - 1] as bigint;
    this.#options.write(batch);
  }
}

/** The state of a stream as servers write it. Pure. */
export function stateFromCounts({
  messages,
  bytes,
  firstSequence,
  lastSequence: last,
  firstTime,
  lastTime,
}: ContentNumbers): Pick<StreamStateJson, "messages" | "bytes" | "first_seq" | "first_ts" | "last_seq" | "last_ts"> {
  const firstSequenceIfEmpty = last === 0 ? 0 : last + 1;
  return {
    messages,
    bytes,
    // A server compacts the stream up to here. An empty stream that had messages begins after its last one.
    first_seq: messages > 0 ? firstSequence : firstSequenceIfEmpty,
    first_ts: isoTime(firstTime) ?? zeroTime,
    last_seq: last,
    last_ts: isoTime(lastTime) ?? zeroTime,
  };
}

/** What a v2 archive has before its messages: the state, and then the consumers. Pure. */
export const describeHead = (content: ContentNumbers, consumers: readonly ArchivedConsumer[]): Description[] => [
  describeState({ ...stateFromCounts(content), consumer_count: consumers.length }),
  ...consumers.map(({ name, config, state }) => describeConsumer(name, config, state)),
];

function tooLarge(sequence: number): RelightError {
  return new RelightError("USAGE", `message ${sequence} is too large for a v1 archive`, {
    hint: "Create a v2 archive (requires nats-server 2.15 or later). v1 archives are limited to 32 MiB per message.",
    context: { sequence },
  });
}
