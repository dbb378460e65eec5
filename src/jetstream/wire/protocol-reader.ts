/**
 * Reads the server's side of the NATS client protocol from one reused buffer. Source: docs.nats.io, "Client protocol"
 * (INFO, MSG, HMSG, PING, PONG, +OK, -ERR).
 */

import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { type Deliveries, EntryRows, Kernels } from "../../formats/kernels/kernels.ts";
import { spareBytes } from "../spare-memory.ts";

export interface ProtocolHandler {
  /** `headers` and `data` are views of the receive buffer, valid only during the call. */
  message(sid: number, subject: string, reply: string, headers: Buffer | undefined, data: Buffer): void;
  /** May take whole messages from the start of what arrived, and returns their bytes; the others go to `message`. */
  bulk?(bytes: Buffer): number;
  ping(): void;
  pong(): void;
  info(json: string): void;
  error(text: string): void;
}

/** The server broke the protocol, or sent an impossibly large message. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}

const defaultBuffer = 1024 * 1024;
const lineFeed = 10;
/** An INFO can name many servers; everything else is far shorter. */
const maxLine = 1024 * 1024;
/** If less room than this is left, the rest of a message moves to the front of the buffer before the next read. */
const minRoom = 64 * 1024;

export class ProtocolReader {
  readonly #handler: ProtocolHandler;
  #buffer: Buffer;
  /** Start of the bytes that are not handled yet; they end at `#end`. */
  #start = 0;
  #end = 0;
  /** Where the search for the end of a line continues. */
  #searched = 0;
  #maxMessage: number;

  constructor(handler: ProtocolHandler, options: { readonly bufferBytes?: number; readonly maxMessage: number }) {
    this.#handler = handler;
    const memory = spareBytes.take(options.bufferBytes ?? defaultBuffer);
    this.#buffer = Buffer.from(memory.buffer, memory.byteOffset, memory.length);
    this.#maxMessage = options.maxMessage;
  }

  /** Largest accepted message in bytes, including headers. */
  set maxMessage(bytes: number) {
    this.#maxMessage = bytes;
  }

