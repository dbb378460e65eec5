import {
  type BucketKind,
  brokenObjectWarnings,
  bucketKind,
  objectDescription,
  readKeys,
  readObjects,
} from "../../../archive/read/bucket-content.ts";
import { type ArchivedMessage, copiedMessages } from "../../../archive/read/message-source.ts";
import { isoTime } from "../../../formats/directory/archive-facts.ts";
import { formatMessageId } from "../../../formats/message-id.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { Repository } from "../../../repository/repository.ts";
import { allObjectMetadata } from "../../../repository/snapshots/object-outline.ts";
import type { StreamState } from "../../../source/choose-state.ts";
import { momentWarnings } from "../../../source/moment-warnings.ts";
import { toMessageSource } from "../../../source/repository-source.ts";
import { findStreams } from "../../../source/select-streams.ts";
import { StreamReader } from "../../../source/stream-reader.ts";
import { decodePayload } from "../../../text/payload-text.ts";
import type { MessageDocument, MessagesDocument } from "../api.ts";

export interface WantedMessages {
  /** "APP/ORDERS". */
  readonly stream: string;
  /** undefined: as of the last backup. */
  readonly at: Date | undefined;
  readonly before: number;
  readonly subject: string | undefined;
  readonly limit: number;
  readonly signal: AbortSignal;
}

/** So many of the last messages are searched for a subject first, and then more and more. */
const firstSearched = 10_000;

/**
 * The newest messages of one moment. Of a bucket: its keys or objects. Throws STREAM_NOT_FOUND, and what reading
 * throws.
 */
export async function messagesDocument(repository: Repository, wanted: WantedMessages): Promise<MessagesDocument> {
  const { stream, at, before, subject, limit, signal } = wanted;
  const state = (await findStreams(repository, { snapshot: "latest", at, streams: [stream] }))[0] as StreamState;
  const reader = await StreamReader.open(repository, state);
  const warnings = [...momentWarnings(state, reader)];
  const kind = bucketKind(reader.record.config);
  const all = kind ? await presentValues(reader, kind, { signal, warnings }) : await reader.sequences();
  const pattern = subject ?? (kind === "objects" ? allObjectMetadata : undefined);
  const select = pattern === undefined ? {} : { subjects: [pattern] };
  let left = all.upTo(before - 1);
  let found: ArchivedMessage[] = [];
  for (let count = subject === undefined ? limit : firstSearched; found.length < limit && left.count > 0; count *= 8) {
    const searched = newestOf(left, count);
    left = left.upTo(searched.first - 1);
    const messages: ArchivedMessage[] = [];
    for await (const some of copiedMessages(toMessageSource(reader, searched).read, { select, signal }))
      messages.push(...some);
    found = [...messages, ...found];
  }
  const shown = found.slice(-limit);
  const isMore = left.count > 0 || shown.length < found.length;
  return {
    at: (at ?? new Date(reader.record.takenAt)).toISOString(),
    messages: shown.reverse().map((message) => messageDocument(message, kind)),
    warnings,
    next: isMore ? (shown.at(-1)?.sequence ?? null) : null,
  };
}

/** The last `count` sequences. */
function newestOf(sequences: SequenceRanges, count: number): SequenceRanges {
  let low = sequences.first - 1;
  let high = sequences.last;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (sequences.count - sequences.countUpTo(middle) <= count) high = middle;
    else low = middle + 1;
  }
  return sequences.above(low);
}

/** The messages with the values that a bucket had. Adds objects that are not whole to `warnings`. */
async function presentValues(
  reader: StreamReader,
  kind: BucketKind,
  { signal, warnings }: { readonly signal: AbortSignal; readonly warnings: string[] },
): Promise<SequenceRanges> {
  const source = toMessageSource(reader);
  const { config } = reader.record;
  const present: number[] = [];
  if (kind === "key-value") {
    const keys = await readKeys(source, config, { signal });
    for (const { operation, revision } of keys.keys()) if (operation === "PUT") present.push(revision);
  } else {
    const objects = await readObjects(source, config, { signal });
    for (const { deleted, sequence } of objects) if (!deleted && sequence > 0) present.push(sequence);
    warnings.push(...brokenObjectWarnings(objects));
  }
  return SequenceRanges.from(present.sort((a, b) => a - b).map((sequence) => [sequence, sequence]));
}

/** A list has this much of each payload. */
const listedBytes = 4096;

export function messageDocument(
  message: ArchivedMessage,
  kind: BucketKind | undefined,
  maxBytes = listedBytes,
): MessageDocument {
  const { sequence, subject, headers, payload } = message;
  const object = kind === "objects" ? objectDescription(message) : undefined;
  const name = object ? object.name : kind && subject.split(".").slice(2).join(".");
  const time = isoTime(message.time);
  const text = decodePayload(payload, maxBytes);
  return {
    id: formatMessageId(sequence, time),
    sequence,
    time,
    subject,
    name: name ?? null,
    headers: headers.map((field) => [field.name, field.value]),
    text: text ?? null,
    base64: text === undefined ? payload.subarray(0, maxBytes).toBase64() : null,
    cutAt: payload.length > maxBytes ? maxBytes : null,
    bytes: object?.size ?? payload.length,
  };
}
