import type { EntryBatch } from "../archive/archive-sink.ts";
import type { DropCounts, DropReason } from "../directory/manifest.ts";
import { type HeaderField, headerFields, headerValues, isKeyMarker } from "../header-block.ts";
import { SubjectPattern } from "../subjects/subject-pattern.ts";
import { SubjectTable } from "../subjects/subject-table.ts";
import { moveRow } from "./move-row.ts";

/** A regular expression for payloads, from `compilePayloadPattern`. */
export interface PayloadPattern {
  readonly source: string;
  /** Whether the time of a match is linear in the size of the payload. */
  readonly isLinear: boolean;
  /** `text`: `bytes` decoded as UTF-8, with replacement characters. */
  matches(text: string, bytes: Uint8Array): boolean;
}

/** Which messages to keep. Absent criteria match everything; of a list, one match is enough. */
export interface MessageSelection {
  readonly firstSequence?: number | undefined;
  readonly lastSequence?: number | undefined;
  /** Stored at or after this time, nanoseconds since 1970. */
  readonly after?: bigint | undefined;
  /** Stored before this time, nanoseconds since 1970. */
  readonly before?: bigint | undefined;
  readonly subjects?: readonly string[] | undefined;
  readonly excludeSubjects?: readonly string[] | undefined;
  readonly headers?: readonly { readonly name: string; readonly value?: string }[] | undefined;
  readonly excludeHeaders?: readonly string[] | undefined;
  readonly payloads?: readonly PayloadPattern[] | undefined;
  readonly excludePayloads?: readonly PayloadPattern[] | undefined;
}

/** How many subjects are cached with their result. */
const maxSubjects = 64 * 1024;

const payloadDecoder = new TextDecoder("utf-8", { ignoreBOM: true });

const Verdict = { unknown: 0, keep: 1, drop: 2 } as const;

/** Removes the rows of messages that are not selected. */
export class MessageFilter {
  readonly #selection: MessageSelection;
  readonly #keepsAll: boolean;
  /** Subjects without wildcards, of which there may be thousands. */
  readonly #named: ReadonlySet<string>;
  readonly #wanted: readonly SubjectPattern[];
  readonly #unwanted: readonly SubjectPattern[];
  readonly #subjects = new SubjectTable();
  readonly #verdicts = new Uint8Array(maxSubjects);
  readonly #dropped: Record<string, number> = {};
  /** Markers of deleted keys that a header or payload filter dropped. Their keys exist again. */
  markersDropped = 0;

  constructor(selection: MessageSelection) {
    this.#selection = selection;
    this.#keepsAll = Object.values(selection).every((value) => value === undefined);
    const { named = [], wild = [] } = Object.groupBy(selection.subjects ?? [], (text) =>
      /[*>]/.test(text) ? "wild" : "named",
    );
    this.#named = new Set(named);
    this.#wanted = wild.map((text) => new SubjectPattern(text));
    this.#unwanted = (selection.excludeSubjects ?? []).map((text) => new SubjectPattern(text));
  }

  get dropped(): DropCounts {
    return this.#dropped;
  }

