import { RelightError } from "../../errors.ts";
import { MalformedBytes } from "../byte-reader.ts";
import { damaged } from "../damaged.ts";
import { need, type Parsing, type Window } from "../window.ts";

/** Maximum size of a description: a configuration, a consumer's state or the index of one block. */
export const maxDescriptionBytes = 16 * 1024 * 1024;

export interface WalkOptions {
  /** v1: false if a later pass verifies the records. Default true. */
  readonly verifyRecords?: boolean | undefined;
  /** v1: false if only the content besides the messages is needed. Default true. */
  readonly readRecords?: boolean | undefined;
  /** False to skip consumers. With "positions", long lists of pending messages may be left out. Default true. */
  readonly readConsumers?: boolean | "positions" | undefined;
}

/** The shared state of an archive's parsers. */
export class WalkContext {
  readonly window: Window;
  /** The current entry, for messages. */
  entry: string | undefined;
  /** v1: whether to check the hash of every record. */
  readonly verifyRecords: boolean;
  /** v1: whether to read records at all. */
  readonly readRecords: boolean;
  readonly readConsumers: boolean | "positions";

  constructor(window: Window, options: WalkOptions = {}) {
    const { verifyRecords = true, readRecords = true, readConsumers = true } = options;
    this.window = window;
    this.verifyRecords = verifyRecords;
    this.readRecords = readRecords;
    this.readConsumers = readConsumers;
  }

  /** Returns the error for damage at the current place, or `ahead` bytes after it. */
  damaged(what: string, ahead = 0, cause?: unknown): Error {
    const offset = this.window.consumedBytes + ahead;
    return damaged(what, this.entry === undefined ? { offset } : { entry: this.entry, offset }, cause);
  }

  /**
   * Waits for the `size` bytes of a description, passes a view of them to `decode`, and consumes them. Throws
   * ARCHIVE_DAMAGED if it is too large or malformed.
   */
  *description<T>(size: number, decode: (bytes: Uint8Array) => T, limit = maxDescriptionBytes): Parsing<T> {
    if (size > limit) throw this.damaged(`entry is too large (${size} bytes)`);
    yield* need(this.window, size);
    try {
      return decode(this.window.slice(0, size));
    } catch (error) {
      if (error instanceof MalformedBytes) throw this.damaged(error.message, 0, error);
      throw error;
    } finally {
      this.window.consume(size);
    }
  }
}

/** Decodes a `meta.sum`: 16 lower-case hexadecimal digits. Throws MalformedBytes. */
export function decodeChecksum(bytes: Uint8Array): string {
  const text = bytes.length === 16 ? String.fromCharCode(...bytes) : "";
  if (!/^[0-9a-f]{16}$/.test(text)) throw new MalformedBytes("invalid checksum format");
  return text;
}

/** The error for an archive with an `errors.txt`. On old servers this file is the only trace of a failed snapshot. */
export function snapshotError(bytes: Uint8Array): RelightError {
  const text = new TextDecoder().decode(bytes.subarray(0, 4096)).trim();
  return new RelightError("SNAPSHOT_INCOMPLETE", `the server aborted the snapshot: ${text}`, {
    context: { entry: "errors.txt", text },
  });
}
