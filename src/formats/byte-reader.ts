/** Thrown by {@link ByteReader}. Callers turn it into an error that names the place. */
export class MalformedBytes extends Error {}

/** Reads the varints of Go's `encoding/binary` from any source of bytes. */
export abstract class VarintReader {
  abstract u8(): number;

  /** The error to throw for bytes that make no sense. */
  abstract damaged(what: string): Error;

  /** An unsigned varint below 2^53. */
  uvarint(): number {
    let value = 0;
    let scale = 1;
    for (let count = 0; count < 8; count++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      scale *= 128;
    }
    throw this.damaged("integer is too large");
  }

  /** A zigzag varint of 64 bits. */
  varint(): bigint {
    const value = this.uvarint64();
    return (value >> 1n) ^ -(value & 1n);
  }

  /** An unsigned varint of 64 bits. */
  uvarint64(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.u8();
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) {
        if (value >> 64n !== 0n) break;
        return value;
      }
    }
    throw this.damaged("integer overflows 64 bits");
  }
}

/**
 * Reads little-endian numbers and varints from complete bytes. Throws {@link
 * MalformedBytes} if they end too early, or if a number has more than 64 bits or, as a JavaScript number, is 2^53 or
 * more.
 */
export class ByteReader extends VarintReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  at = 0;

  constructor(bytes: Uint8Array) {
    super();
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get remaining(): number {
    return this.#bytes.length - this.at;
  }

  u8(): number {
    const at = this.#take(1);
    return this.#bytes[at] as number;
  }

  u32(): number {
    return this.#view.getUint32(this.#take(4), true);
  }

  u64(): bigint {
    return this.#view.getBigUint64(this.#take(8), true);
  }

  take(length: number): Uint8Array {
    const at = this.#take(length);
    return this.#bytes.subarray(at, at + length);
  }

  damaged(what: string): Error {
    return new MalformedBytes(what);
  }

  #take(length: number): number {
    if (length > this.remaining) throw new MalformedBytes("unexpected end of data");
    const { at } = this;
    this.at += length;
    return at;
  }
}
