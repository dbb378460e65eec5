import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Acknowledged, type Evidence, judge, type StreamEvidence } from "./judge.ts";

/** Messages 1 to 4, one a second. The failure came after 3, and the recovery before 4. */
const acknowledged = [1, 2, 3, 4].map(
  (id): Acknowledged => ({ stream: "S", subject: `key${id % 2}`, id, sequence: id, sentAt: id * 1e3, at: id * 1e3 }),
);
const without = (...ids: number[]): readonly Acknowledged[] => acknowledged.filter(({ id }) => !ids.includes(id));
const alarm = (id: string, from: number, to: number): Evidence["alarms"][number] => ({
  id,
  beganAt: from * 1e3,
  endedAt: to * 1e3,
});

function faultsOf(stream: Partial<StreamEvidence>, evidence: Partial<Evidence> = {}): string {
  return judge({
    streams: [{ name: "S", kind: "log", acknowledged, stored: acknowledged, isSkipReported: false, ...stream }],
    done: new Set([1, 2, 3, 4]),
    gaps: [],
    backedUpAt: 1_100,
    failedAt: 3_100,
    recoveredAt: 3_900,
    alarms: [alarm("a", 0, 60)],
    alarm: "required",
    exitCodes: { status: 0 },
    ...evidence,
  }).faults.join("\n");
}

describe("the judge of three servers", () => {
  it("finds no fault in a good ending", () => assert.equal(faultsOf({}), ""));

  it("excuses a lost message only inside a gap of its stream", () => {
    const lost = { stored: without(2, 3) };
    assert.match(faultsOf(lost), /S has lost 2 messages \(sequences 2 to 3/);
    assert.equal(faultsOf(lost, { gaps: [{ stream: "S", firstSequence: 2, lastSequence: 4 }] }), "");
    assert.equal(faultsOf(lost, { gaps: [{ stream: "S", from: 1_500, until: 3_000 }] }), "");
    assert.match(faultsOf(lost, { gaps: [{ stream: "T", firstSequence: 2, lastSequence: 4 }] }), /lost 2/);
    assert.match(faultsOf(lost, { gaps: [{ stream: "S", firstSequence: 3, lastSequence: 4 }] }), /lost 1/);
    assert.match(faultsOf(lost, { gaps: [{ stream: "S", firstSequence: 2, lastSequence: 2 }] }), /lost 1/);
    assert.match(faultsOf(lost, { gaps: [{ stream: "S", from: 2_500, until: 3_000 }] }), /lost 1/);
    assert.match(faultsOf(lost, { gaps: [{ stream: "S", from: 1_500, until: 2_500 }] }), /lost 1/);
  });

  it("lets no gap excuse a message that was sent after the failure", () => {
    assert.match(
      faultsOf({ stored: without(4) }, { gaps: [{ stream: "S", firstSequence: 1, lastSequence: 4 }] }),
      /lost 1/,
    );
  });

  it("lets no gap excuse a message that a backup has", () => {
    const gaps = [{ stream: "S", firstSequence: 1, lastSequence: 3 }];
    assert.match(faultsOf({ stored: without(1, 2, 3) }, { gaps }), /lost 1 messages \(sequences 1/);
  });

  it("takes a job for done only if the worker has got it", () => {
    assert.equal(faultsOf({ kind: "queue", stored: [] }), "");
    assert.match(faultsOf({ kind: "queue", stored: [] }, { done: new Set([1, 3, 4]) }), /lost 1/);
  });

  it("takes a value for overwritten only if its key has a later one", () => {
    assert.equal(faultsOf({ kind: "bucket", stored: without(1, 2) }), "");
    assert.match(faultsOf({ kind: "bucket", stored: without(2, 3) }), /lost 1 messages \(sequences 3/);
  });

  it("finds messages that a consumer has skipped", () => {
    assert.match(faultsOf({}, { done: new Set([1, 4]) }), /never got 2/);
    assert.match(faultsOf({ isSkipReported: true }, { done: new Set([1, 2, 3]) }), /never got 1/);
  });

  it("excuses a reported skip of a new message whose sequence was used before", () => {
    const reused = { acknowledged: acknowledged.map((one) => ({ ...one, sequence: Math.min(one.sequence, 3) })) };
    const done = new Set([1, 2, 3]);
    assert.match(faultsOf(reused, { done }), /never got 1/);
    assert.equal(faultsOf({ ...reused, isSkipReported: true }, { done }), "");
    assert.equal(faultsOf({ ...reused, isSkipReported: true, kind: "queue", stored: [] }, { done }), "");
    assert.match(faultsOf({ ...reused, isSkipReported: true, stored: without(4) }, { done }), /lost 1/);
  });

  it("wants new acknowledgements and a green status", () => {
    assert.match(faultsOf({ acknowledged: without(4) }), /acknowledges no new messages/);
    assert.match(faultsOf({}, { exitCodes: { status: 3 } }), /status ends with 3/);
  });

  it("wants one alarm at a time, and its end", () => {
    assert.match(faultsOf({}, { alarms: [] }), /no alarm was raised/);
    assert.match(faultsOf({}, { alarm: "forbidden" }), /is false/);
    assert.match(faultsOf({}, { alarms: [{ id: "a", beganAt: 0 }] }), /stays open/);
    assert.match(faultsOf({}, { alarms: [alarm("a", 0, 60), alarm("b", 30, 90)] }), /2 alarms were open/);
    assert.equal(faultsOf({}, { alarms: [alarm("a", 0, 60), alarm("b", 59, 90)] }), "");
  });
});
