import { isUtf8 } from "node:buffer";
import type { ArchivedMessage } from "../archive/read/message-source.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import { Kernels, slackBytes } from "../formats/kernels/kernels.ts";
import { visibleJson } from "../text/visible-text.ts";
import { type ContextJson, headersJson } from "./message-json.ts";

/** An escape such as `\u0001` takes six bytes for one. */
const maxExpansion = 6;
const nanosecondsPerSecond = 1_000_000_000n;

/** The escapes come from `visibleJson`, so the two cannot disagree. An empty text means that none is needed. */
function escapeFor(code: number): string {
  const character = String.fromCharCode(code);
  const escaped = visibleJson(character).slice(1, -1);
  return escaped === character ? "" : escaped;
}

/** By UTF-16 code, filled on first use. */
const escapes: (string | undefined)[] = new Array(0x10000);

/** For each byte that becomes one or two bytes of JSON: those in the low 16 bits, and their number above. Else 0. */
const shortForms = Int32Array.from({ length: 256 }, (_, byte) => {
  const form = escapeFor(byte) || String.fromCharCode(byte);
  if (byte >= 0x80 || form.length > 2) return 0;
  return form.charCodeAt(0) | ((form.charCodeAt(1) || 0) << 8) | (form.length << 16);
});

/**
 * Serialises messages as JSON lines, byte for byte as `visibleJson({ ...fields, ...messageJson(message, base64) })`.
 * It escapes payloads from bytes to bytes. Decoding them, building an object and encoding its JSON took most of the
 * time of an export. Each instance has a WebAssembly memory, so reuse it for all streams.
 */
export class MessageJsonLines {
  readonly #base64: boolean;
  readonly #kernels = Kernels.create();
  readonly #formsAt = this.#kernels.allocate(shortForms.byteLength);
  #bufferAt = this.#kernels.allocate(0);
  /** A view of the kernels' memory. */
  #buffer: Buffer = Buffer.alloc(0);
  #length = 0;
  #fields: ContextJson | undefined;
  /** The line up to the value of `seq`. */
  #start: Uint8Array = new Uint8Array();
  #secondStart = 0n;
  #secondText = secondText(0n);

  constructor(base64 = false) {
    this.#base64 = base64;
    for (const [byte, form] of shortForms.entries()) this.#kernels.view.setInt32(this.#formsAt + 4 * byte, form, true);
  }

  /** The number of bytes since the last `take`. */
  get length(): number {
    return this.#length;
  }

