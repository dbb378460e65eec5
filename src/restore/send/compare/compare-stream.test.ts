import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Outline } from "../../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { compareStream, type ExpectedStream, type FoundStream } from "./compare-stream.ts";
import { judgeDeviations } from "./deviation.ts";

const config: StreamConfig = { name: "S", num_replicas: 3, sources: [{ name: "O" }] };
const infoWith = (state: Partial<StreamInfo["state"]>, changes: Partial<StreamConfig> = {}): FoundStream["info"] =>
  ({ config: { ...config, ...changes }, state: { messages: 2, first_seq: 1, last_seq: 2, ...state } }) as StreamInfo;
const outlineOf = (name: string): Outline => ({
  sequences: SequenceRanges.from([[1, 2]]),
  runs: [{ first: 1, last: 2, name }],
});
const position = { delivered: 5, ackFloor: 2, unacknowledged: 2 };

const expected = {
  counters: { messages: { backedUp: 2, fewest: 1, most: 3 }, firstSequence: 1, lastSequence: 2 },
  outline: outlineOf("a"),
  config: { values: config },
  consumers: [{ name: "c", position }],
} satisfies ExpectedStream;
const same: FoundStream = { info: infoWith({}), outline: outlineOf("a"), consumers: expected.consumers };
const codesOf = (changes: Partial<FoundStream>, depths: ExpectedStream = expected): readonly string[] =>
  compareStream(depths, { ...same, ...changes }).map(({ code }) => code);

describe("the comparison of a restored stream", () => {
  it("finds nothing in an equal stream", () => {
    assert.deepEqual(codesOf({}), []);
  });

  it("compares each depth that is given, and no other", () => {
    const wrong = { info: infoWith({ messages: 0 }, { max_age: 1 }), outline: outlineOf("b"), consumers: [] };
    assert.deepEqual(codesOf(wrong, {}), []);
    assert.deepEqual(codesOf(wrong, { counters: expected.counters }), ["fewer-messages"]);
    assert.deepEqual(codesOf(wrong, { outline: expected.outline }), ["other-messages"]);
    assert.deepEqual(codesOf(wrong, { config: expected.config }), ["configuration"]);
    assert.deepEqual(codesOf(wrong, { consumers: expected.consumers }), ["consumer-missing"]);
  });

  it("does not pass a depth that was not read", () => {
    assert.deepEqual(codesOf({ outline: undefined, consumers: undefined }), ["other-messages", "consumer-missing"]);
  });

  it("holds the counters to their bounds", () => {
    for (const [state, codes] of [
      [{ messages: 1, first_seq: 2 }, ["removed-messages"]],
      [{ messages: 3, last_seq: 3 }, []],
      [{ messages: 4, last_seq: 4 }, ["more-messages"]],
      [{ last_seq: 1 }, ["ends-earlier"]],
      [{ first_seq: 2 }, ["begins-elsewhere"]],
    ] as const) {
      assert.deepEqual(codesOf({ info: infoWith(state) }), codes);
    }
  });

  it("compares only the counters that are given, and the first sequence only of a stream with messages", () => {
    const info = infoWith({ first_seq: 7, last_seq: 8 });
    assert.deepEqual(codesOf({ info }, { counters: {} }), []);
    assert.deepEqual(codesOf({ info }, { counters: { lastSequence: 9 } }), ["ends-earlier"]);
    assert.deepEqual(codesOf({ info }, { counters: { messages: { backedUp: 2, fewest: 2 } } }), []);
    assert.deepEqual(codesOf({ info }, { counters: { messages: { backedUp: 1, fewest: 1 } } }), []);
    const counters = { messages: { backedUp: 2, fewest: 2 }, firstSequence: 8 };
    assert.deepEqual(codesOf({ info }, { counters }), ["begins-elsewhere"]);
    const empty = { messages: { backedUp: 0, fewest: 0 }, firstSequence: 9 };
    assert.deepEqual(codesOf({ info: infoWith({ messages: 0 }) }, { counters: empty }), []);
  });

  it("notices another source, a lost one, and any one of the fields that were asked for", () => {
    for (const sources of [[{ name: "P" }], [{ name: "O", filter_subject: "a" }], undefined])
      assert.deepEqual(codesOf({ info: infoWith({}, { sources } as Partial<StreamConfig>) }), ["configuration"]);
    const two = { config: { values: config, only: ["num_replicas", "max_age"] } };
    assert.deepEqual(codesOf({ info: infoWith({}, { max_age: 1 }) }, two), ["configuration"]);
  });

  it("leaves out where a source starts, and fields that were not asked for", () => {
    assert.deepEqual(codesOf({ info: infoWith({}, { sources: [{ name: "O", opt_start_seq: 7 }] }) }), []);
    const replicas = { config: { values: config, only: ["num_replicas"] } };
    assert.deepEqual(codesOf({ info: infoWith({}, { max_age: 1 }) }, replicas), []);
    assert.deepEqual(codesOf({ info: infoWith({}, { num_replicas: 1 }) }, replicas), ["configuration"]);
  });

  it("lets a consumer skip messages that are gone, and no others", () => {
    const found = { consumers: [{ name: "c", position: { delivered: 8, ackFloor: 8, unacknowledged: 0 } }] };
    const { consumers } = expected;
    assert.deepEqual(codesOf({ ...found, info: infoWith({ first_seq: 9 }) }, { consumers }), []);
    assert.deepEqual(codesOf({ ...found, info: infoWith({ first_seq: 8 }) }, { consumers }), ["consumer-ahead"]);
  });

  it("asks nothing but its existence of a consumer without a position", () => {
    assert.deepEqual(codesOf({}, { consumers: [{ name: "c" }] }), []);
  });

  it("takes every deviation for a difference unless it is tolerated", () => {
    const found = { info: infoWith({ messages: 1 }), consumers: [{ name: "new" }], silentConsumers: ["c"] };
    const deviations = compareStream(expected, { ...same, ...found });
    const { differences, notes } = judgeDeviations(deviations, {
      "removed-messages": "note",
      "consumer-added": "ignore",
    });
    assert.deepEqual(differences, ['consumer "c" did not respond']);
    assert.match(notes.join("\n"), /^1 of 2 messages were removed by .*$/);
    assert.equal(judgeDeviations(deviations).differences.length, 3);
  });
});
