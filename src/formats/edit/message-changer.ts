import type { EntryBatch } from "../archive/archive-sink.ts";
import { StagedBatch } from "../archive/staged-batch.ts";
import type { OpenJson } from "../filestore/meta-inf.ts";
import { headerBlock, headerFields } from "../header-block.ts";
import { type Kernels, RowFlag } from "../kernels/kernels.ts";
import { SubjectTable } from "../subjects/subject-table.ts";
import { subjectBytes, subjectText } from "../subjects/subject-text.ts";
import type { ArchiveEdit } from "./archive-edit.ts";

/** How many renamed subjects are cached. */
const maxSubjects = 64 * 1024;
const zero = 0x30;

/** Gives messages new subjects and, if obfuscated, new headers and payloads. Passes on all others unchanged. */
export class MessageChanger {
  readonly #edit: ArchiveEdit;
  readonly #kernels: Kernels;
  readonly #write: (batch: EntryBatch) => void;
  readonly #rewriter: MessageRewriter | undefined;
  readonly #subjects = new SubjectTable();
  readonly #names: (Uint8Array | undefined)[] = [];
  /** A counter's payload is its total, which it needs to continue. */
  readonly #keepsPayload: boolean;

  constructor(kernels: Kernels, edit: ArchiveEdit, config: OpenJson, write: (batch: EntryBatch) => void) {
    this.#edit = edit;
    this.#kernels = kernels;
    this.#write = write;
    this.#keepsPayload = config.allow_msg_counter === true;
    if (edit.subjects || edit.obfuscate) this.#rewriter = new MessageRewriter(kernels, write);
  }

  messages(batch: EntryBatch): void {
    if (this.#rewriter) this.#rewriter.messages(batch, (row) => this.#change(batch, row));
    else this.#write(batch);
  }

  #change(batch: EntryBatch, row: number): MessageChange {
    const subject = this.#subject(batch, row);
    const name = subject ? { subject } : {};
    const { obfuscate } = this.#edit;
    if (!obfuscate) return name;
    const fill = this.#keepsPayload ? {} : { fill: zero };
    const headerLength = batch.rows.headerLength[row] as number;
    if (headerLength === 0) return { ...name, ...fill };
    const at = (batch.rows.offset[row] as number) + (batch.rows.nameLength[row] as number);
    const fields = headerFields(this.#kernels.bytes.subarray(at, at + headerLength), subjectText);
    return { ...name, ...fill, headers: headerBlock(obfuscate.headers(fields)) };
  }

  #subject({ rows }: EntryBatch, row: number): Uint8Array | undefined {
    if (this.#subjects.size >= maxSubjects) {
      this.#subjects.clear();
      this.#names.length = 0;
    }
    const at = rows.offset[row] as number;
    const length = rows.nameLength[row] as number;
    const number = this.#subjects.number(this.#kernels.bytes, at, length);
    if (number === this.#names.length) {
      const old = subjectText(this.#kernels.bytes.subarray(at, at + length));
      const mapped = this.#edit.subjects?.rename(old) ?? old;
      const name = this.#edit.obfuscate?.subject(mapped) ?? mapped;
      this.#names.push(name === old ? undefined : subjectBytes(name));
    }
    return this.#names[number];
  }
}

/** Changes to a message; undefined leaves a part unchanged. */
export interface MessageChange {
  readonly subject?: Uint8Array;
  readonly headers?: Uint8Array;
  /** Fill the payload with this byte. */
  readonly fill?: number;
}

/** Bytes of messages in a batch. */
const stagingBytes = 1024 * 1024;

/** Copies messages with changes into separate memory, and passes them on in batches. */
export class MessageRewriter {
  readonly #kernels: Kernels;
  readonly #staged: StagedBatch;

  constructor(kernels: Kernels, write: (batch: EntryBatch) => void) {
    this.#kernels = kernels;
    this.#staged = new StagedBatch(kernels, stagingBytes, write);
  }

  /** Passes on the messages of a batch with the changes that `change` returns for each row. */
  messages(batch: EntryBatch, change: (row: number) => MessageChange): void {
    for (let row = 0; row < batch.count; row++) this.#add(batch, row, change(row));
    this.#staged.flush();
  }

  #add({ rows }: EntryBatch, row: number, { subject, headers, fill }: MessageChange): void {
    const oldName = rows.nameLength[row] as number;
    const oldHeaders = rows.headerLength[row] as number;
    const payloadLength = rows.payloadLength[row] as number;
    const nameLength = subject?.length ?? oldName;
    const headerLength = headers?.length ?? oldHeaders;
    const to = this.#staged.place(nameLength + headerLength + payloadLength);
    const { bytes } = this.#kernels;
    const from = rows.offset[row] as number;
    const border = from + oldName;
    if (subject) bytes.set(subject, to);
    else bytes.copyWithin(to, from, border);
    if (headers) bytes.set(headers, to + nameLength);
    else bytes.copyWithin(to + nameLength, border, border + oldHeaders);
    const payload = to + nameLength + headerLength;
    if (fill === undefined) bytes.copyWithin(payload, border + oldHeaders, border + oldHeaders + payloadLength);
    else bytes.fill(fill, payload, payload + payloadLength);
    const sequence = rows.sequence[row] as number;
    const time = rows.timestamp[row] as bigint;
    const flags = headerLength > 0 ? (rows.flags[row] as number) | RowFlag.headers : 0;
    this.#staged.add({ sequence, time, flags, nameLength, headerLength, payloadLength });
  }
}
