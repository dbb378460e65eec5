import { subjectBytes } from "./subjects/subject-text.ts";

/** One field of a message's headers. */
export interface HeaderField {
  readonly name: string;
  readonly value: string;
}

const utf8 = new TextDecoder();

/**
 * Returns the fields of a header block, `NATS/1.0\r\nName: value\r\n\r\n`, in order. Invalid lines are left out, as
 * clients may store anything. `decode` turns bytes into text; use `subjectText` if the text must convert back to the
 * same bytes. Source: nats-server server/client.go (`getHeader`), nats.go (`DecodeHeadersMsg`).
 */
export function headerFields(
  block: Uint8Array,
  decode: (bytes: Uint8Array) => string = (bytes) => utf8.decode(bytes),
): readonly HeaderField[] {
  if (block.length === 0) return [];
  const fields: HeaderField[] = [];
  for (const line of decode(block).split("\r\n").slice(1)) {
    const colon = line.indexOf(":");
    if (colon > 0) fields.push({ name: line.slice(0, colon).trim(), value: line.slice(colon + 1).trim() });
  }
  return fields;
}

/** Formats fields as a header block; without fields the result is empty. */
export function headerBlock(fields: readonly HeaderField[]): Uint8Array {
  if (fields.length === 0) return new Uint8Array(0);
  const lines = fields.map(({ name, value }) => `${name}: ${value}\r\n`);
  return subjectBytes(`NATS/1.0\r\n${lines.join("")}\r\n`);
}

/** Returns the values of a field. The case of its name does not matter. */
export function headerValues(fields: readonly HeaderField[], name: string): readonly string[] {
  const wanted = name.toLowerCase();
  return fields.filter((field) => field.name.toLowerCase() === wanted).map(({ value }) => value);
}

/**
 * Whether a message marks a key of a KV bucket as deleted, purged or removed by a limit. Source: nats.go
 * (`KV-Operation`), nats-server server/stream.go (`Nats-Marker-Reason`).
 */
export function isKeyMarker(fields: readonly HeaderField[]): boolean {
  const [operation] = headerValues(fields, "KV-Operation");
  if (operation) return operation === "DEL" || operation === "PURGE";
  const [reason] = headerValues(fields, "Nats-Marker-Reason");
  return reason === "MaxAge" || reason === "Purge" || reason === "Remove";
}

export interface PlaceInBatch {
  readonly id?: string | undefined;
  /** Counts from 1. A message that is in no atomic batch has position 1. */
  readonly position: number;
  /** More messages of its atomic batch follow. */
  readonly isOpen: boolean;
}

/** Servers mark the last message of an atomic batch as its commit, also if the client ended the batch without one. */
export function batchPlaceOf(fields: readonly HeaderField[]): PlaceInBatch {
  const [id, position, commit] = ["Id", "Sequence", "Commit"].map(
    (name) => headerValues(fields, `Nats-Batch-${name}`)[0],
  );
  return { id, position: Number(position) || 1, isOpen: position !== undefined && commit === undefined };
}
