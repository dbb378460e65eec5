import { ByteWriter } from "../byte-writer.ts";
import type { ConsumerState } from "../filestore/consumer-state.ts";
import type { OpenJson } from "../filestore/meta-inf.ts";
import { serverJson } from "../json/server-json.ts";
import { natsarcMagic } from "./entry-head.ts";
import type { StreamStateJson } from "./natsarc-json.ts";

/** An entry before the messages: the state or a consumer. */
export interface Description {
  readonly name: string;
  /** A function gives it in pieces: the JSON of a million pending messages has 60 MB. */
  readonly json: string | (() => Iterable<string>);
}

const encoder = new TextEncoder();
const pieceLength = 16 * 1024;
const spaces = new Uint8Array(pieceLength).fill(0x20);

export function describeState(state: StreamStateJson): Description {
  return { name: "state.json", json: JSON.stringify(state) };
}

const longest = Number.MAX_SAFE_INTEGER;
const longestTime = "2262-04-11T23:47:16.854775807Z";

/** The longest possible state of a stream. It reserves room for the real one, which is known at the end. */
export const longestStateDescription: Description = describeState({
  messages: longest,
  bytes: longest,
  first_seq: longest,
  first_ts: longestTime,
  last_seq: longest,
  last_ts: longestTime,
  consumer_count: longest,
});

/**
 * Returns the entry of a consumer. Without a state the consumer starts by its deliver policy. Source: nats-server
 * server/stream_backup.go (`SnapshotConsumerState`), server/store.go (`ConsumerState`).
 */
export function describeConsumer(name: string, config: OpenJson, state: ConsumerState | undefined): Description {
  const start = `{"config":${serverJson(config)}`;
  return { name: `consumers/${name}`, json: state ? () => withState(start, state) : `${start}}` };
}

/** Builds the JSON by hand, as times in nanoseconds do not fit into numbers. */
function* withState(start: string, { delivered, ackFloor, pending, redelivered }: ConsumerState): Iterable<string> {
  const pairs = (pair: ConsumerState["delivered"]): string =>
    `{"consumer_seq":${pair.consumer},"stream_seq":${pair.stream}}`;
  yield `${start},"state":{"delivered":${pairs(delivered)},"ack_floor":${pairs(ackFloor)}`;
  yield* list("pending", pending.length, (row) => {
    // As in o.dat, a delivery without a number gets the first one after the floor.
    const consumer = pending.consumer[row] || ackFloor.consumer + 1;
    return `"${digits(pending.stream[row])}":{"Sequence":${digits(consumer)},"Timestamp":${pending.time[row]}}`;
  });
  yield* list(
    "redelivered",
    redelivered.length,
    (row) => `"${digits(redelivered.stream[row])}":${redelivered.count[row]}`,
  );
  yield "}}";
}

/** V8 caches the texts of numbers, which makes millions of them outlive the cheap collections. */
const digits = (value = 0): string => BigInt(value).toString();

function* list(name: string, rows: number, textOf: (row: number) => string): Iterable<string> {
  let text = `,"${name}":{`;
  for (let row = 0; row < rows; row++) {
    const isLast = row === rows - 1;
    text += textOf(row) + (isLast ? "}" : ",");
    if (text.length < pieceLength && !isLast) continue;
    yield text;
    text = "";
  }
}

function* bodyOf({ json }: Description): Iterable<Uint8Array> {
  const piece = new Uint8Array(1024);
  for (let text of typeof json === "string" ? [json] : json()) {
    while (text !== "") {
      const { read, written } = encoder.encodeInto(text, piece);
      yield piece.subarray(0, written);
      text = text.slice(read);
    }
  }
}

/**
 * Gives the head of an archive in pieces, each valid until the next: the magic bytes and the descriptions. These are
 * padded to `sizes` with spaces, which JSON allows, so that a preliminary head can be replaced later. Throws RangeError
 * if one is larger.
 */
export function* natsarcHead(
  descriptions: readonly Description[],
  sizes: readonly number[] = [],
): Iterable<Uint8Array> {
  yield encoder.encode(natsarcMagic);
  for (const [index, description] of descriptions.entries()) {
    const name = encoder.encode(description.name);
    const size = sizes[index] ?? descriptionBytes(description);
    yield new ByteWriter().uvarint(name.length).varint(0n).uvarint(0).uvarint(0).uvarint(size).bytes(name).finish();
    let left = size;
    for (const piece of bodyOf(description)) {
      left -= piece.length;
      if (left < 0) {
        throw new RangeError(
          `${description.name} needs ${descriptionBytes(description)} bytes, but only ${size} are reserved`,
        );
      }
      yield piece;
    }
    for (; left > 0; left -= spaces.length) yield spaces.subarray(0, left);
  }
}

/** {@link natsarcHead} in one piece. */
export function encodeNatsarcHead(descriptions: readonly Description[]): Uint8Array {
  const whole = new ByteWriter();
  for (const piece of natsarcHead(descriptions)) whole.bytes(piece);
  return whole.finish();
}

/** Size of a description's JSON. */
export function descriptionBytes(description: Description): number {
  let bytes = 0;
  for (const piece of bodyOf(description)) bytes += piece.length;
  return bytes;
}
