import { ByteReader, MalformedBytes } from "../byte-reader.ts";

/** The first bytes of every archive of this format. */
export const natsarcMagic = "NATSARC1";

/** Maximum size of a name, as in the server. */
const maxNameBytes = 1024 * 1024;

/** Maximum size of an entry's header: five varints of 64 bits. */
export const maxHeadBytes = 50;

/** The header of an entry, before its name, headers and payload. */
export interface EntryHead {
  readonly nameBytes: number;
  /** Nanoseconds since 1970. */
  readonly timestamp: bigint;
  /** 0 if the entry is not a message. */
  readonly sequence: number;
  readonly headerBytes: number;
  readonly payloadBytes: number;
  /** Size of this header. */
  readonly headBytes: number;
}

/**
 * Decodes an entry's header; undefined if `bytes` end too early. Throws MalformedBytes. Source:
 * server/archive/archive.go.
 */
export function decodeEntryHead(bytes: Uint8Array): EntryHead | undefined {
  const reader = new ByteReader(bytes);
  try {
    const nameBytes = reader.uvarint();
    const timestamp = reader.varint();
    const sequence = reader.uvarint();
    const headerBytes = reader.uvarint();
    const payloadBytes = reader.uvarint();
    if (nameBytes > maxNameBytes) throw new MalformedBytes(`entry name is too long (${nameBytes} bytes)`);
    return { nameBytes, timestamp, sequence, headerBytes, payloadBytes, headBytes: reader.at };
  } catch (error) {
    if (error instanceof MalformedBytes && bytes.length < maxHeadBytes && reader.remaining === 0) return undefined;
    throw error;
  }
}

/** Whether this is the end marker of an archive: five zeros. */
export function isSentinel(head: EntryHead): boolean {
  return (
    head.nameBytes === 0 &&
    head.timestamp === 0n &&
    head.sequence === 0 &&
    head.headerBytes === 0 &&
    head.payloadBytes === 0
  );
}
