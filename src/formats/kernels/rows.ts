/** Flag bits of a row, set by scans. */
export const RowFlag = {
  /** The record was erased, or marks a skipped sequence (bit 63 of the stored sequence). */
  erased: 1,
  /** The record says that the message with this sequence was deleted (bit 62). */
  tombstone: 2,
  /** There is a header block. */
  headers: 4,
  /** The header block has a field `Nats-TTL`. */
  ttl: 8,
} as const;

/** The part of the kernels' memory that columns need. */
interface ColumnMemory {
  readonly bytes: Uint8Array;
  allocate(bytes: number): number;
}

interface Views {
  /** The memory at the time of the views. */
  readonly bytes: Uint8Array;
  readonly sequence: Float64Array;
  readonly timestamp: BigInt64Array;
  readonly flags: Uint8Array;
  readonly offset: Uint32Array;
  /** Subject lengths of records, as the record stores them. */
  readonly subjectLength: Uint16Array;
  /** Name lengths of entries. They share their memory with the subject lengths, as a scan fills only one of them. */
  readonly nameLength: Uint32Array;
  readonly headerLength: Uint32Array;
  readonly payloadLength: Uint32Array;
}

const widths = [8, 8, 1, 4, 4, 4, 4] as const;

/**
 * Columns of scanned rows in kernel memory. One object can be used for any number of scans. The typed arrays are
 * replaced when the memory grows, so fetch them again after every call that may grow it.
 */
abstract class Rows {
  readonly capacity: number;
  /** Addresses of the columns, in the order in which the kernels take them. */
  readonly addresses: readonly number[];
  readonly #memory: ColumnMemory;
  #current: Views | undefined;

  constructor(memory: ColumnMemory, capacity: number) {
    this.#memory = memory;
    this.capacity = capacity;
    this.addresses = widths.map((width) => memory.allocate(capacity * width));
  }

  /** Sequences, without the erase and tombstone bits; always exact, since a scan stops at 2^53. */
  get sequence(): Float64Array {
    return this.views.sequence;
  }

  /** Nanoseconds since 1970. */
  get timestamp(): BigInt64Array {
    return this.views.timestamp;
  }

  /** Bits of {@link RowFlag}. */
  get flags(): Uint8Array {
    return this.views.flags;
  }

  /** Address of the record, or of an entry's name. */
  get offset(): Uint32Array {
    return this.views.offset;
  }

  /** Bytes of the header block, 0 without one. */
  get headerLength(): Uint32Array {
    return this.views.headerLength;
  }

  /** Bytes of the payload. */
  get payloadLength(): Uint32Array {
    return this.views.payloadLength;
  }

  protected get views(): Views {
    // This runs for each column of each message, and reading `buffer` is a slow native call.
    const { bytes } = this.#memory;
    if (this.#current?.bytes === bytes) return this.#current;
    const { buffer } = bytes;
    const at = (column: number): number => this.addresses[column] as number;
    const { capacity } = this;
    this.#current = {
      bytes,
      sequence: new Float64Array(buffer, at(0), capacity),
      timestamp: new BigInt64Array(buffer, at(1), capacity),
      flags: new Uint8Array(buffer, at(2), capacity),
      offset: new Uint32Array(buffer, at(3), capacity),
      subjectLength: new Uint16Array(buffer, at(4), capacity),
      nameLength: new Uint32Array(buffer, at(4), capacity),
      headerLength: new Uint32Array(buffer, at(5), capacity),
      payloadLength: new Uint32Array(buffer, at(6), capacity),
    };
    return this.#current;
  }
}

/**
 * File store records. `offset` is the address of the record. The subject starts 22 bytes after it. The header, if any,
 * starts 26 bytes + subjectLength after it, and the payload follows the header. Without a header the payload starts 22
 * bytes + subjectLength after it.
 */
export class RecordRows extends Rows {
  /** @param capacity most rows of one scan */
  constructor(memory: ColumnMemory, capacity = 4096) {
    super(memory, capacity);
  }

  /** Bytes of the subject. */
  get subjectLength(): Uint16Array {
    return this.views.subjectLength;
  }
}

/**
 * Message entries of a NATSARC1 archive. `offset` is the first byte of the name; header and payload follow the name.
 */
export class EntryRows extends Rows {
  /** @param capacity most rows of one scan */
  constructor(memory: ColumnMemory, capacity = 4096) {
    super(memory, capacity);
  }

  /** Bytes of the name, which is the message's subject. */
  get nameLength(): Uint32Array {
    return this.views.nameLength;
  }
}
