import type { ArchivedConsumer } from "../archive/archive-report.ts";
import type { EntryBatch } from "../archive/archive-sink.ts";
import { LiveReader, refuseHidden } from "../archive/live-reader.ts";
import { V1Writer } from "../archive/v1-writer.ts";
import { V2Writer } from "../archive/v2-writer.ts";
import { Kernels } from "../kernels/kernels.ts";
import { describeConsumer, longestStateDescription } from "../natsarc/encode-natsarc.ts";
import type { StreamStateJson } from "../natsarc/natsarc-json.ts";
import { parseRfc3339 } from "../rfc3339.ts";
import type { ArchiveEdit, ContentNumbers, EditReport, EditSource, EditTarget } from "./archive-edit.ts";
import { ConsumerEditor } from "./consumer-editor.ts";
import type { NewestPerSubject } from "./newest-per-subject.ts";
import { describeHead, StreamEditor } from "./stream-editor.ts";

export interface EditOutput {
  /** Receives the archive in pieces, each valid only during the call. If absent, nothing is written. */
  readonly write?: (piece: Uint8Array) => void;
  /** v2: receives the head before the messages instead of `write`. `likely`: the head is not expected to change. */
  readonly writeHead?: (head: Uint8Array, likely: boolean) => void;
}

export interface Edited {
  readonly report: EditReport;
  /** v2: the head for the beginning of the archive, which replaces as many bytes there. */
  readonly head: Uint8Array | undefined;
}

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
  readonly #editor: StreamEditor;
  readonly #archived: ArchivedConsumer[];
  readonly #v1: V1Writer | undefined;
  readonly #v2: V2Writer | undefined;
  /** The expected size of the result, as far as it is known in advance. */
  #forecast: ContentNumbers | undefined;
  #begun = false;
  /** v2: the number of messages in the source's state. */
  #announced = 0;
  #sourceLast: number;

  constructor(
    edit: ArchiveEdit,
    source: EditSource & { readonly newest?: NewestPerSubject | undefined },
    target: EditTarget,
    { write, writeHead, kernels = Kernels.create() }: EditOutput & { readonly kernels?: Kernels | undefined },
  ) {
    const { select, subjects, obfuscate, renumber } = edit;
    // If no message changes, the source's numbers are probably also the result's.
    const keepsAll = !(select || source.newest || subjects || obfuscate || renumber);
    this.#edit = edit;
    this.#sourceLast = source.lastSequence ?? 0;
    this.#archived = [...(source.consumers ?? [])];
    this.#forecast = keepsAll ? source.content : undefined;
    const written = (batch: EntryBatch): void => {
      this.#begin();
      (this.#v1 ?? this.#v2)?.messages(batch);
    };
    this.#editor = new StreamEditor(edit, { ...target, kernels, newest: source.newest, write: written });
    if (write && target.format === "v1") this.#v1 = new V1Writer(kernels, { ...target, write });
    else if (write) {
      const head = writeHead && ((bytes: Uint8Array) => writeHead(bytes, this.#forecast !== undefined));
      this.#v2 = new V2Writer(kernels, { compress: target.compress, write, writeHead: head });
    }
    this.#reader = new LiveReader(
      source,
      {
        state: (state) => {
          this.#sourceLast = Math.max(this.#sourceLast, state.last_seq);
          this.#announced = state.messages;
          if (keepsAll) this.#forecast = contentOf(state);
        },
        ...(source.consumers ? {} : { consumer: (consumer: ArchivedConsumer) => void this.#archived.push(consumer) }),
        messages: (batch) => this.#editor.messages(batch),
      },
      kernels,
    );
  }

  /** Takes the next compressed bytes, cut anywhere, and does not keep them. */
  push(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  /** Ends the input. */
  end(): Edited {
    this.#reader.end();
    const end = { lastSequence: this.#sourceLast, lastTime: this.#reader.lastTime };
    const { report, content, consumers } = this.#editor.end(end, this.#archived);
    refuseHidden(this.#reader, this.#announced, report.sourceMessages);
    this.#v1?.end(content.lastSequence, content.lastTime ?? 0n, consumers);
    this.#begin();
    const head = this.#v2?.end(describeHead(content, consumers));
    return { report, head: this.#v2?.headStands ? undefined : head };
  }

  /** Writes a v2 head with its greatest possible length: positions can only get smaller, and pending messages fewer. */
  #begin(): void {
    if (!this.#v2 || this.#begun) return;
    this.#begun = true;
    const { kept } = new ConsumerEditor(this.#edit).result(this.#archived, undefined);
    const longest = [
      longestStateDescription,
      ...kept.map(({ name, config, state }) => describeConsumer(name, config, state)),
    ];
    this.#v2.begin(longest, this.#forecast ? describeHead(this.#forecast, kept) : longest);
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
