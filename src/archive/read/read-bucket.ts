import { type BucketObject, ObjectList } from "./bucket-content.ts";
import { KeyList } from "./key-list.ts";
import { type BucketConfig, copiedMessages, type MessageSource, type ReadOptions } from "./message-source.ts";

/** Reads the keys of a KV bucket. Throws what reading its messages throws. */
export async function readKeys(
  { read }: MessageSource,
  config: BucketConfig,
  options: ReadOptions = {},
): Promise<KeyList> {
  const list = new KeyList(config);
  for await (const _ of read((batch) => list.add(batch), options)) options.signal?.throwIfAborted();
  return list;
}

/** Reads the objects of an object store, and checks their digests. Throws what reading its messages throws. */
export async function readObjects(
  { read }: Pick<MessageSource, "read">,
  config: BucketConfig,
  options: ReadOptions = {},
): Promise<readonly BucketObject[]> {
  const list = new ObjectList(config);
  for await (const messages of copiedMessages(read, options)) for (const message of messages) list.add(message);
  return list.objects();
}
