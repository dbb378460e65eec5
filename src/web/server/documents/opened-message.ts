import { bucketKind, objectDescription } from "../../../archive/read/bucket-content.ts";
import { valueOfEntry } from "../../../archive/read/read-value.ts";
import { RelightError } from "../../../errors.ts";
import type { MessageId } from "../../../formats/message-id.ts";
import type { Repository } from "../../../repository/repository.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import { type FoundMessage, findMessages } from "../../../source/find-message.ts";
import type { Context } from "../../../system/context.ts";
import type { MessageDocument } from "../api.ts";
import { Download } from "../http/respond.ts";
import { messageDocument } from "./messages-document.ts";

/** An opened message has this much of its payload. */
const openedBytes = 256 * 1024;

/** Finds a message in any backup of a stream, given its last one. Throws MESSAGE_NOT_FOUND, USAGE and read errors. */
export async function requireMessage(
  context: Context,
  repository: Repository,
  last: StreamEntry,
  id: MessageId,
): Promise<FoundMessage> {
  const stream = keyOf(last);
  const [match, ...others] = await findMessages(context, repository, last, { id });
  if (!match) {
    throw new RelightError("MESSAGE_NOT_FOUND", `message ${id.sequence} not found in the backups of ${stream}`, {
      hint: "Check the link. The backups that contained the message may have expired.",
    });
  }
  if (others.length === 0) return match;
  throw new RelightError(
    "USAGE",
    `sequence ${id.sequence} is ambiguous, because ${stream} was recreated or rolled back`,
    {
      hint: "Select a point in time, and open the message from the list.",
    },
  );
}

export const openedMessageDocument = ({ message, source: { config } }: FoundMessage): MessageDocument =>
  messageDocument(message, config && bucketKind(config), openedBytes);

/** The whole payload, or the object that the message describes. A link to another object has no content of its own. */
export function messageDownload(context: Context, found: FoundMessage): Download {
  const { message, source, state } = found;
  const kind = source.config && bucketKind(source.config);
  const { name } = messageDocument(message, kind, 0);
  const object = kind === "objects" ? objectDescription(message) : undefined;
  const content = object && !object.options?.link ? valueOfEntry(context, source, message).content : [message.payload];
  return new Download(name?.split("/").at(-1) || `${state.entry.stream}-${message.sequence}.bin`, content);
}
