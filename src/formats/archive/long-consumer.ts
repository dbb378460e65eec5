import { MalformedBytes } from "../byte-reader.ts";
import { ByteWriter } from "../byte-writer.ts";
import { PendingColumns } from "../filestore/pending-columns.ts";
import { type ConsumerEntry, decodeConsumerJson } from "../natsarc/natsarc-json.ts";
import { need, type Parsing, skip } from "../window.ts";
import { maxDescriptionBytes, type WalkContext } from "./walk-context.ts";

const closing = 0x7d;
const pieceBytes = 16 * 1024;
/** Longer than any row and than the start of any list. */
const longestRow = 128;
const shortestRow = { pending: 33, redelivered: 6 };

/** One character for each byte, so that positions in the text and the bytes are equal. */
const characters = new TextDecoder("latin1");

const listStart = /"(pending|redelivered)":\{(?=")/;
/** A row as servers write it: a message with its delivery number and time, or with its number of deliveries. */
const listRow = /"(\d{1,16})":(?:\{"Sequence":(\d{1,16}),"Timestamp":(-?\d{1,19})\}|(\d{1,16}))([,}])/y;

/**
 * Reads a consumer's entry of `size` bytes while it arrives. Its state can have rows for millions of messages. They go
 * directly into columns, and the rest is decoded like any other consumer. Throws ARCHIVE_DAMAGED.
 */
export function* readLongConsumer(context: WalkContext, size: number): Parsing<ConsumerEntry> {
  const { window } = context;
  const lists = { pending: new PendingColumns(), redelivered: new PendingColumns() };
  let name: keyof typeof lists | undefined;
  const rest = new ByteWriter();
  /** Bytes that are kept, and the last part of them as text. */
  let held = 0;
  let tail = "";
  for (let left = size; left > 0;) {
    const wanted = Math.min(left, pieceBytes);
    yield* need(window, wanted);
    const piece = window.slice(0, wanted);
    let used = wanted;
    if (name) {
      const { end, isLast } = readRows(characters.decode(piece), name, lists[name]);
      used = end;
      if (isLast) {
        name = undefined;
        rest.u8(closing);
        tail = "";
      } else if (wanted - end > longestRow || wanted === left) {
        throw context.damaged("malformed consumer state", end);
      }
    } else {
      const text = tail + characters.decode(piece);
      const start = listStart.exec(text);
      if (start) {
        name = start[1] as keyof typeof lists;
        if (lists[name].isEmpty) lists[name] = new PendingColumns(left / shortestRow[name]);
        used = start.index + start[0].length - tail.length;
      }
      // Spaces follow if room was reserved for a longer entry.
      if (start || text.trim() !== "") {
        rest.bytes(piece.subarray(0, used));
        held += used;
      }
      if (held > maxDescriptionBytes) throw context.damaged(`entry exceeds ${maxDescriptionBytes} bytes`);
      const position = start && context.readConsumers === "positions" && positionBefore(rest.finish());
      if (position) {
        yield* skip(window, left);
        return position;
      }
      tail = text.slice(-longestRow);
    }
    window.consume(used);
    left -= used;
  }
  try {
    const { config, state } = decodeConsumerJson(rest.finish());
    const pending = lists.pending.build();
    const redelivered = lists.redelivered.buildRedelivered();
    if (!state) {
      if (pending.length + redelivered.length > 0) throw new MalformedBytes("malformed consumer state");
      return { config };
    }
    return { config, state: { ...state, pending, redelivered } };
  } catch (error) {
    if (error instanceof MalformedBytes) throw context.damaged(error.message, 0, error);
    throw error;
  }
}

/** Decodes an entry that is cut at the start of a list. Undefined if its writer put the position after the list. */
function positionBefore(bytes: Uint8Array): ConsumerEntry | undefined {
  try {
    return decodeConsumerJson(new ByteWriter().bytes(bytes).u8(closing).u8(closing).u8(closing).finish());
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

/** Parses all complete rows. `end`: position after the last of them, and after the list if it `isLast`. */
function readRows(piece: string, name: string, columns: PendingColumns): { end: number; isLast: boolean } {
  let end = 0;
  for (;;) {
    listRow.lastIndex = end;
    const [, stream, sequence, time, count, after] = listRow.exec(piece) ?? [];
    const number = Number(sequence ?? count);
    const isWhole = Number.isSafeInteger(Number(stream)) && Number.isSafeInteger(number);
    if (!isWhole || (count === undefined) !== (name === "pending")) return { end, isLast: false };
    columns.add(Number(stream), number, BigInt.asIntN(64, BigInt(time ?? 0)));
    end = listRow.lastIndex;
    if (after === "}") return { end, isLast: true };
  }
}
