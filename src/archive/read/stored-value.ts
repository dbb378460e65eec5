import { RelightError } from "../../errors.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { isKeyMarker } from "../../formats/header-block.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { ByteSpool, type Spooled } from "../../system/files/byte-spool.ts";
import { bucketKind, chunksOf, ObjectList, objectDescription } from "./bucket-content.ts";
import {
  type ArchivedMessage,
  type BucketConfig,
  copiedMessages,
  type MessageSource,
  type WantedChunks,
} from "./message-source.ts";

/** What a person asks for: a sequence, or the name of a key or an object. */
export type WantedValue = { readonly sequence: number } | { readonly name: string };

/**
 * Finds a message, the newest value of a key, or the description of an object. Throws MESSAGE_NOT_FOUND, USAGE for a
 * name where the stream is no bucket, and what reading throws.
 */
export async function findValue(
  source: MessageSource,
  wanted: WantedValue,
  signal?: AbortSignal,
): Promise<ArchivedMessage> {
  const select = selectionForValue(source, wanted);
  let found: ArchivedMessage | undefined;
  if (source.index && select.subjects) found = await source.index.findNewest(select.subjects, signal);
  else for await (const messages of copiedMessages(source.read, { select, signal })) found = messages.at(-1) ?? found;
  const what = "name" in wanted ? `"${wanted.name}"` : `message ${wanted.sequence}`;
  if (!found) throw new RelightError("MESSAGE_NOT_FOUND", `${what} not found in ${source.name}`);
  if ("name" in wanted && isDeletion(found)) {
    throw new RelightError("MESSAGE_NOT_FOUND", `${what} was deleted from ${source.name} at ${isoTime(found.time)}`);
  }
  return found;
}

/** Yields the parts of a described object. Throws ARCHIVE_DAMAGED at the end if they differ from the upload. */
export async function* objectContent(
  source: MessageSource,
  description: ArchivedMessage,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { name, config } = source;
  const object = objectDescription(description) ?? {};
  if (object.options?.link)
    throw new RelightError("USAGE", `the requested object in ${name} is a link to another object`);
  const list = new ObjectList(config as BucketConfig);
  const chunks = chunksOf(description, object);
  for await (const message of chunks ? readChunks(source, chunks, signal) : []) {
    list.add(message);
    yield message.payload;
  }
  list.add(description);
  const problem = list.objects().find((one) => one.problem !== undefined)?.problem;
  if (problem) throw new RelightError("ARCHIVE_DAMAGED", `the requested object in ${name} is damaged: ${problem}`);
}

/** A search finds the last chunks first, so it keeps them in a spool. Those that do not fit are read again. */
async function* readChunks(
  { read, index }: MessageSource,
  chunks: WantedChunks,
  signal: AbortSignal | undefined,
): AsyncGenerator<ArchivedMessage> {
  await using spool = new ByteSpool();
  const keptDescending: { readonly message: ArchivedMessage; readonly payload: Spooled }[] = [];
  const keep = async (found: readonly ArchivedMessage[]): Promise<void> => {
    for (const message of found.toReversed()) {
      const payload = await spool.keep(message.payload);
      if (payload) keptDescending.push({ message: { ...message, payload: new Uint8Array(0) }, payload });
    }
  };
  async function* readStored(only: SequenceRanges | undefined): AsyncGenerator<ArchivedMessage> {
    for await (const messages of copiedMessages(read, { select: { subjects: [chunks.subject] }, only, signal }))
      yield* messages;
  }
  const located = await index?.locateChunks([chunks], keep, signal);
  const firstKept = keptDescending.at(-1)?.message.sequence;
  if (!located || firstKept === undefined) return yield* readStored(located);
  yield* readStored(located.upTo(firstKept - 1));
  for (const { message, payload: readPayload } of keptDescending.toReversed()) {
    signal?.throwIfAborted();
    const payload = await readPayload();
    if (!payload) return yield* readStored(located.above(message.sequence - 1));
    yield { ...message, payload };
  }
}

/** Whether a message marks a key or an object as deleted. Pure. */
export const isDeletion = (message: ArchivedMessage): boolean =>
  isKeyMarker(message.headers) || (message.subject.startsWith("$O.") && objectDescription(message)?.deleted === true);

/** The messages of what was asked for. Throws USAGE for a name where the stream is no bucket. Pure. */
export function selectionForValue(
  { name: source, config }: Pick<MessageSource, "name" | "config">,
  wanted: WantedValue,
): MessageSelection {
  if ("sequence" in wanted) return { firstSequence: wanted.sequence, lastSequence: wanted.sequence };
  const kind = config && bucketKind(config);
  if (!kind) {
    throw new RelightError(
      "USAGE",
      `"${wanted.name}" is not a sequence number, and ${source} is not a KV bucket or object store`,
    );
  }
  // A mirror has the subjects of its origin.
  const bucket = config.mirror ? "*" : config.name.replace(/^(?:KV|OBJ)_/, "");
  if (kind === "key-value") return { subjects: [`$KV.${bucket}.${wanted.name}`] };
  const encoded = Buffer.from(wanted.name).toString("base64url");
  // Some clients pad the name, some do not.
  const padded = encoded.padEnd(Math.ceil(encoded.length / 4) * 4, "=");
  return { subjects: [...new Set([encoded, padded])].map((token) => `$O.${bucket}.M.${token}`) };
}
