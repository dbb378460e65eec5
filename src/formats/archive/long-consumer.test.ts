import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { archiveV2 } from "../../../test/support/natsarc-writer.ts";
import { packS2 } from "../../../test/support/test-archive.ts";
import { isRelightError } from "../../errors.ts";
import { withinStream } from "../edit/edit-consumers.ts";
import { decodeConsumerJson } from "../natsarc/natsarc-json.ts";
import { type ArchivedConsumer, ArchiveInspector } from "./archive-inspector.ts";
import { idleV1, idleV2 } from "./archive-sink.ts";
import { ArchiveWalk } from "./archive-walk.ts";

const rows = 10_000;
const messages = [{ sequence: 3 * rows, payload: "the last" }];

/** As a server writes it: the rows of a map, in the order of their keys as texts. */
function longConsumer(change: (json: string) => string = (json) => json): string {
  const keys = Array.from({ length: rows }, (_, row) => String(2 * row + 11)).sort();
  const pending = keys.map(
    (key) => `"${key}":{"Sequence":${Number(key) - 4},"Timestamp":${1_790_000_000_123_456_000n + BigInt(key)}}`,
  );
  const again = keys.filter((key) => key.endsWith("1")).map((key) => `"${key}":2`);
  const config = { durable_name: "long", description: 'für "pending":{"1":2}', max_ack_pending: -1 };
  return change(
    `{"config":${JSON.stringify(config)},"state":{"delivered":{"consumer_seq":${2 * rows + 11},"stream_seq":${2 * rows + 11}},` +
      `"ack_floor":{"consumer_seq":6,"stream_seq":10},"pending":{${pending}},"redelivered":{${again}}}}`,
  );
}

/** Reads an archive with this consumer, in blocks of so many bytes. */
function read(json: string, blockSize = 65_536): ArchivedConsumer | undefined {
  const inspector = new ArchiveInspector();
  inspector.push(packS2(archiveV2({ consumers: { long: json }, messages }), { blockSize }));
  return inspector.end().consumers[0];
}

describe("V2-04 a consumer that waits for very many messages", () => {
  it("is read as one that waits for few, however its bytes are cut", () => {
    const json = longConsumer();
    const expected = { name: "long", ...decodeConsumerJson(new TextEncoder().encode(json)) };
    assert.equal(expected.state?.pending.length, rows);
    assert.equal(expected.state?.pending.time[0], 1_790_000_000_123_456_011n);
    for (const blockSize of [1009, 65_536, 2 ** 20]) assert.deepEqual(read(json, blockSize), expected);
  });

  it("may have more place than it needs, and no state", () => {
    const spaces = " ".repeat(400_000);
    assert.equal(read(longConsumer((json) => json + spaces))?.state?.pending.length, rows);
    assert.deepEqual(read(`{"config":{"durable_name":"long"}}${spaces}`), {
      name: "long",
      config: { durable_name: "long" },
    });
  });

  it("gives its position without its rows, if only that is wanted", () => {
    const found: ArchivedConsumer[] = [];
    const v2 = { ...idleV2, consumer: (consumer: ArchivedConsumer): void => void found.push(consumer) };
    const walk = new ArchiveWalk({ v1: () => idleV1, v2: () => v2 }, undefined, { readConsumers: "positions" });
    walk.push(packS2(archiveV2({ consumers: { long: longConsumer() }, messages })));
    walk.end();
    assert.deepEqual(found[0]?.state?.ackFloor, { consumer: 6, stream: 10 });
    assert.equal(found[0]?.state?.pending.length, 0);
  });

  it("has its rows copied only by an edit that changes them", () => {
    const consumer = read(longConsumer()) ?? assert.fail();
    assert.ok(withinStream(consumer, 3 * rows).state?.pending === consumer.state?.pending);
    assert.deepEqual(withinStream(consumer, 14).state?.pending.stream, Float64Array.of(11, 13));
  });

  it("is damage where a row is not as servers write it", () => {
    const changes: ((json: string) => string)[] = [
      (json) => json.replace('"19":{"Sequence":15', '"19":{"Sequence":-5'),
      (json) => json.replace('"19":{', '"21":{'),
      (json) => json.replace('"redelivered":{"', '"redelivered":{"x'),
      (json) => json.replace('"redelivered":{', '"redelivered":{"7":{"Sequence":1,"Timestamp":1},'),
      (json) => json.slice(0, -2),
      (json) => json.slice(0, 300_000),
    ];
    for (const change of changes) {
      const json = longConsumer(change);
      assert.notEqual(json, longConsumer());
      assert.throws(
        () => read(json),
        (error) => isRelightError(error, "ARCHIVE_DAMAGED"),
        json.slice(-80),
      );
    }
  });
});
