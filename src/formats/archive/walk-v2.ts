import { MalformedBytes } from "../byte-reader.ts";
import { EntryRows } from "../kernels/kernels.ts";
import { decodeEntryHead, type EntryHead, isSentinel, maxHeadBytes, natsarcMagic } from "../natsarc/entry-head.ts";
import { decodeConsumerJson, decodeStateJson } from "../natsarc/natsarc-json.ts";
import { need, type Parsing, skip } from "../window.ts";
import type { V2Sink } from "./archive-sink.ts";
import { newerFormat } from "./format-of-magic.ts";
import { readLongConsumer } from "./long-consumer.ts";
import type { WalkContext } from "./walk-context.ts";

/** Maximum size of `state.json`. */
const maxStateBytes = 1024 * 1024;

/** Like the names of today's entries: with an extension or a directory. */
const fileName = /^[a-z][\w-]{2,}[./][\w./-]+$/;
const maxFileNameBytes = 512;

/** Larger consumers are read while they arrive. */
const longConsumerBytes = 256 * 1024;

/**
 * Reads a v2 archive (`NATSARC1`) from its magic bytes to its end marker. docs/design/v2.md has the numbered rules.
 * Throws ARCHIVE_DAMAGED, ARCHIVE_UNSUPPORTED.
 */
export function* walkV2(context: WalkContext, sink: V2Sink): Parsing {
  const { window } = context;
  yield* skip(window, natsarcMagic.length);
  context.entry = "state.json";
  const first = yield* nextHead(context);
  if (first.sequence !== 0) throw context.damaged("expected as the first archive entry, but found a message");
  if ((yield* nextName(context, first)) !== "state.json") throw context.damaged("expected as the first archive entry");
  const state = yield* context.description(bodyBytes(context, first), decodeStateJson, maxStateBytes);
  sink.state(state);
  for (let index = 0; index < state.consumer_count; index++) {
    context.entry = `consumer ${index + 1} of ${state.consumer_count}`;
    yield* walkConsumer(context, sink);
  }
  yield* walkMessages(context, sink);
}

function* walkConsumer(context: WalkContext, sink: V2Sink): Parsing {
  const head = yield* nextHead(context);
  if (head.sequence !== 0 || isSentinel(head)) throw context.damaged("entry is missing");
  const name = yield* nextName(context, head);
  // Accept any name: the restore leaves out consumers whose names servers do not allow.
  if (!/^consumers\/./s.test(name)) throw context.damaged("entry is missing");
  context.entry = name;
  const size = bodyBytes(context, head);
  if (!context.readConsumers) return yield* skip(context.window, size);
  const { config, state } = yield* size > longConsumerBytes
    ? readLongConsumer(context, size)
    : context.description(size, decodeConsumerJson);
  sink.consumer({ name: name.slice("consumers/".length), config, ...(state === undefined ? {} : { state }) });
}

function* walkMessages(context: WalkContext, sink: V2Sink): Parsing {
  const { window } = context;
  const { kernels } = window;
  const rows = new EntryRows(kernels);
  let last = 0;
  context.entry = "the first message";
  for (;;) {
    const scan = kernels.scanEntries(window.start, window.end, rows);
    if (scan.count > 0) {
      last = checkAscending(context, rows, scan.count, last);
      const { start } = window;
      sink.messages({ kernels, rows, count: scan.count, start, offset: window.consumedBytes });
      window.consume(scan.next - start);
      context.entry = `the message after sequence ${last}`;
    }
    if (scan.stop === "full") continue;
    if (scan.stop === "closing") break;
    if (scan.stop === "bad-length") throw context.damaged("invalid size or sequence number");
    const needed = scan.stop === "incomplete" ? scan.need : 1;
    while (window.length < needed) yield;
  }
  context.entry = "the end marker";
  const head = yield* nextHead(context);
  if (isSentinel(head)) return;
  // After a lost piece of the file, any bytes can look like the header of an entry.
  if (head.nameBytes <= maxFileNameBytes) yield* nextName(context, head);
  throw context.damaged("found an unexpected entry instead");
}

/** Returns the last sequence. */
function checkAscending(context: WalkContext, rows: EntryRows, count: number, before: number): number {
  const { sequence } = rows;
  let last = before;
  for (let row = 0; row < count; row++) {
    const next = sequence[row] as number;
    if (next <= last) throw context.damaged(`sequence ${next} is out of order (previous: ${last})`);
    last = next;
  }
  return last;
}

function* nextHead(context: WalkContext): Parsing<EntryHead> {
  const { window } = context;
  for (let wanted = 5; ; wanted = window.length + 1) {
    yield* need(window, wanted);
    try {
      const head = decodeEntryHead(window.slice(0, Math.min(window.length, maxHeadBytes)));
      if (head === undefined) continue;
      window.consume(head.headBytes);
      return head;
    } catch (error) {
      if (error instanceof MalformedBytes) throw context.damaged(error.message, 0, error);
      throw error;
    }
  }
}

/** Reads the name of an entry that is not a message. Throws ARCHIVE_UNSUPPORTED for an unknown file name. */
function* nextName(context: WalkContext, head: EntryHead): Parsing<string> {
  const name = yield* context.description(head.nameBytes, (bytes) => new TextDecoder().decode(bytes));
  // One wrong character is more likely damage than a new name.
  const isKnown = ["state.json", "consumers/"].some(
    (known) => [...known].filter((character, at) => name[at] !== character).length <= 1,
  );
  if (!isKnown && fileName.test(name)) throw newerFormat(`unknown entry "${name}"`);
  return name;
}

function bodyBytes(context: WalkContext, head: EntryHead): number {
  if (head.headerBytes > 0) throw context.damaged("unexpected message headers in a metadata entry");
  return head.payloadBytes;
}
