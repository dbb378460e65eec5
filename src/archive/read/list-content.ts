import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import type { Context } from "../../system/context.ts";
import type { BucketObject } from "./bucket-content.ts";
import {
  brokenObjectWarnings,
  bucketKind,
  mirrorNote,
  objectListFor,
  readKeys,
  readObjects,
} from "./bucket-content.ts";
import type { BucketKey } from "./key-list.ts";
import type { ArchivedMessage, MessageSource, ReadOptions } from "./message-source.ts";
import { copiedMessages } from "./message-source.ts";
import { withWholeBatches } from "./whole-batches.ts";

export interface ContentRequest {
  readonly source: MessageSource;
  readonly select?: MessageSelection | undefined;
  readonly limit?: number | undefined;
  /** List the keys or objects if the stream is a bucket. */
  readonly bucket?: boolean | undefined;
}

export type Content =
  | { readonly kind: "messages"; readonly messages: readonly ArchivedMessage[] }
  | { readonly kind: "keys"; readonly entries: Iterable<BucketKey> }
  | { readonly kind: "objects"; readonly entries: Iterable<BucketObject> }
  /** What was read may differ from what was asked for. */
  | { readonly kind: "warning"; readonly text: string }
  | { readonly kind: "note"; readonly text: string };

/** Yields the selected messages of a stream, a few at a time, or the keys or objects of a bucket. */
export async function* listContent({ signal }: Context, request: ContentRequest): AsyncGenerator<Content> {
  const { source, limit, bucket } = request;
  const { select, note } = await withWholeBatches(source, request.select, signal);
  if (note) yield { kind: "warning", text: note };
  const { config } = source;
  const kind = bucket && config && bucketKind(config);
  if (!kind) return yield* listMessages(source, { select, signal }, limit);
  const mirror = mirrorNote(config);
  if (mirror) yield { kind: "note", text: mirror };
  yield kind === "key-value"
    ? { kind: "keys", entries: (await readKeys(source, config, { select, signal })).keys(limit) }
    : { kind: "objects", entries: (await readObjects(source, config, { select, signal })).slice(0, limit) };
}

async function* listMessages(
  { config, read, isPart }: MessageSource,
  options: ReadOptions,
  limit = Number.POSITIVE_INFINITY,
): AsyncGenerator<Content> {
  // Whoever filters by subject or content does not expect whole objects.
  const {
    firstSequence: _first,
    lastSequence: _last,
    after: _after,
    before: _before,
    ...filters
  } = options.select ?? {};
  const objects = isPart || Object.values(filters).some(Boolean) ? undefined : objectListFor(config);
  let left = limit;
  for await (const messages of copiedMessages(read, options)) {
    if (messages.length >= left) {
      yield { kind: "messages", messages: messages.slice(0, left) };
      return;
    }
    left -= messages.length;
    for (const message of messages) objects?.add(message);
    yield { kind: "messages", messages };
  }
  for (const text of brokenObjectWarnings(objects?.objects())) yield { kind: "warning", text };
}