  add({ sequence, time, subject, headers, payload }: ArchivedMessage, fields: ContextJson): void {
    if (fields !== this.#fields) this.#start = Buffer.from(visibleJson({ ...fields, seq: 0 }).slice(0, -"0}".length));
    this.#fields = fields;
    let textLength = subject.length;
    // The punctuation around a header takes less than two escapes.
    for (const { name, value } of headers) textLength += name.length + value.length + 2;
    const variableBytes = maxExpansion * (textLength + payload.length);
    this.#reserve(this.#start.length + variableBytes + 128 + slackBytes + payload.length);
    const buffer = this.#buffer;
    let at = writeBytes(buffer, this.#length, this.#start);
    at = writeAscii(buffer, at, String(sequence));
    at = this.#writeTime(at, time);
    at = writeString(buffer, writeAscii(buffer, at, 'Z","subject":'), subject);
    if (headers.length > 0) at = writeHeaders(buffer, writeAscii(buffer, at, ',"headers":'), headers);
    const textEnd = this.#base64 ? -1 : this.#writeEscaped(writeAscii(buffer, at, ',"data":"'), payload);
    at = textEnd >= 0 ? textEnd : writeBase64(buffer, writeAscii(buffer, at, ',"data_base64":"'), payload);
    this.#length = writeAscii(buffer, at, '"}\n');
  }

  /** Returns the lines that were added. The next `add` overwrites them. */
  take(): Uint8Array {
    const lines = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    return lines;
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#buffer.length) return;
    const size = 2 * this.#length + bytes;
    this.#bufferAt = this.#kernels.enlarge(this.#bufferAt, this.#buffer.length, size);
    this.#buffer = Buffer.from(this.#kernels.bytes.buffer, this.#bufferAt, size);
  }

  /** Writes the content of a JSON string and returns its end, or -1 if the payload is not valid UTF-8. */
  #writeEscaped(start: number, payload: Uint8Array): number {
    const kernels = this.#kernels;
    const buffer = this.#buffer;
    const base = this.#bufferAt;
    const { length } = payload;
    // The kernel reads a copy at the end of the buffer, which the output never reaches.
    const copyAt = base + buffer.length - length;
    kernels.bytes.set(payload, copyAt);
    let isValidated = false;
    let at = start;
    for (let index = 0; index < length;) {
      const byte = payload[index] as number;
      if (shortForms[byte] !== 0) {
        at = kernels.escapeJson(copyAt + index, copyAt + length, base + at, this.#formsAt) - base;
        index = kernels.escapeStop - copyAt;
        continue;
      }
      isValidated ||= isUtf8(payload);
      if (!isValidated) return -1;
      const size = characterSize(byte);
      // No character of four bytes is escaped.
      const escaped = size === 4 ? "" : escapeAt(payload, index, size);
      if (escaped !== "") at = writeAscii(buffer, at, escaped);
      else for (let next = 0; next < size; next++) buffer[at++] = payload[index + next] as number;
      index += size;
    }
    return at;
  }

  /** Writes the field up to its last digit. Neighbouring messages usually share the second, so its text is cached. */
  #writeTime(start: number, time: bigint): number {
    let fraction = Number(time - this.#secondStart);
    if (fraction < 0 || fraction >= 1e9) {
      fraction = Number(((time % nanosecondsPerSecond) + nanosecondsPerSecond) % nanosecondsPerSecond);
      this.#secondStart = time - BigInt(fraction);
      this.#secondText = secondText(time);
    }
    const buffer = this.#buffer;
    const digitsAt = writeBytes(buffer, start, this.#secondText);
    for (let at = digitsAt + 8, rest = fraction | 0; at >= digitsAt; at--, rest = (rest / 10) | 0)
      buffer[at] = 0x30 + (rest % 10);
    return digitsAt + 9;
  }
}

const secondText = (time: bigint): Uint8Array =>
  Buffer.from(`,"time":"${isoTime(time).slice(0, -"000000000Z".length)}`);

function writeBytes(target: Buffer, at: number, bytes: Uint8Array): number {
  target.set(bytes, at);
  return at + bytes.length;
}

/** For a few characters, a loop is faster than a call into Node. */
function writeAscii(target: Buffer, at: number, text: string): number {
  for (let index = 0; index < text.length; index++) target[at + index] = text.charCodeAt(index);
  return at + text.length;
}

/** Writes a JSON string with its quotes. Most subjects and headers need no escape. */
function writeString(target: Buffer, start: number, text: string): number {
  const forms = shortForms;
  let at = start;
  target[at++] = 0x22;
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    const isPlain = code < 0x80 && (forms[code] as number) >> 16 === 1;
    if (!isPlain) return start + target.write(visibleJson(text), start);
    target[at++] = code;
  }
  target[at++] = 0x22;
  return at;
}

function writeHeaders(target: Buffer, start: number, headers: ArchivedMessage["headers"]): number {
  if (!keepsOrder(headers)) return start + target.write(visibleJson(headersJson(headers)), start);
  let at = start;
  for (const { name, value } of headers) {
    at = writeString(target, writeAscii(target, at, at === start ? "{" : "],"), name);
    at = writeString(target, writeAscii(target, at, ":["), value);
  }
  return writeAscii(target, at, "]}");
}

/** An object would group repeated names, and put names that are integers first. Long lists are not worth comparing. */
function keepsOrder(headers: ArchivedMessage["headers"]): boolean {
  if (headers.length > 16) return false;
  return headers.every(
    ({ name }, index) => !/^\d/.test(name) && headers.findIndex((other) => other.name === name) === index,
  );
}

function writeBase64(target: Buffer, at: number, payload: Uint8Array): number {
  return at + target.write(payload.toBase64(), at, "latin1");
}

/** In UTF-8, the leading ones of the first byte count the bytes of a character. */
const characterSize = (firstByte: number): number => Math.clz32(~(firstByte << 24)) || 1;

/** The escape for the valid UTF-8 character of `size` bytes at `index`. */
function escapeAt(payload: Uint8Array, index: number, size: number): string {
  let code = (payload[index] as number) & (size === 1 ? 0x7f : 0x7f >> size);
  for (let next = 1; next < size; next++) code = (code << 6) | ((payload[index + next] as number) & 0x3f);
  escapes[code] ??= escapeFor(code);
  return escapes[code] as string;
}
