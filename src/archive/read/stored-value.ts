import { RelightError } from "../../errors.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { isKeyMarker } from "../../formats/header-block.ts";
import { bucketKind, chunksOf, ObjectList, objectDescription } from "./bucket-content.ts";
import { type ArchivedMessage, type BucketConfig, copiedMessages, type MessageSource } from "./message-source.ts";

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
  let found = select.subjects && (await source.index?.findNewest(select.subjects, signal));
  // The index can miss an object that was renamed, also onto a deleted name. For keys it is exact.
  const isExact = source.index && source.config && bucketKind(source.config) === "key-value" && "name" in wanted;
  if (!isExact && (!found || isDeletion(found)))
    for await (const messages of copiedMessages(source.read, { select, signal })) found = messages.at(-1) ?? found;
  const what = "name" in wanted ? `"${wanted.name}"` : `message ${wanted.sequence}`;
  if (!found) throw new RelightError("MESSAGE_NOT_FOUND", `${what} not found in ${source.name}`);
  if ("name" in wanted && isDeletion(found)) {
    throw new RelightError("MESSAGE_NOT_FOUND", `${what} was deleted from ${source.name} at ${isoTime(found.time)}`);
  }
  return found;
}

/** Yields the parts of a described object. Throws ARCHIVE_DAMAGED at the end if they differ from the upload. */
export async function* objectContent(
  { name, config, read, index }: MessageSource,
  description: ArchivedMessage,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const object = objectDescription(description) ?? {};
  if (object.options?.link)
    throw new RelightError("USAGE", `the requested object in ${name} is a link to another object`);
  const list = new ObjectList(config as BucketConfig);
  const chunks = chunksOf(description, object);
  const only = chunks && (await index?.locateChunks([chunks], signal));
  const parts = chunks ? copiedMessages(read, { select: { subjects: [chunks.subject] }, only, signal }) : [];
  for await (const messages of parts) {
    for (const message of messages) {
      list.add(message);
      yield message.payload;
    }
  }
  list.add(description);
  const problem = list.objects().find((one) => one.problem !== undefined)?.problem;
  if (problem) throw new RelightError("ARCHIVE_DAMAGED", `the requested object in ${name} is damaged: ${problem}`);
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
