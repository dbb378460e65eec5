import type { BucketObject } from "../archive/read/bucket-content.ts";
import type { BucketKey } from "../archive/read/key-list.ts";
import type { ArchivedMessage } from "../archive/read/message-source.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import type { AccountNames } from "../jetstream/accounts/account-names.ts";
import type { FoundMessage } from "../maintenance/inspect/find-everywhere.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** What a command on a repository adds to each message, key or object. */
export interface ContextJson {
  /** "APP/ORDERS". */
  readonly stream?: string;
  /** The name of the stream's account; only where `stream` has a key. */
  readonly account_name?: string;
  /** At a time between two backups, if the stream may have been different. Warnings on stderr say how. */
  readonly exact?: false;
  /** With `relight diff`. */
  readonly change?: "added" | "removed" | "changed";
  /** With `relight cat`: how the stream may have been different at that time. */
  readonly warnings?: readonly string[];
  /** With `relight find`: the snapshots that have the message. */
  readonly snapshots?: FoundMessage["snapshots"];
}

/** The fields that name a stream. `stream`: "ACCOUNT/STREAM", as the repository has it. */
export function streamContextJson(stream: string, names: AccountNames): ContextJson {
  const account = stream.slice(0, stream.lastIndexOf("/"));
  const name = names.nameOf(account);
  return name === account ? { stream } : { stream, account_name: name };
}

export interface MessageJson extends ContextJson {
  readonly seq: number;
  readonly time: string;
  readonly subject: string;
  readonly headers?: Readonly<Record<string, readonly string[]>>;
  /** The payload, if it is text in UTF-8. */
  readonly data?: string;
  readonly data_base64?: string;
}

/** A message. Its payload is `data` when it is valid UTF-8, else `data_base64`, which `base64` always asks for. */
export function messageJson(
  { sequence, time, subject, headers, payload }: ArchivedMessage,
  base64: boolean,
): MessageJson {
  const text = base64 ? undefined : decodePayloadText(payload);
  return {
    seq: sequence,
    time: isoTime(time)!,
    subject,
    ...(headers.length > 0 ? { headers: headersJson(headers) } : {}),
    ...(text === undefined ? { data_base64: Buffer.from(payload).toString("base64") } : { data: text }),
  };
}

/** The values of each header, in order. */
export function headersJson(headers: ArchivedMessage["headers"]): Record<string, readonly string[]> {
  const fields = [...Map.groupBy(headers, ({ name }) => name)].map(([name, group]) => [name, group.map(fieldValue)]);
  return Object.fromEntries(fields);
}

const fieldValue = ({ value }: ArchivedMessage["headers"][number]): string => value;

export type BucketEntryJson = ContextJson &
  (Omit<BucketKey, "time"> | Omit<BucketObject, "time">) & {
    /** RFC 3339; null for an object of which only chunks are there. */
    readonly time: string | null;
  };

/** A key of a KV bucket, or an object of an object store. */
export function bucketEntryJson(entry: BucketKey | BucketObject): BucketEntryJson {
  return { ...entry, time: isoTime(entry.time || undefined) };
}

/** The bytes as text; undefined when they are not valid UTF-8. */
export function decodePayloadText(bytes: Uint8Array): string | undefined {
  try {
    return utf8.decode(bytes);
  } catch {
    return undefined;
  }
}
