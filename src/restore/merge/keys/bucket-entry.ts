import { hash } from "node:crypto";
import { type BucketKind, type ObjectMeta, objectDescription } from "../../../archive/read/bucket-content.ts";
import { headerFields, isKeyMarker } from "../../../formats/header-block.ts";
import type { Message } from "../../../formats/message-batches.ts";
import { messageTtl } from "../../../formats/message-ttl.ts";
import { userHeaders } from "./entry-headers.ts";

/** One revision of a key, or one description of an object. It does not hold the value. */
export interface BucketEntry {
  readonly name: string;
  /** Its subject after the part that names the bucket. */
  readonly tail: string;
  readonly sequence: number;
  /** Nanoseconds since 1970. */
  readonly time: bigint;
  /** A hash of the value as clients see it. Undefined for a delete marker. */
  readonly fingerprint: string | undefined;
  /** The size of the value or the object. */
  readonly bytes: number;
  /** The size of the message, with the user's headers. */
  readonly messageBytes: number;
  readonly ttl: bigint | "never" | undefined;
  readonly object?: ObjectMeta | undefined;
}

/** The subjects of a bucket. Source: nats.go `jetstream/kv.go`, `jetstream/object.go`. */
export const entryPrefix = (kind: BucketKind, stream: string): string =>
  kind === "objects" ? `$O.${stream.slice("OBJ_".length)}.M.` : `$KV.${stream.slice("KV_".length)}.`;
export const chunkPrefix = (stream: string): string => `$O.${stream.slice("OBJ_".length)}.C.`;

/** These accept any bucket, because a mirror has the subjects of its origin. */
const entrySubject = { "key-value": /^\$KV\.[^.]+\.(.+)$/s, objects: /^\$O\.[^.]+\.M\.(.+)$/s };

const keyPrefix = Buffer.from("$KV.");
const dot = 0x2e;

/** Where the key begins in a subject's bytes. Undefined if the subject is of no KV bucket. Pure. */
export function keyStart(subject: Uint8Array): number | undefined {
  for (let at = 0; at < keyPrefix.length; at++) if (subject[at] !== keyPrefix[at]) return undefined;
  const bucketEnd = subject.indexOf(dot, keyPrefix.length);
  return bucketEnd > keyPrefix.length && bucketEnd < subject.length - 1 ? bucketEnd + 1 : undefined;
}

/** The id (nuid) of the object that a chunk belongs to. Undefined if the subject is not that of a chunk. */
export const nuidOf = (subject: string): string | undefined => /^\$O\.[^.]+\.C\.(.+)$/s.exec(subject)?.[1];

/** Undefined for chunks, and for messages that are no part of a bucket. Pure. */
export function entryOf(kind: BucketKind, message: Message): BucketEntry | undefined {
  const { subject, sequence, time, headers, payload } = message;
  const tail = entrySubject[kind].exec(subject)?.[1];
  if (tail === undefined) return undefined;
  const userLines = userHeaders(headers);
  const ttl = headers.length > 0 ? messageTtl(headers) : undefined;
  const messageBytes = userLines.length + payload.length;
  if (kind === "key-value") {
    const isMarker = isKeyMarker(headerFields(headers));
    const fingerprint = isMarker ? undefined : fingerprintOf(`${userLines}\r\n`, payload);
    return { name: tail, tail, sequence, time, ttl, messageBytes, fingerprint, bytes: payload.length };
  }
  const object = objectDescription(message);
  const isNamed = typeof object?.name === "string";
  const name = isNamed ? object.name : Buffer.from(tail, "base64url").toString();
  const fingerprint = isNamed && !object.deleted ? objectFingerprint(object) : undefined;
  return { name, tail, sequence, time, ttl, messageBytes, fingerprint, bytes: object?.size ?? 0, object };
}

const fingerprintOf = (head: string, payload: Uint8Array): string =>
  hash("sha256", Buffer.concat([Buffer.from(head, "latin1"), payload]), "base64");

/** Ignores the fields that change with each upload, and normalises empty fields, which clients write differently. */
function objectFingerprint({ size, digest, mtime, description, headers, metadata, options }: ObjectMeta): string {
  const sorted = (map: object | null | undefined): unknown => Object.entries(map ?? {}).sort();
  const link = sorted(options?.link);
  const content = options?.link ? "" : digest?.replace(/=+$/, "") || mtime;
  return hash(
    "sha256",
    JSON.stringify([size ?? 0, content, description ?? "", sorted(headers), sorted(metadata), link]),
  );
}

/** When `max_age` or its own TTL removes an entry, in nanoseconds since 1970. Pure. */
export function endOfLife({ time, ttl }: BucketEntry, maxAge = 0): bigint | undefined {
  if (ttl === "never") return undefined;
  const byAge = maxAge > 0 ? BigInt(maxAge) : undefined;
  const lifetime = ttl !== undefined && (byAge === undefined || ttl < byAge) ? ttl : byAge;
  return lifetime === undefined ? undefined : time + lifetime;
}
