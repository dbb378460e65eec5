import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { headerFields } from "../../formats/header-block.ts";
import { type CopiedBatch, copyOfBatch, messageAt } from "../../formats/message-batches.ts";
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
import { withInterruptibleFilter } from "./interruptible-filter.ts";
import type { BucketKey } from "./key-list.ts";
import type { ArchivedMessage, MessageSource, ReadOptions } from "./message-source.ts";
import { withWholeBatches } from "./whole-batches.ts";

export interface ContentRequest {
  readonly source: MessageSource;
  readonly select?: MessageSelection | undefined;
  readonly limit?: number | undefined;
  /** List the keys or objects if the stream is a bucket. */
  readonly bucket?: boolean | undefined;
}

export type Content =
  | { readonly kind: "messages"; readonly messages: Iterable<ArchivedMessage> }
  | { readonly kind: "keys"; readonly entries: Iterable<BucketKey> }
  | { readonly kind: "objects"; readonly entries: Iterable<BucketObject> }
  /** What was read may differ from what was asked for. */
  | { readonly kind: "warning"; readonly text: string }
  | { readonly kind: "note"; readonly text: string };

/** Yields the selected messages of a stream, a few at a time, or the keys or objects of a bucket. */
export async function* listContent({ signal }: Context, request: ContentRequest): AsyncGenerator<Content> {
  const { limit, bucket } = request;
  const source = withInterruptibleFilter(request.source, request.select);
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
  const batches: CopiedBatch[] = [];
  for await (const _ of read((batch) => void batches.push(copyOfBatch(batch)), options)) {
    for (const batch of batches.splice(0)) {
      yield { kind: "messages", messages: messageViews(batch, Math.min(left, batch.count)) };
      left -= batch.count;
      if (left <= 0) return;
      if (objects) for (const message of messageViews(batch, batch.count)) objects.add(message);
    }
  }
  for (const text of brokenObjectWarnings(objects?.objects())) yield { kind: "warning", text };
}

/** Messages share the memory of their batch and are created on demand, which keeps garbage collection cheap. */
function* messageViews(batch: CopiedBatch, count: number): Generator<ArchivedMessage> {
  for (let row = 0; row < count; row++) {
    const { sequence, time, subject, headers, payload } = messageAt(batch, row);
    yield { sequence, time, subject, headers: headerFields(headers), payload };
  }
}