  /** Moves the kept rows to the front and returns their number. */
  keep(batch: EntryBatch): number {
    const { rows, count } = batch;
    if (this.#keepsAll) return count;
    const { sequence, timestamp, offset, nameLength } = rows;
    const { bytes } = batch.kernels;
    // This runs for every message. Nothing here grows the kernels' memory, so the columns are fetched once.
    const { firstSequence = 0, lastSequence = Number.POSITIVE_INFINITY, after, before } = this.#selection;
    const byTime = after !== undefined || before !== undefined;
    const bySubject = this.#named.size + this.#wanted.length + this.#unwanted.length > 0;
    let kept = 0;
    for (let row = 0; row < count; row++) {
      const next = sequence[row] as number;
      let reason: DropReason | undefined;
      if (next < firstSequence || next > lastSequence) reason = "sequence";
      else if (byTime && !within(timestamp[row] as bigint, after, before)) reason = "time";
      else if (bySubject && !this.#hasSubject(bytes, offset[row] as number, nameLength[row] as number))
        reason = "subject";
      else reason = this.#contentReason(batch, row);
      if (reason === undefined) moveRow(rows, row, kept++);
      else this.#dropped[reason] = (this.#dropped[reason] ?? 0) + 1;
    }
    return kept;
  }

  #hasSubject(bytes: Uint8Array, at: number, length: number): boolean {
    if (this.#subjects.size >= maxSubjects) {
      this.#subjects.clear();
      this.#verdicts.fill(Verdict.unknown);
    }
    const number = this.#subjects.number(bytes, at, length);
    if (this.#verdicts[number] === Verdict.unknown) {
      const subject = this.#subjects.text(number);
      const unwanted = this.#unwanted.some((pattern) => pattern.covers(subject));
      const wanted =
        this.#named.size + this.#wanted.length === 0 ||
        this.#named.has(subject) ||
        this.#wanted.some((pattern) => pattern.covers(subject));
      this.#verdicts[number] = wanted && !unwanted ? Verdict.keep : Verdict.drop;
    }
    return this.#verdicts[number] === Verdict.keep;
  }

  #contentReason({ kernels, rows }: EntryBatch, row: number): "header" | "payload" | undefined {
    const { headers = [], excludeHeaders = [], payloads = [], excludePayloads = [] } = this.#selection;
    const byHeader = headers.length + excludeHeaders.length > 0;
    const byPayload = payloads.length + excludePayloads.length > 0;
    if (!byHeader && !byPayload) return undefined;
    const at = (rows.offset[row] as number) + (rows.nameLength[row] as number);
    const border = at + (rows.headerLength[row] as number);
    const fields = headerFields(kernels.bytes.subarray(at, border));
    let reason: "header" | "payload" | undefined;
    if (byHeader && !keepsHeaders(fields, headers, excludeHeaders)) reason = "header";
    else if (byPayload) {
      const payload = kernels.bytes.subarray(border, border + (rows.payloadLength[row] as number));
      if (!keepsPayload(this.#selection, payload)) reason = "payload";
    }
    if (reason && isKeyMarker(fields)) this.markersDropped++;
    return reason;
  }
}

function within(time: bigint, after: bigint | undefined, before: bigint | undefined): boolean {
  return (after === undefined || time >= after) && (before === undefined || time < before);
}

function keepsHeaders(
  fields: readonly HeaderField[],
  wanted: NonNullable<MessageSelection["headers"]>,
  unwanted: readonly string[],
): boolean {
  if (unwanted.some((name) => headerValues(fields, name).length > 0)) return false;
  if (wanted.length === 0) return true;
  return wanted.some(({ name, value }) => {
    const values = headerValues(fields, name);
    return value === undefined ? values.length > 0 : values.includes(value);
  });
}

/** The payload filters of a selection, in a form that can be sent to another thread. */
export interface PayloadSources {
  readonly payloads?: readonly string[] | undefined;
  readonly excludePayloads?: readonly string[] | undefined;
}

export const payloadSources = ({ payloads, excludePayloads }: MessageSelection = {}): PayloadSources => ({
  payloads: payloads?.map(({ source }) => source),
  excludePayloads: excludePayloads?.map(({ source }) => source),
});

/** Whether a single payload can keep the filter busy indefinitely. It must then run in a thread that can be terminated. */
export const mayBacktrack = ({ payloads = [], excludePayloads = [] }: MessageSelection = {}): boolean =>
  [...payloads, ...excludePayloads].some(({ isLinear }) => !isLinear);

export const withoutPayloadFilters = ({ payloads, excludePayloads, ...others }: MessageSelection): MessageSelection =>
  others;

export function keepsPayload({ payloads = [], excludePayloads = [] }: MessageSelection, payload: Uint8Array): boolean {
  const text = payloadDecoder.decode(payload);
  for (const pattern of excludePayloads) if (pattern.matches(text, payload)) return false;
  for (const pattern of payloads) if (pattern.matches(text, payload)) return true;
  return payloads.length === 0;
}
