import type { ArchivedMessage } from "../archive/read/archived-message.ts";
import type { BucketObject } from "../archive/read/bucket-content.ts";
import type { BucketKey } from "../archive/read/key-list.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A message. Its payload is `data` when it is valid UTF-8, else `data_base64`, which `base64` always asks for. */
export function messageJson({ sequence, time, subject, headers, payload }: ArchivedMessage, base64: boolean): object {
  const text = base64 ? undefined : decodeText(payload);
  const fields = [...Map.groupBy(headers, ({ name }) => name)].map(([name, group]) => [name, group.map(fieldValue)]);
  return {
    seq: sequence,
    time: isoTime(time),
    subject,
    ...(headers.length > 0 ? { headers: Object.fromEntries(fields) } : {}),
    ...(text === undefined ? { data_base64: Buffer.from(payload).toString("base64") } : { data: text }),
  };
}

const fieldValue = ({ value }: ArchivedMessage["headers"][number]): string => value;

/** A key of a KV bucket, or an object of an object store. */
export function bucketEntryJson(entry: BucketKey | BucketObject): object {
  return { ...entry, time: isoTime(entry.time || undefined) };
}

/** The bytes as text; undefined when they are not valid UTF-8. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return utf8.decode(bytes);
  } catch {
    return undefined;
  }
}
