import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { second, streamInfo, withState } from "../../../test/support/swap-model/fake-server.ts";
import { continues, hasMessageUpTo, type StreamMark, toStreamMark } from "./stream-mark.ts";
import { isOfItsStream, savedStreams } from "./swap-facts.ts";

const earlier: StreamMark = {
  created: second(10),
  messages: 5,
  firstSequence: 11,
  firstTimeMs: 60_000,
  lastSequence: 15,
  isMirror: false,
  seenAtMs: 70_000,
};

describe("the fingerprint of a stream", () => {
  it("is read from the stream's information", () => {
    const info = withState(streamInfo({}, 5, 10), { first_seq: 11, first_ts: second(60), last_seq: 15 });
    assert.deepEqual(toStreamMark({ ...info, ts: second(70) }), earlier);
    assert.equal(toStreamMark(streamInfo({ mirror: { name: "O" } })).isMirror, true);
    assert.equal(toStreamMark(streamInfo({ sources: [{ name: "O" }] })).isMirror, false);
  });

  it("SW-02: tells ordinary traffic from a restore or a new stream", () => {
    const rolledOver = { firstSequence: 16, lastSequence: 20 };
    const cases: Record<string, readonly [Partial<StreamMark>, boolean, number?]> = {
      unchanged: [{}, true],
      grown: [{ messages: 6, lastSequence: 16 }, true],
      emptied: [{ messages: 0, firstSequence: 0 }, true],
      "only the last message is left": [{ messages: 1, firstSequence: 15 }, true],
      recreated: [{ created: second(10.001) }, false],
      shorter: [{ messages: 4, lastSequence: 14 }, false],
      "a gap was filled": [{ messages: 6 }, false],
      "starts earlier": [{ firstSequence: 10 }, false],
      "another first message": [{ firstTimeMs: 60_001 }, false],
      "only new messages": [{ ...rolledOver, firstTimeMs: 70_000 }, true],
      "old messages at new sequences": [{ ...rolledOver, firstTimeMs: 69_999 }, false],
      "the same in a mirror": [{ ...rolledOver, isMirror: true }, true],
      "newer than all backups": [rolledOver, true, 59_999],
    };
    for (const [name, [change, expected, newestMs = 90_000]] of Object.entries(cases)) {
      assert.equal(continues(earlier, { ...earlier, ...change }, newestMs), expected, name);
    }
    assert.equal(hasMessageUpTo({ ...earlier, messages: 0 }, 90_000), false);
  });

  it("keeps a backup of another stream from superseding a valid one", () => {
    const valid = { kind: "saved", stream: earlier, holds: earlier } as const;
    assert.deepEqual(savedStreams([valid, { ...valid, holds: { messages: 0, lastSequence: 0 } }]), [valid]);
  });

  it("accepts a mirror's backup that has grown, but not one that is behind or has extra messages", () => {
    const matches = (messages: number, lastSequence: number): boolean =>
      isOfItsStream({ kind: "saved", stream: { ...earlier, isMirror: true }, holds: { messages, lastSequence } });
    assert.deepEqual([matches(5, 15), matches(6, 16), matches(7, 16), matches(4, 14)], [true, true, false, false]);
  });
});
