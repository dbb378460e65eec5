import { LiveReader } from "../../formats/archive/live-reader.ts";
import { type Message, messagesOf } from "../../formats/message-batches.ts";
import { readAhead } from "../../system/files/read-in-turns.ts";

const pieceBytes = 64 * 1024;

/** Reads the messages of a v2 archive in order, in batches. Throws ARCHIVE_DAMAGED, FILE_SYSTEM. */
export async function* liveMessages(path: string): AsyncGenerator<readonly Message[]> {
  let found: Message[] = [];
  const reader = new LiveReader(
    {},
    {
      messages: (batch) => void found.push(...messagesOf(batch)),
    },
  );
  for await (const piece of readAhead(path, pieceBytes)) {
    reader.push(piece);
    if (found.length > 0) yield found;
    found = [];
  }
  reader.end();
  if (found.length > 0) yield found;
}
