import type { BucketObject } from "../archive/read/bucket-content.ts";
import type { BucketKey } from "../archive/read/key-list.ts";
import type { ArchivedMessage, MessageSource, ReadOptions } from "../archive/read/message-source.ts";
import type { WantedValue } from "../archive/read/stored-value.ts";
import { bucketEntryJson, type ContextJson, messageJson } from "../results/message-json.ts";
import { visibleJson } from "../text/visible-text.ts";
import { type SelectFlags, selectionOf } from "./options/edit-options.ts";
import { keyTable, objectTable } from "./output/message-lines.ts";
import { printMessage, printWarnings, terminalWidth, warningsOf, writeEach, writeStdout } from "./output/print-text.ts";

export interface MessageFlags extends SelectFlags {
  readonly limit?: number;
  readonly messages?: boolean;
  readonly base64?: boolean;
  readonly json?: boolean;
}

export interface PrintOptions {
  /** Print the keys or objects when the stream is a bucket. */
  readonly bucket?: boolean;
  readonly text: (message: ArchivedMessage) => string;
  /** Goes above the first message. */
  readonly heading?: string | undefined;
  /** Goes first in each JSON document. */
  readonly fields?: ContextJson;
  readonly signal: AbortSignal;
}

/** Prints the messages that the flags select, or the keys or objects of a bucket; returns their number. */
export async function printMessages(
  source: MessageSource,
  flags: MessageFlags,
  options: PrintOptions,
): Promise<number> {
  const { json = false, base64 = false, limit = Number.POSITIVE_INFINITY } = flags;
  const { text, heading = "", fields = {}, signal } = options;
  const { withWholeBatches } = await import("../archive/read/whole-batches.ts");
  const { select, note } = await withWholeBatches(source, selectionOf(flags), signal);
  if (note) printWarnings(warningsOf(source.name, [note]));
  const printed = options.bucket ? await printBucket(source, flags, { ...options, select }) : undefined;
  if (printed !== undefined) return printed;
  let count = 0;
  await eachMessage(source, { select, signal }, async (message) => {
    // As bytes, so that an export of many gigabytes is not searched for escapes twice.
    if (json) await writeStdout(Buffer.from(`${visibleJson({ ...fields, ...messageJson(message, base64) })}\n`));
    else await writeStdout((count === 0 ? heading : "") + text(message), terminalWidth());
    count++;
    return count < limit;
  });
  return count;
}

/** Writes a payload, the newest value of a key, or an object to stdout; with `json` its message as a document. */
export async function printValue(
  source: MessageSource,
  wanted: WantedValue,
  {
    json = false,
    fields = {},
    signal,
  }: Pick<PrintOptions, "fields" | "signal"> & { readonly json?: boolean | undefined },
): Promise<void> {
  const { findValue, objectContent } = await import("../archive/read/stored-value.ts");
  const message = await findValue(source, wanted, signal);
  if (json) await writeStdout(`${visibleJson({ ...fields, ...messageJson(message, false) })}\n`);
  else if ("name" in wanted && message.subject.startsWith("$O.")) {
    for await (const part of objectContent(source, message, signal)) await writeStdout(part);
  } else await writeStdout(message.payload);
}

/** The help of `--key`. */
export const keyHelp = "the number is the name of a key or object, not a sequence";

/** A number is a sequence, unless the flag --key says that it is a name. */
export const wantedValue = (text: string, { key = false }: { readonly key?: boolean }): WantedValue =>
  !key && /^[1-9]\d{0,15}$/.test(text) ? { sequence: Number(text) } : { name: text };

/** Returns undefined when the stream is no bucket. */
async function printBucket(
  source: MessageSource,
  flags: MessageFlags,
  { heading, fields = {}, signal, select }: PrintOptions & ReadOptions,
): Promise<number | undefined> {
  const { bucketKind, mirrorNote } = await import("../archive/read/bucket-content.ts");
  const { config } = source;
  const kind = config && bucketKind(config);
  if (!kind) return undefined;
  const note = mirrorNote(config);
  if (note) printMessage(`${note}\n`);
  if (heading && !flags.json) await writeStdout(heading);
  let count = 0;
  function* counted<Entry>(entries: Iterable<Entry>): Generator<Entry> {
    for (const entry of entries) {
      count++;
      yield entry;
    }
  }
  const { readKeys, readObjects } = await import("../archive/read/bucket-content.ts");
  const selected = { select, signal };
  if (kind === "key-value") {
    const keys = counted((await readKeys(source, config, selected)).keys(flags.limit));
    await writeEach(flags.json ? entryLines(keys, fields) : keyTable(keys));
  } else {
    const objects = counted((await readObjects(source, config, selected)).slice(0, flags.limit));
    await writeEach(flags.json ? entryLines(objects, fields) : objectTable(objects));
  }
  return count;
}

function* entryLines(entries: Iterable<BucketKey | BucketObject>, fields: ContextJson): Generator<string> {
  for (const entry of entries) yield `${visibleJson({ ...fields, ...bucketEntryJson(entry) })}\n`;
}

/** Calls `visit` with each selected message, until it returns false. */
async function eachMessage(
  { name, config, read, isPart }: MessageSource,
  options: ReadOptions,
  visit: (message: ArchivedMessage) => boolean | Promise<boolean>,
): Promise<void> {
  const { copiedMessages } = await import("../archive/read/message-source.ts");
  const { brokenObjectWarnings, objectListFor } = await import("../archive/read/bucket-content.ts");
  // Whoever filters by subject or content does not expect whole objects.
  const {
    firstSequence: _first,
    lastSequence: _last,
    after: _after,
    before: _before,
    ...filters
  } = options.select ?? {};
  const objects = isPart || Object.values(filters).some(Boolean) ? undefined : objectListFor(config);
  for await (const messages of copiedMessages(read, options)) {
    for (const message of messages) {
      objects?.add(message);
      if (!(await visit(message))) return;
    }
  }
  printWarnings(warningsOf(name, brokenObjectWarnings(objects?.objects())));
}
