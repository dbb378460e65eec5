import { RelightError } from "../../errors.ts";
import type { ArchivedConsumer } from "../archive/archive-report.ts";
import type { EntryBatch } from "../archive/archive-sink.ts";
import type { BlockTurns } from "../archive/block-memory.ts";
import { LiveReader } from "../archive/live-reader.ts";
import { refuseHidden } from "../archive/refuse-hidden.ts";
import { V1Writer } from "../archive/v1-writer.ts";
import { V2Writer } from "../archive/v2-writer.ts";
import { isoTime } from "../directory/archive-facts.ts";
import { Kernels } from "../kernels/kernels.ts";
import { describeConsumer, describeState, longestStateDescription } from "../natsarc/encode-natsarc.ts";
import type { StreamStateJson } from "../natsarc/natsarc-json.ts";
import { parseRfc3339 } from "../rfc3339.ts";
import { SequenceRanges } from "../sequence-ranges.ts";
import type { ArchiveEdit, ContentNumbers, EditReport, EditSource, EditTarget } from "./archive-edit.ts";
import { ConsumerEditor } from "./consumer-editor.ts";
import { MessageChanger } from "./message-changer.ts";
import { MessageFilter } from "./message-filter.ts";
import type { NewestPerSubject } from "./newest-per-subject.ts";

export interface EditOutput {
  /** Receives the archive in pieces, each valid only during the call. If absent, nothing is written. */
  readonly write?: (piece: Uint8Array, inBlock?: boolean) => void;
  /** v1, uncompressed: how long pieces of blocks stay valid after that. */
  readonly turns?: BlockTurns;
  /** v2: receives the head before the messages instead of `write`. `likely`: the head is not expected to change. */
  readonly writeHead?: (head: Uint8Array, likely: boolean) => void;
}

export interface Edited {
  readonly report: EditReport;
  /** v2: the head for the beginning of the archive, which replaces as many bytes there. */
  readonly head: Uint8Array | undefined;
}

const zeroTime = "0001-01-01T00:00:00Z";
/** The largest record that a file store can recover. Source: nats-server server/filestore.go (`rlBadThresh`). */
const maxV1Record = 32 * 1024 * 1024;
const maxV1Subject = 65_535;

/**
 * Makes a new archive from an archive of either format while its bytes arrive. It keeps the messages that an edit
 * selects and adapts the consumers, and can change the format and name. With `newest` the source is read twice: first
 * by {@link NewestCounter}, whose result is passed in.
 *
 * Throws ARCHIVE_DAMAGED, and USAGE for a message that is too large for v1 archives.
 */
export class ArchiveEditor {
  readonly #edit: ArchiveEdit;
  readonly #reader: LiveReader;
  readonly #kernels: Kernels;
  #sourceEnded = false;
  readonly #filter: MessageFilter;
  readonly #newest: NewestPerSubject | undefined;
  readonly #changer: MessageChanger;
  readonly #consumers: ConsumerEditor;
  readonly #archived: ArchivedConsumer[] = [];
  readonly #toV1: boolean;
  readonly #v1: V1Writer | undefined;
  readonly #v2: V2Writer | undefined;
  readonly #kept = new SequenceRanges();
  /** The expected size of the result, as far as it is known in advance. */
  #forecast: ContentNumbers | undefined;
  #begun = false;
  #sourceMessages = 0;
  /** v2: the number of messages in the source's state. */
  #announced = 0;
  #messages = 0;
  #bytes = 0;
  #firstSequence = 0;
  #lastSequence = 0;
  #firstTime: bigint | undefined;
  #lastTime: bigint | undefined;
  #sourceLast: number;

