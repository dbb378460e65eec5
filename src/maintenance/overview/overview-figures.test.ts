import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchRestore } from "../../../test/support/sketch-backup.ts";
import { ago, backedUp, byStream, minute, now, proven, sketchFacts } from "../../../test/support/sketch-overview.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { noFacts, type RepositoryFacts } from "./facts.ts";
import { atRiskSince, overviewOf, type StreamOverview } from "./overview.ts";

const overview = (...given: Parameters<typeof sketchFacts>) => overviewOf(sketchFacts(...given), now);
const rowOf = (entry: StreamEntry, more?: Partial<RepositoryFacts>) =>
  overview([entry], more).streams[0] as StreamOverview;
const three = [backedUp("A", ago(2)), backedUp("B", ago(7)), backedUp("C", ago(4))];

describe("the streams of an overview", () => {
  const streams = [backedUp("B"), backedUp("A", ago(1), { account: "OTHER" }), backedUp("C"), backedUp("A")];
  const listed = (names: readonly (string | null)[], exclude: readonly string[] = []) =>
    overview(streams, {}, { accounts: names.map((name) => ({ label: "", name })), exclude })
      .streams.map(({ account, stream }) => `${account}/${stream}`)
      .join(" ");

  it("are those that the targets cover, by account and name", () => {
    assert.equal(listed(["OTHER", "APP"]), "APP/A APP/B APP/C OTHER/A");
    assert.equal(listed(["APP"], ["B"]), "APP/A APP/C OTHER/A");
    assert.deepEqual(overviewOf({ ...noFacts, streams }, now), {
      at: ago(0),
      streams: [],
      total: null,
      verifiedAt: null,
    });
  });

  it("do not depend on the accounts that the agent reaches", () => {
    assert.equal(listed([null, null], ["B"]), "APP/A APP/C OTHER/A");
    assert.equal(listed([null, "OTHER"]), "APP/A APP/B APP/C OTHER/A");
  });
});

describe("the proofs in an overview", () => {
  it("count only for the stream that was drilled", () => {
    const failed = { lastAt: ago(5), hasFailed: true, proven: null };
    const { streams, total } = overview(three, { drills: byStream({ A: proven(minute), B: failed }) });
    assert.deepEqual(
      streams.map(({ provenAt, restoreMs, hasFailedDrill }) => [provenAt, restoreMs, hasFailedDrill]),
      [
        [ago(30), minute, false],
        [null, null, true],
        [null, null, false],
      ],
    );
    assert.deepEqual([total?.provenAt, total?.restoreMs], [null, null]);
  });

  it("count for all streams from the oldest one, which a failed drill does not renew", () => {
    const failedSince = { ...proven(2_000, { at: ago(50) }), lastAt: ago(5), hasFailed: true };
    const drills = byStream({ A: proven(1_000), B: failedSince, C: proven(4_000, { at: ago(10), isPartial: true }) });
    const gone = backedUp("GONE", ago(90), { vanishedAt: ago(80) });
    const { total } = overview([...three, gone], { drills });
    assert.deepEqual(total, { streams: 3, lossMs: 7 * minute, restoreMs: 7_000, partlyDrilled: 1, provenAt: ago(50) });
  });

  it("count from the time of an old backup, once there is a newer one", () => {
    const day = 24 * 60;
    const tested = (minutes: number, last: StreamEntry, loseAtMostMs = 15 * minute) => {
      const backup = { at: ago(minutes), ageMs: (minutes - 30) * minute };
      const drills = byStream({ A: proven(minute, { backup }) });
      const { total } = overview([last], { drills }, { loseAtMostMs });
      return [total?.provenAt, total?.oldTestedBackupAt];
    };
    const [recent, old] = [backedUp("A", ago(2)), ago(24 * day)];
    assert.deepEqual(tested(24 * day, recent), [old, old]);
    assert.deepEqual(tested(24 * day, backedUp("A", old)), [ago(30), old], "no drill could test a newer one");
    assert.deepEqual(tested(24 * day, { ...recent, isSafety: true }), [ago(30), old]);
    assert.deepEqual(tested(day, recent), [ago(30), undefined]);
    assert.deepEqual(tested(6 * day, recent, 7 * day * minute), [ago(30), undefined], "weekly backups");
  });

  it("of comparisons and verifications are those that have ended", () => {
    const compared = [undefined, { at: null, since: ago(9), next: 5 }, { at: ago(40), since: ago(9), next: 5 }];
    const times = compared.map((one) => rowOf(backedUp("A", ago(1), { compared: one })).comparedAt);
    assert.deepEqual(times, [null, null, ago(40)]);
    const verification = { at: ago(15), content: { snapshots: 1, packs: 1, read: 0, messages: 0, damages: [] } };
    assert.equal(overview(three, { newest: { verification } }).verifiedAt, ago(15));
  });
});

