import type { Context } from "../../system/context.ts";
import { bucketKind } from "./bucket-content.ts";
import type { ArchivedMessage, MessageSource } from "./message-source.ts";
import type { WantedValue } from "./stored-value.ts";
import { findValue, objectContent } from "./stored-value.ts";

export interface StoredValue {
  readonly message: ArchivedMessage;
  /** The payload, or the parts of an object. An object is read only when this is. */
  readonly content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** Finds a payload, the newest value of a key, or an object. Throws what {@link findValue} throws. */
export async function readValue({ signal }: Context, source: MessageSource, wanted: WantedValue): Promise<StoredValue> {
  const message = await findValue(source, wanted, signal);
  return "name" in wanted ? valueOfEntry({ signal }, source, message) : { message, content: [message.payload] };
}

/** The value that a message stands for: its payload, or in an object store the object that it describes. */
export function valueOfEntry({ signal }: Context, source: MessageSource, message: ArchivedMessage): StoredValue {
  const isInObjectStore = source.config !== undefined && bucketKind(source.config) === "objects";
  const isObject = isInObjectStore && /^\$O\.[^.]+\.M\./.test(message.subject);
  return { message, content: isObject ? objectContent(source, message, signal) : [message.payload] };
}
