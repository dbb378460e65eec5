import type { HeaderField } from "./header-block.ts";
import { subjectBytes, subjectText } from "./subjects/subject-text.ts";

/** A stream adds this field to each message that it copies from one of its sources. */
export const sourceField = "Nats-Stream-Source";

/** Where a sourced message came from. */
export interface SourceHeader {
  /** The origin's name. A hash follows after ":" for another account or domain, and for a durable consumer. */
  readonly origin: string;
  /** Its sequence in the origin. */
  readonly sequence: number;
  /** "origin filters destinations" tells the sources of a stream apart. Undefined: a server before 2.10 copied it. */
  readonly key: string | undefined;
  /** A hash of the origin's creation time. "": a server before 2.15 copied it. */
  readonly identity: string;
}

/**
 * Parses "origin sequence filters destinations subject [identity]". Undefined if the message was not sourced.
 * Source: nats-server server/stream.go (`streamAndSeq`).
 */
export function sourceHeaderOf(fields: readonly HeaderField[]): SourceHeader | undefined {
  const value = fields.find(({ name }) => name === sourceField)?.value ?? "";
  const [origin = "", sequence = "", filters, destinations, , identity = ""] = value.split(" ");
  if (!/^\d+$/.test(sequence)) return undefined;
  const key = destinations === undefined ? undefined : `${origin} ${filters} ${destinations}`;
  return { origin, sequence: Number(sequence), key, identity };
}

/** The header block of a sourced message with another sequence, and without the identity, which fits any origin then. */
export function withSourceSequence(block: Uint8Array, sequence: number): Uint8Array {
  const field = new RegExp(`(\\r\\n${sourceField}: ?[^ \\r]+) \\d+((?: [^ \\r]+){0,3})[^\\r]*`);
  return subjectBytes(subjectText(block).replace(field, `$1 ${sequence}$2`));
}