describe("what a stream would lose", () => {
  it("counts from the newest of its own backup, followed state and confirmation", () => {
    const safeUntil = (followedAt: string, confirmedAt: string) => {
      const followed = { since: ago(60), streams: byStream({ B: backedUp("B", followedAt, { messages: 150 }) }) };
      const { streams } = overview(three, { followed, confirmed: byStream({ B: confirmedAt }) });
      assert.deepEqual([streams[0]?.safeUntil, streams[2]?.safeUntil], [ago(2), ago(4)]);
      return [streams[1]?.safeUntil, streams[1]?.lossMs, streams[1]?.messages];
    };
    assert.deepEqual(safeUntil(ago(9), ago(8)), [ago(7), 7 * minute, 100]);
    assert.deepEqual(safeUntil(ago(7), ago(7)), [ago(7), 7 * minute, 100]);
    assert.deepEqual(safeUntil(ago(3), ago(5)), [ago(3), 3 * minute, 150]);
    assert.deepEqual(safeUntil(ago(3), ago(1)), [ago(1), minute, 150]);
  });

  it("is nothing for a clock that is a little ahead, and the whole difference for a wrong one", () => {
    assert.equal(rowOf(backedUp("A", ago(-1))).lossMs, 0);
    assert.equal(rowOf(backedUp("A", ago(-90))).lossMs, 90 * minute);
  });

  it("is nothing while it is gone, and counts from its restore", () => {
    const gone = backedUp("S", ago(90), { vanishedAt: ago(80) });
    assert.deepEqual([rowOf(gone).lossMs, rowOf(gone).vanishedAt, overview([gone]).total], [0, ago(80), null]);
    const back = rowOf(gone, { restores: [sketchRestore({ at: ago(6) })] });
    assert.deepEqual([back.lossMs, back.safeUntil, atRiskSince(back, now.getTime())], [6 * minute, ago(90), ago(6)]);
  });
});

describe("how long a restore takes", () => {
  it("grows with the messages since the drill, beyond the first 10,000, and never shrinks", () => {
    const time = (drilled: number, messages: number) =>
      rowOf(backedUp("A", ago(1), { messages }), { drills: byStream({ A: proven(1_000, { messages: drilled }) }) })
        .restoreMs;
    assert.deepEqual(
      [time(0, 10_000), time(100, 15_000), time(20_000, 60_000), time(20_000, 5)],
      [1_000, 1_500, 3_000, 1_000],
    );
  });

  it("is told for the tail of a stream that misses its target, with the fixed costs", () => {
    const tailMs = (restoreMs: number | null, share: number, backWithinMs: number | null) => {
      const drills = byStream(restoreMs === null ? {} : { A: proven(restoreMs), B: proven(restoreMs) });
      const [own, other] = overview(three, { drills, tailShares: byStream({ A: share }) }, { backWithinMs }).streams;
      assert.ok(other && !("tailMs" in other));
      return own?.tailMs;
    };
    assert.equal(tailMs(8_000, 0.25, 7_999), 2_000);
    assert.equal(tailMs(8_000, 0, 7_999), 1_000);
    assert.equal(tailMs(800, 0.25, 500), 800);
    assert.equal(tailMs(8_000, 0.25, 8_000), undefined);
    assert.equal(tailMs(8_000, 0.25, null), undefined);
    assert.equal(tailMs(null, 0.25, 500), undefined);
    assert.equal(overview(three, { drills: byStream({ A: proven(11 * minute) }) }).streams[0]?.tailMs, undefined);
  });
});
