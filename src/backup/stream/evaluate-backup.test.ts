import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { evaluateBackup, findPartialWrites } from "./evaluate-backup.ts";

function info(messages: number, first: number, last: number, created = "2026-01-01T00:00:00Z"): StreamInfo {
  const state: StreamState = {
    messages,
    bytes: messages * 100,
    first_seq: first,
    first_ts: created,
    last_seq: last,
    last_ts: created,
    consumer_count: 0,
  };
  return { config: { name: "S" }, created, state };
}

function report(runs: readonly (readonly [number, number])[], last: number): ArchiveReport {
  const ranges = SequenceRanges.from(runs);
  return {
    format: "v1",
    encodedBytes: 1,
    decodedBytes: 1,
    live: {
      messages: ranges.count,
      firstSequence: ranges.first,
      lastSequence: ranges.last,
      firstTime: undefined,
      lastTime: undefined,
      ranges,
    },
    lastSequence: last,
    lastSequenceBefore210: last,
    records: { total: ranges.count, erased: 0, tombstones: 0, deletedByIndex: 0 },
    index: "index.db",
    indexMatches: true,
    consumers: [],
    expired: 0,
    ttlMessages: 0,
    problems: [],
    resurrects: 0,
    liveWithoutIndexDiffers: false,
  };
}

describe("a complete archive needs later messages", () => {
  const bucket = { max_msgs_per_subject: 1 };
  const find = (limits: object, lastSequenceAfter: number, archive: ArchiveReport) => {
    const after = { ...info(100, 1, lastSequenceAfter), config: { name: "S", ...limits } };
    return findPartialWrites({ after, state: info(100, 1, 100).state, report: archive });
  };

  it("if a key was overwritten before the server copied it", () => {
    assert.deepEqual(find(bucket, 101, report([[2, 100]], 100)), { hasMissed: true });
    assert.deepEqual(find({ allow_rollup_hdrs: true }, 101, report([[2, 100]], 100)), { hasMissed: true });
    assert.deepEqual(find(bucket, 101, report([[2, 100]], 101)), { hasMissed: true }, "only the index has the value");
    assert.deepEqual(find(bucket, 101, { ...report([[1, 100]], 100), index: "none" }), { hasMissed: true });
  });

  it("if it can end inside an atomic batch", () => {
    assert.deepEqual(find({ allow_atomic: true }, 101, report([[1, 100]], 100)), { hasMissed: false });
  });

  it("but not if it has every message from its start, or reaches the end of the stream", () => {
    assert.equal(find(bucket, 101, report([[1, 100]], 100)), undefined);
    assert.equal(find(bucket, 101, report([[2, 101]], 101)), undefined);
    assert.equal(find({}, 101, report([[2, 100]], 100)), undefined);
  });
});

describe("a backup is complete", () => {
  it("if it has exactly the messages of a stream that does not change", () => {
    const still = info(95, 1, 100);
    const whole = report(
      [
        [1, 90],
        [96, 100],
      ],
      100,
    );
    const verdict = evaluateBackup({ before: still, after: still, state: still.state, report: whole });
    assert.ok(verdict.complete, verdict.problems.join());
    const one = evaluateBackup({
      before: still,
      after: still,
      state: still.state,
      report: report(
        [
          [1, 90],
          [96, 99],
        ],
        100,
      ),
    });
    assert.ok(!one.complete);
    assert.match(one.problems.join(), /at least 95 messages in the archive but found 94/);
  });

  it("with a note if the server has lost the end of the stream", () => {
    const before = info(0, 101, 100);
    const after = info(0, 0, 0);
    const verdict = evaluateBackup({ before, after, state: after.state, report: report([], 0) });
    assert.ok(verdict.complete, verdict.problems.join());
    assert.match(verdict.notes.join(), /had reached sequence 100, but its snapshot ends at 0/);
    assert.deepEqual(evaluateBackup({ before, after: before, state: before.state, report: report([], 100) }).notes, []);
  });

  it("if it has all messages that limits did not remove meanwhile", () => {
    const before = info(100, 1, 100);
    const after = info(100, 41, 140);
    const verdict = evaluateBackup({ before, after, state: before.state, report: report([[21, 110]], 110) });
    assert.ok(verdict.complete, verdict.problems.join());
    assert.equal(verdict.required, 60);
    assert.match(verdict.notes.join(), /10 messages published during the backup/);
    // The server skipped a block in the middle.
    const hole = evaluateBackup({
      before,
      after,
      state: before.state,
      report: report(
        [
          [21, 50],
          [80, 100],
        ],
        110,
      ),
    });
    assert.ok(!hole.complete);
  });

  it("not if a message in the middle is missing, even if the archive has others that limits have removed since", () => {
    const before = info(100, 1, 100);
    const after = info(100, 41, 140);
    const holding = (runs: readonly (readonly [number, number])[]): ReturnType<typeof evaluateBackup> =>
      evaluateBackup({ before, after, state: before.state, report: report(runs, 100) });
    assert.ok(holding([[1, 100]]).complete);
    const verdict = holding([
      [1, 56],
      [58, 69],
      [81, 100],
    ]);
    assert.ok(!verdict.complete);
    assert.match(
      verdict.problems.join(),
      /at least 60 messages in the archive but found 48 \(sequences 41 to 100\); missing: 57, 70-80$/,
    );
  });

  it("not if the archive ends before the last sequence from the start", () => {
    const still = info(0, 101, 100);
    assert.ok(evaluateBackup({ before: still, after: still, state: still.state, report: report([], 100) }).complete);
    assert.ok(!evaluateBackup({ before: still, after: still, state: still.state, report: report([], 0) }).complete);
  });

  it("not if the stream was deleted, or deleted and created again", () => {
    const before = info(5, 1, 5);
    const whole = report([[1, 5]], 5);
    assert.ok(!evaluateBackup({ before, after: undefined, state: before.state, report: whole }).complete);
    const again = info(5, 1, 5, "2026-02-02T00:00:00Z");
    assert.ok(!evaluateBackup({ before, after: again, state: before.state, report: whole }).complete);
  });

  it("not if the archive itself shows a loss", () => {
    const still = info(5, 1, 5);
    const lossy: ArchiveReport = {
      ...report([[1, 5]], 5),
      problems: [{ code: "missing-block", severity: "fatal", message: "block 2 is missing" }],
    };
    const verdict = evaluateBackup({ before: still, after: still, state: still.state, report: lossy });
    assert.ok(!verdict.complete);
    assert.deepEqual(verdict.problems, ["block 2 is missing"]);
  });
});
