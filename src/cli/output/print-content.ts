import type { BucketObject } from "../../archive/read/bucket-content.ts";
import type { BucketKey } from "../../archive/read/key-list.ts";
import type { Content, ContentRequest } from "../../archive/read/list-content.ts";
import type { ArchivedMessage } from "../../archive/read/message-source.ts";
import type { StoredValue } from "../../archive/read/read-value.ts";
import type { ContextJson } from "../../results/message-json.ts";
import { bucketEntryJson, messageJson } from "../../results/message-json.ts";
import { MessageJsonLines } from "../../results/message-json-lines.ts";
import type { Context } from "../../system/context.ts";
import { visibleJson } from "../../text/visible-text.ts";
import { keyTable, objectTable } from "./message-lines.ts";
import {
  printMessage,
  printWarnings,
  terminalWidth,
  toStreamWarnings,
  writeEach,
  writeStdout,
  writeStdoutFully,
} from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { shownNames } from "./shown-names.ts";

/** Slightly less than a pipe holds, so that its reader works on one chunk while the next is prepared. */
const chunkBytes = 60 * 1024;

/** The content of one stream, which is read while it is printed. */
export interface Listing {
  readonly content: AsyncIterable<Exclude<Content, { text: string }>>;
  /** In text, it names the stream above its first message, or above the table of a bucket. */
  readonly heading?: string | undefined;
  /** They go first in each JSON document. */
  readonly fields?: ContextJson;
}

/** Reads a stream. Warnings and notes go to stderr, because stdout holds the messages. */
export async function* contentOf(context: Context, request: ContentRequest): Listing["content"] {
  const { listContent } = await import("../../archive/read/list-content.ts");
  for await (const content of listContent(context, request)) {
    if (content.kind === "warning") printWarnings(toStreamWarnings(request.source.name, [content.text]));
    else if (content.kind === "note") printMessage(`${content.text}\n`);
    else yield content;
  }
}

/** Prints what streams hold. It counts the messages, keys and objects, so that it can say when there was none. */
export class ContentPrinter {
  #count = 0;

  async text(listing: Listing, line: (message: ArchivedMessage) => string): Promise<void> {
    const { heading } = listing;
    let above = heading === undefined ? "" : `${this.#count > 0 ? "\n" : ""}${shownNames().inText(heading)}\n`;
    for await (const content of listing.content) {
      if (content.kind === "messages") {
        let text = "";
        for (const message of this.#counted(content.messages)) {
          text += above + line(message);
          above = "";
          if (text.length < chunkBytes) continue;
          await writeStdout(text, terminalWidth());
          text = "";
        }
        if (text) await writeStdout(text, terminalWidth());
      } else {
        if (above) await writeStdout(above);
        await writeEach(
          content.kind === "keys"
            ? keyTable(this.#counted(content.entries))
            : objectTable(this.#counted(content.entries)),
        );
      }
    }
  }

  /** Ends the text. */
  end(): void {
    if (this.#count === 0) printNothingFound();
  }

  *#counted<Entry>(entries: Iterable<Entry>): Generator<Entry> {
    for (const entry of entries) {
      this.#count++;
      yield entry;
    }
  }
}

export const printNothingFound = (): void => printMessage("no matching messages found\n");

/** By `base64`. A WebAssembly instance for each of thousands of streams would exhaust the memory. */
const sharedLines = new Map<boolean, MessageJsonLines>();

/** Prints a line for each message, key or object. Await each call before the next. */
export async function printContentJson(listing: Listing, base64 = false): Promise<void> {
  const { fields = {} } = listing;
  const lines = sharedLines.getOrInsertComputed(base64, () => new MessageJsonLines(base64));
  for await (const content of listing.content) {
    if (content.kind === "messages") await printMessagesJson(lines, content.messages, () => fields);
    else await writeEach(entryLines(content.entries, fields));
  }
}

/** Waits for a slow reader of stdout. Nothing stays buffered in `lines`. */
export async function printMessagesJson(
  lines: MessageJsonLines,
  messages: Iterable<ArchivedMessage>,
  fieldsAt: (index: number) => ContextJson,
): Promise<void> {
  let index = 0;
  for (const message of messages) {
    lines.add(message, fieldsAt(index++));
    if (lines.length >= chunkBytes) await writeStdoutFully(lines.take());
  }
  if (lines.length > 0) await writeStdoutFully(lines.take());
}

function* entryLines(entries: Iterable<BucketKey | BucketObject>, fields: ContextJson): Generator<string> {
  for (const entry of entries) yield `${visibleJson({ ...fields, ...bucketEntryJson(entry) })}\n`;
}

/** How `ls`, `find` and `export` differ. */
export interface ListStyle {
  readonly bucket?: boolean;
  readonly line: (message: ArchivedMessage) => string;
  /** JSON even without the flag. */
  readonly json?: true;
}

/** For `ls`, `find` and `export`. Each event is a stream, and the call has to await it. */
export function listingRenderer<Result>(
  line: (message: ArchivedMessage) => string,
  base64?: boolean,
): Renderer<Result, Listing> {
  const printer = new ContentPrinter();
  return {
    eventText: (listing) => printer.text(listing, line),
    eventJson: (listing) => printContentJson(listing, base64),
    text: () => printer.end(),
  };
}

export type FoundValue = StoredValue & { readonly fields?: ContextJson };

/** For `cat`. Each event is a value, and the call has to await it. */
export const valueRenderer: Renderer<unknown, FoundValue> = {
  eventText: async ({ content }) => {
    for await (const part of content) await writeStdout(part);
  },
  eventJson: ({ message, fields }) => writeStdout(`${visibleJson({ ...fields, ...messageJson(message, false) })}\n`),
};