  constructor(
    edit: ArchiveEdit,
    source: EditSource & { readonly newest?: NewestPerSubject | undefined },
    target: EditTarget,
    { write, turns, writeHead, kernels = Kernels.create() }: EditOutput & { readonly kernels?: Kernels | undefined },
  ) {
    this.#edit = edit;
    this.#kernels = kernels;
    this.#sourceLast = source.lastSequence ?? 0;
    for (const consumer of source.consumers ?? []) this.#archived.push(consumer);
    this.#newest = source.newest;
    this.#forecast = source.content;
    this.#filter = new MessageFilter(edit.select ?? {});
    this.#changer = new MessageChanger(kernels, edit, target.config, (batch) => this.#write(batch));
    this.#consumers = new ConsumerEditor(edit);
    this.#toV1 = target.format === "v1";
    const compress = target.compress ?? true;
    if (write && target.format === "v1") {
      const { config, created, emptyAsIn29 = false, index = false, restoredOrigins } = target;
      const options = { config, created, compress, emptyAsIn29, index, restoredOrigins };
      this.#v1 = new V1Writer(kernels, { ...options, write, turns });
    } else if (write) {
      const head = writeHead && ((bytes: Uint8Array) => writeHead(bytes, this.#foretold() !== undefined));
      this.#v2 = new V2Writer(kernels, { compress, write, writeHead: head });
    }
    this.#reader = new LiveReader(
      source,
      {
        state: (state) => {
          this.#sourceLast = Math.max(this.#sourceLast, state.last_seq);
          this.#announced = state.messages;
          this.#forecast = contentOf(state);
        },
        ...(source.consumers ? {} : { consumer: (consumer: ArchivedConsumer) => void this.#archived.push(consumer) }),
        messages: (batch) => this.#messagesOf(batch),
      },
      kernels,
    );
  }

  /** Takes the next compressed bytes, cut anywhere, and does not keep them. */
  push(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  /**
   * Appends the messages of a second archive (v2) after the source has ended. Their sequences continue the source's,
   * its consumers are left out, and everything else stays. `read` supplies its bytes.
   */
  append(read: (take: (bytes: Uint8Array) => void) => void): void {
    this.#endSource();
    const after = this.#lastOfSource();
    let last = after;
    const reader = new LiveReader(
      {},
      {
        messages: (batch) => {
          const { sequence } = batch.rows;
          for (let row = 0; row < batch.count; row++) sequence[row] = (sequence[row] as number) + after;
          last = sequence[batch.count - 1] as number;
          this.#changer.messages(batch);
        },
      },
      this.#kernels,
    );
    read((bytes) => reader.push(bytes));
    reader.end();
    this.#sourceLast = last;
  }

  #endSource(): void {
    if (!this.#sourceEnded) this.#reader.end();
    this.#sourceEnded = true;
  }

  /** Ends the input. */
  end(): Edited {
    this.#endSource();
    refuseHidden(this.#reader, this.#announced, this.#sourceMessages);
    const last = this.#edit.renumber ? this.#messages : this.#lastOfResult();
    const consumers = this.#consumers.result(this.#archived, {
      kept: this.#kept,
      lastSequence: last,
      renumbered: this.#edit.renumber ?? false,
    });
    const lastTime = this.#lastOfSource() === last || this.#messages === 0 ? this.#reader.lastTime : 0n;
    this.#v1?.end(last, lastTime, consumers.kept);
    let head: Uint8Array | undefined;
    if (this.#v2) {
      if (!this.#begun) this.#begin();
      const bytes = this.#v2.end(this.#descriptions(consumers.kept, this.#content(last)));
      if (!this.#v2.headStands) head = bytes;
    }
    const report: EditReport = {
      sourceMessages: this.#sourceMessages,
      messages: this.#messages,
      bytes: this.#bytes,
      firstSequence: this.#messages > 0 ? this.#firstSequence : last + 1,
      lastMessage: this.#lastSequence,
      lastSequence: last,
      firstTime: this.#firstTime,
      lastTime: this.#lastTime,
      dropped: { ...this.#filter.dropped, ...this.#newest?.dropped },
      markersDropped: this.#filter.markersDropped,
      consumers: consumers.kept.map(({ name }) => name),
      droppedConsumers: consumers.dropped,
      droppedPending: consumers.droppedPending,
      setBack: consumers.setBack,
    };
    return { report, head };
  }

  #lastOfSource(): number {
    return Math.max(this.#sourceLast, this.#lastSequence);
  }

  /** Returns the stream's last sequence. If the stream was cut, this is where. */
  #lastOfResult(): number {
    const cut = this.#edit.select?.lastSequence ?? Number.POSITIVE_INFINITY;
    return Math.min(this.#lastOfSource(), cut);
  }

  #messagesOf(batch: EntryBatch): void {
    this.#sourceMessages += batch.count;
    const { rows } = batch;
    this.#sourceLast = Math.max(this.#sourceLast, rows.sequence[batch.count - 1] as number);
    let count = this.#filter.keep(batch);
    if (this.#newest && count > 0) count = this.#newest.keep({ ...batch, count });
    if (count > 0) this.#changer.messages({ ...batch, count });
  }

  /** Writes the kept messages, which are final except for their sequences. */
  #write(batch: EntryBatch): void {
    const { rows, count } = batch;
    const { sequence, timestamp, nameLength, headerLength, payloadLength } = rows;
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
      if (this.#toV1 && (name > maxV1Subject || bytes > maxV1Record)) throw tooLarge(next);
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
    if (this.#v2 && !this.#begun) this.#begin();
    (this.#v1 ?? this.#v2)?.messages(batch);
  }

  /** Returns when the last sequence was stored, even if its message is gone. */
  #timeOf(last: number): bigint | undefined {
    const { lastTime } = this.#reader;
    const known = !this.#edit.renumber && last === this.#lastOfSource() && lastTime > (this.#lastTime ?? 0n);
    return known ? lastTime : this.#lastTime;
  }

  /** Writes a v2 head with its greatest possible length: positions can only get smaller, and pending messages fewer. */
  #begin(): void {
    this.#begun = true;
    const { kept } = this.#consumers.result(this.#archived, undefined);
    const longest = [
      longestStateDescription,
      ...kept.map(({ name, config, state }) => describeConsumer(name, config, state)),
    ];
    const foretold = this.#foretold();
    this.#v2?.begin(longest, foretold ? this.#descriptions(kept, foretold) : longest);
  }

  /** If no message changes, the source's numbers are probably also the result's. */
  #foretold(): ContentNumbers | undefined {
    const { select, subjects, obfuscate, renumber = false } = this.#edit;
    return select || this.#newest || subjects || obfuscate || renumber ? undefined : this.#forecast;
  }

  #content(last: number): ContentNumbers {
    return {
      messages: this.#messages,
      bytes: this.#bytes,
      firstSequence: this.#firstSequence,
      lastSequence: last,
      firstTime: this.#firstTime,
      lastTime: this.#timeOf(last),
    };
  }

  #descriptions(consumers: readonly ArchivedConsumer[], content: ContentNumbers): ReturnType<typeof describeState>[] {
    const { messages, bytes, firstSequence, lastSequence: last, firstTime, lastTime } = content;
    return [
      describeState({
        messages,
        bytes,
        // A server compacts the stream up to here. An empty stream that had messages begins after its last one.
        first_seq: messages > 0 ? firstSequence : last === 0 ? 0 : last + 1,
        first_ts: isoTime(firstTime) ?? zeroTime,
        last_seq: last,
        last_ts: isoTime(lastTime) ?? zeroTime,
        consumer_count: consumers.length,
      }),
      ...consumers.map(({ name, config, state }) => describeConsumer(name, config, state)),
    ];
  }
}

/** Reads the numbers from a v2 archive's state. */
function contentOf(state: StreamStateJson): ContentNumbers {
  return {
    messages: state.messages,
    bytes: state.bytes,
    firstSequence: state.first_seq,
    lastSequence: state.last_seq,
    firstTime: parseRfc3339(state.first_ts),
    lastTime: parseRfc3339(state.last_ts),
  };
}

function tooLarge(sequence: number): RelightError {
  return new RelightError("USAGE", `the message with sequence ${sequence} is too large for a v1 archive`, {
    hint: "A v1 archive holds messages of up to 32 MiB; make a v2 archive, which nats-server 2.15 and newer restore.",
    context: { sequence },
  });
}
