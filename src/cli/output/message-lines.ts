import type { BucketObject } from "../../archive/read/bucket-content.ts";
import type { BucketKey } from "../../archive/read/key-list.ts";
import type { ArchivedMessage } from "../../archive/read/message-source.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import { decodePayloadText } from "../../results/message-json.ts";
import { formatBytes } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { renderPages } from "./table.ts";

const previewBytes = 200;
/** The number of rows that are rendered at once. */
const pageRows = 500;

/** A message in one line: sequence, time, size, subject. */
export const messageLine = ({ sequence, time, subject, payload }: ArchivedMessage): string =>
  line(sequence, time, payload.length, subject);

/** A key or an object in one line, in the columns of a message. */
export function entryLine(entry: BucketKey | BucketObject): string {
  const [name, sequence] = "key" in entry ? [entry.key, entry.revision] : [entry.name, entry.sequence];
  return line(sequence, entry.time, entry.bytes, name);
}

const line = (sequence: number, time: bigint, bytes: number, name: string): string =>
  `${String(sequence).padStart(10)}  ${isoTime(time)}  ${formatBytes(bytes).padStart(9)}  ${visibleText(name)}\n`;

/** A message with its headers and the beginning of its payload. */
export function messageDetails(message: ArchivedMessage): string {
  const lines = [messageLine(message).trimEnd()];
  for (const { name, value } of message.headers) lines.push(`            ${visibleText(name)}: ${visibleText(value)}`);
  if (message.payload.length > 0) lines.push(`            ${preview(message.payload)}`);
  return `${lines.join("\n")}\n`;
}

function preview(payload: Uint8Array): string {
  if (payload.length <= previewBytes) {
    const text = decodePayloadText(payload);
    return text === undefined ? `${payload.length} bytes of binary data` : visibleText(text);
  }
  // The cut may go through a character, which has up to 4 bytes.
  for (let end = previewBytes; end > previewBytes - 4; end--) {
    const text = decodePayloadText(payload.subarray(0, end));
    if (text !== undefined) return `${visibleText(text)} ...`;
  }
  return `${payload.length} bytes of binary data`;
}

/** The keys of a KV bucket. */
export function keyTable(keys: Iterable<BucketKey>): Iterable<string> {
  return renderPages(
    [
      "Key",
      "Revision",
      { title: "Time", dropOrder: 3 },
      { title: "Operation", dropOrder: 4 },
      { title: "Size", dropOrder: 2 },
      { title: "Values", dropOrder: 1 },
    ],
    pagesOf(keys, ({ key, revision, time, operation, bytes, history }) => [
      key,
      String(revision),
      isoTime(time) ?? "",
      operation,
      formatBytes(bytes),
      String(history),
    ]),
  );
}

/** The objects of an object store. */
export function objectTable(objects: Iterable<BucketObject>): Iterable<string> {
  return renderPages(
    ["Object", "Size", { title: "Chunks", dropOrder: 1 }, { title: "Time", dropOrder: 2 }, "State"],
    pagesOf(objects, ({ name, bytes, chunks, time, ...state }) => [
      name,
      formatBytes(bytes),
      String(chunks),
      time === 0n ? "" : (isoTime(time) ?? ""),
      objectState(state),
    ]),
  );
}

function objectState({
  problem,
  deleted,
  unverified,
  uncounted,
}: Pick<BucketObject, "problem" | "deleted" | "unverified" | "uncounted">): string {
  if (problem !== undefined) return problem;
  if (deleted) return "deleted";
  if (uncounted) return "chunks and digest not checked";
  return unverified ? "digest not checked" : "✓ digest verified";
}

/** Splits rows into pages. There is always one, which may be empty. */
function* pagesOf<Item>(items: Iterable<Item>, rowOf: (item: Item) => string[]): Generator<string[][]> {
  let page: string[][] = [];
  for (const item of items) {
    if (page.length === pageRows) {
      yield page;
      page = [];
    }
    page.push(rowOf(item));
  }
  yield page;
}