  /** Frees the buffer. Nothing is read afterwards. */
  close(): void {
    if (this.#buffer.length === defaultBuffer)
      spareBytes.give(new Uint8Array(this.#buffer.buffer, this.#buffer.byteOffset, defaultBuffer));
    this.#buffer = Buffer.alloc(0);
    this.#start = 0;
    this.#end = 0;
    this.#searched = 0;
  }

  /** Returns the free part of the buffer for the next read. */
  room(): Buffer {
    if (this.#buffer.length - this.#end < minRoom) {
      this.#buffer.copyWithin(0, this.#start, this.#end);
      this.#end -= this.#start;
      this.#searched -= this.#start;
      this.#start = 0;
      if (this.#buffer.length - this.#end < minRoom) this.#grow(this.#buffer.length * 2);
    }
    return this.#buffer.subarray(this.#end);
  }

  /** Copies bytes into the buffer and handles them. Throws ProtocolError. */
  push(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const room = this.room();
      const length = Math.min(room.length, bytes.length - at);
      room.set(bytes.subarray(at, at + length));
      this.filled(length);
      at += length;
    }
  }

  /** Handles all complete messages after `bytes` more were written to {@link room}. Throws ProtocolError. */
  filled(bytes: number): void {
    this.#end += bytes;
    do {
      const taken = this.#handler.bulk?.(this.#buffer.subarray(this.#start, this.#end)) ?? 0;
      this.#start += taken;
      this.#searched = Math.max(this.#searched, this.#start);
    } while (this.#one());
    if (this.#start === this.#end) {
      this.#start = 0;
      this.#end = 0;
      this.#searched = 0;
    }
  }

  /** Handles one line with its payload. Returns false if it is not complete. */
  #one(): boolean {
    const from = Math.max(this.#start, this.#searched);
    const found = this.#buffer.subarray(from, this.#end).indexOf(lineFeed);
    if (found < 0) {
      this.#searched = this.#end;
      if (this.#end - this.#start > maxLine) throw new ProtocolError("protocol line is too long");
      return false;
    }
    const lineEnd = from + found;
    const trimmed = lineEnd > this.#start && this.#buffer[lineEnd - 1] === 13 ? lineEnd - 1 : lineEnd;
    const line = this.#buffer.toString("utf8", this.#start, trimmed);
    const space = line.search(/[ \t]/);
    const verb = (space < 0 ? line : line.slice(0, space)).toUpperCase();
    if (verb === "MSG" || verb === "HMSG") {
      // Lets the next call find this line at once while its payload is incomplete.
      this.#searched = lineEnd;
      return this.#message(
        verb === "HMSG",
        // Not `trim`: a subject may begin with a space of Unicode.
        line.slice(space).match(/[^ \t]+/g) ?? [],
        lineEnd + 1,
      );
    }
    // Set this before the handler runs, which may look at the next message.
    this.#start = lineEnd + 1;
    this.#searched = this.#start;
    const rest = space < 0 ? "" : line.slice(space).trim();
    if (verb === "PING") this.#handler.ping();
    else if (verb === "PONG") this.#handler.pong();
    else if (verb === "INFO") this.#handler.info(rest);
    else if (verb === "-ERR") this.#handler.error(rest.replace(/^'|'$/g, ""));
    else if (verb !== "+OK" && line !== "")
      throw new ProtocolError(`unknown protocol operation "${line.slice(0, 40)}"`);
    return true;
  }

  #message(hasHeaders: boolean, fields: readonly string[], at: number): boolean {
    const [subject = "", sid = "", ...others] = fields;
    const sizes = others.splice(hasHeaders ? -2 : -1).map(size);
    const total = sizes.at(-1) ?? Number.NaN;
    const headerBytes = hasHeaders ? (sizes[0] as number) : 0;
    if (others.length > 1 || !(headerBytes <= total)) {
      throw new ProtocolError(`invalid message header "${fields.join(" ").slice(0, 80)}"`);
    }
    if (total > this.#maxMessage) throw new ProtocolError(`message is too large (${total} bytes)`);
    const end = at + total + 2;
    if (end > this.#end) {
      if (end - this.#start > this.#buffer.length) this.#grow(end - this.#start + minRoom);
      return false;
    }
    const buffer = this.#buffer;
    const headers = headerBytes > 0 ? buffer.subarray(at, at + headerBytes) : undefined;
    if (buffer[end - 2] !== 13 || buffer[end - 1] !== lineFeed)
      throw new ProtocolError("message is not terminated by CRLF");
    this.#start = end;
    this.#searched = end;
    this.#handler.message(size(sid), subject, others[0] ?? "", headers, buffer.subarray(at + headerBytes, end - 2));
    return true;
  }

  #grow(bytes: number): void {
    const larger = Buffer.allocUnsafeSlow(bytes);
    this.#buffer.copy(larger, 0, this.#start, this.#end);
    this.#end -= this.#start;
    this.#searched -= this.#start;
    this.#start = 0;
    this.#buffer = larger;
  }
}

/** Parses a number of bytes or of a subscription. */
function size(text: string): number {
  if (!/^\d{1,10}$/.test(text)) throw new ProtocolError(`invalid size "${text.slice(0, 20)}"`);
  return Number(text);
}

/** Takes the messages of an ordered consumer out of what a connection receives, many at a time. */
export class DeliveryScanner {
  readonly #kernels = Kernels.create();
  readonly #rows = new EntryRows(this.#kernels, 4096);
  #at = 0;
  #capacity = 0;
  #need = 0;

  /**
   * Returns how many bytes it consumed. `wanted` is called before each batch. `take` receives the batch, which is valid
   * only during the call, and the number of messages that the consumer has left.
   */
  scan(bytes: Uint8Array, wanted: () => Deliveries, take: (batch: EntryBatch, pending: number) => void): number {
    // A large message arrives in many parts: do not copy it for each of them.
    if (bytes.length < this.#need) return 0;
    if (bytes.length > this.#capacity) {
      const capacity = Math.max(bytes.length, 2 * this.#capacity);
      this.#at = this.#kernels.enlarge(this.#at, 0, capacity);
      this.#capacity = capacity;
    }
    this.#kernels.bytes.set(bytes, this.#at);
    const end = this.#at + bytes.length;
    let at = this.#at;
    for (;;) {
      const { count, next, need, pending } = this.#kernels.scanDeliveries(at, end, this.#rows, wanted());
      this.#need = need;
      if (count === 0) return next - this.#at;
      at = next;
      take({ kernels: this.#kernels, rows: this.#rows, count, start: this.#at, offset: 0 }, pending);
    }
  }
}
