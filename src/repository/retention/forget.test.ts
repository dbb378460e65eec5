import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { damaged, entryOf, hourMs, hoursAgo, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { retentionFacts } from "../../../test/support/retention-facts.ts";
import type { Question } from "../known-site.ts";
import { logName } from "../log/log-names.ts";
import { noteName } from "../sites/site-list.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { writeRelease } from "../snapshots/releases.ts";
import { parseShard } from "../snapshots/shard.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { lastBackups } from "./backup-histories.ts";
import { type ForgetPolicy, forgetSnapshots } from "./forget.ts";
import { planRetention } from "./plan-retention.ts";
import { policyFault } from "./policy.ts";
import { earlierClock, readRetentionState } from "./retention-facts.ts";
import { readUnwanted } from "./unwanted.ts";

/** A policy that keeps none of the snapshots in these tests. */
const keepNone = { withinMs: 0 };

function withSnapshots(...ages: readonly number[]): readonly [PlainCatalogue, ...SnapshotName[]] {
  const catalogue = new PlainCatalogue();
  return [catalogue, ...ages.map((age) => catalogue.addSnapshot(age))];
}

/** Forgets, and returns the ages of the snapshots that stay. A dry run and the result must both name those. */
async function forget(catalogue: PlainCatalogue, policy: ForgetPolicy): Promise<readonly number[]> {
  const before = catalogue.names();
  const planned = await forgetSnapshots(catalogue, policy, { dryRun: true });
  assert.deepEqual(catalogue.names(), before);
  const decisions = await forgetSnapshots(catalogue, policy);
  assert.deepEqual(decisions, planned);
  const kept = decisions.filter(({ reasons }) => reasons.length > 0).map(({ snapshot }) => snapshot.name);
  assert.deepEqual(catalogue.names("snapshots/2"), kept);
  return catalogue.ages();
}

describe("a retention policy", () => {
  it("needs either a rule that keeps something or named snapshots", () => {
    for (const rule of ["last", "hourly", "daily", "weekly", "monthly", "yearly"]) {
      assert.equal(policyFault({ [rule]: 1 }), undefined);
      assert.equal(policyFault({ [rule]: 0 }), "no rule");
      assert.equal(policyFault({ [rule]: 1, only: [] }), "both");
    }
    assert.equal(policyFault({ withinMs: 0 }), undefined);
    assert.equal(policyFault({ withinMs: 0, only: ["id"] }), "both");
    assert.equal(policyFault({ only: ["id"] }), undefined);
    assert.equal(policyFault({ momentsMs: 1 }), "no rule");
  });

  it("deletes nothing if it cannot be meant", async () => {
    const [catalogue] = withSnapshots(2, 1);
    for (const policy of [{}, { last: 1, only: [] }, { last: 1, dayly: 7 }, { last: -1 }, { only: "id" }])
      await assert.rejects(forgetSnapshots(catalogue, policy as ForgetPolicy), { code: "USAGE" });
    assert.deepEqual(catalogue.ages(), [2, 1]);
  });

  const now = new Date("2026-03-04T12:00Z");
  /** `times`: oldest first, each with an optional shard after a space. */
  function reasonsFor(times: readonly string[], policy: ForgetPolicy, held: readonly string[] = []) {
    const names = times.map((id) => {
      const [time, shard = ""] = id.split(" ");
      return { id, name: id, time: new Date(`${time}Z`), shard: parseShard(shard) };
    });
    const facts = retentionFacts(names, { now, holds: held.map((snapshot) => ({ snapshot })) });
    return planRetention(facts, policy).snapshots.map(({ reasons }) => reasons);
  }

  // The first and the last moment of a period, and its neighbours. 23 February is a Monday.
  const periods = {
    hourly: ["2026-03-02T09:59:59.999", "2026-03-02T10:00", "2026-03-02T10:59:59.999", "2026-03-02T11:00"],
    daily: ["2026-03-01T23:59:59.999", "2026-03-02T00:00", "2026-03-02T23:59:59.999", "2026-03-03T00:00"],
    weekly: ["2026-02-22T23:59:59.999", "2026-02-23T00:00", "2026-03-01T23:59:59.999", "2026-03-02T00:00"],
    monthly: ["2026-01-31T23:59:59.999", "2026-02-01T00:00", "2026-02-28T23:59:59.999", "2026-03-01T00:00"],
  };
  for (const [rule, times] of Object.entries(periods)) {
    it(`${rule}: keeps the newest snapshot in each of the last periods that have one`, () => {
      assert.deepEqual(reasonsFor(times, { [rule]: 1 }), [[], [], [], [rule]]);
      assert.deepEqual(reasonsFor(times, { [rule]: 2 }), [[], [], [rule], [rule]]);
      assert.deepEqual(reasonsFor(times, { [rule]: 9 }), [[rule], [], [rule], [rule]]);
      assert.deepEqual(reasonsFor(["2025-03-02T10:00", "2026-03-02T10:00"], { [rule]: 2 }), [[rule], [rule]]);
    });
  }

  it("keeps what any of its rules keeps, and each rule counts by itself", () => {
    assert.deepEqual(reasonsFor(periods.daily, { last: 3 }), [[], ["last"], ["last"], ["last"]]);
    assert.deepEqual(reasonsFor(periods.daily, { last: 1, weekly: 2 }), [["weekly"], [], [], ["last", "weekly"]]);
  });

  it("keeps snapshots up to exactly the given age", () => {
    const times = ["2026-03-04T10:59:59.999", "2026-03-04T11:00", "2026-03-04T12:00"];
    assert.deepEqual(reasonsFor(times, { withinMs: hourMs }), [[], ["within"], ["within"]]);
  });

  it("RP-55: keeps a held snapshot, also if it is named, and does not count it", () => {
    const [held = "", other = ""] = periods.daily;
    assert.deepEqual(reasonsFor(periods.daily, { last: 1 }, [held]), [["held"], [], [], ["last"]]);
    assert.deepEqual(reasonsFor([held, other], { only: [held, other] }, [held]), [["held"], []]);
  });

  it("keeps a snapshot from the future beside the others, unless it is named", () => {
    const times = ["2026-03-04T10:00", "2026-03-04T11:00", "2026-03-04T12:02"];
    const areKept = (policy: ForgetPolicy) => reasonsFor(times, policy).map((reasons) => reasons.length > 0);
    assert.deepEqual(areKept({ last: 1 }), [false, true, true]);
    assert.deepEqual(areKept({ only: times.slice(2) }), [true, true, false]);
  });

  it("SH-4: counts a snapshot for its own shard only", () => {
    const times = ["2026-03-01T00:00 0/2", "2026-03-02T00:00 1/2", "2026-03-03T00:00", "2026-03-04T00:00 0/2"];
    assert.deepEqual(reasonsFor(times, { last: 1 }), [[], [], ["last"], ["last"]]);
    assert.deepEqual(reasonsFor(times, { last: 2 }), [[], ["last"], ["last"], ["last"]]);
  });
});

describe("forget", () => {
  it("deletes the snapshots that are neither kept by the policy nor held", async () => {
    const [catalogue, , held] = withSnapshots(5, 4, 3, 2, 1);
    catalogue.put(`snapshots/hold-${held?.id}`);
    assert.deepEqual(await forget(catalogue, { last: 2 }), [4, 2, 1]);
  });

  it("deletes only the named snapshots, but not the last backup of a stream", async () => {
    const [catalogue, , ...named] = withSnapshots(3, 2, 1);
    assert.deepEqual(await forget(catalogue, { only: named.map(({ id }) => id) }), [3, 1]);
  });

  it("measures ages by the store's clock, unless that is ahead of this host's", async () => {
    const [catalogue] = withSnapshots(3, 2, 1);
    assert.deepEqual(await forget(catalogue, { withinMs: 2 * hourMs }), [2, 1]);
    catalogue.now = Date.now() + 24 * hourMs;
    assert.ok((await earlierClock(catalogue)).getTime() <= Date.now());
    assert.deepEqual(await forget(catalogue, { withinMs: Date.now() - start + 12 * hourMs }), [2, 1]);
  });

  it("RP-32: keeps a damaged snapshot until it is named, and never in place of a good one", async () => {
    const [catalogue, , , , newest = assert.fail()] = withSnapshots(4, 3, 2, 1);
    catalogue.put(newest.name, damaged);
    const decisions = await forgetSnapshots(catalogue, { last: 2 }, { dryRun: true });
    assert.deepEqual(
      decisions.map(({ reasons }) => reasons),
      [[], ["last"], ["last"], ["damaged"]],
    );
    const last = await lastBackups(catalogue, await catalogue.snapshots());
    assert.equal(last.get("APP/ORDERS")?.entry.takenAt, hoursAgo(2));
    assert.deepEqual(await forget(catalogue, { last: 2 }), [3, 2, 1]);
    assert.deepEqual(await forget(catalogue, { only: [newest.id] }), [3, 2]);
  });

  it("RP-50: removes a snapshot that a crash has truncated, but not in a dry run", async () => {
    const [catalogue, , cut = assert.fail()] = withSnapshots(2, 1);
    catalogue.put(cut.name, damaged);
    catalogue.put("snapshots/pending-0000000000000001", { snapshot: cut.id, packs: [] });
    await forgetSnapshots(catalogue, { last: 1 }, { dryRun: true });
    assert.deepEqual(catalogue.ages(), [2, 1]);
    await forgetSnapshots(catalogue, { last: 1 });
    assert.deepEqual(catalogue.ages(), [2]);
  });

  it("deletes nothing if the store fails to give a snapshot out", async () => {
    const [catalogue, , , newest = assert.fail()] = withSnapshots(3, 2, 1);
    catalogue.fail("read", newest.name, "STORE_FAILED");
    await assert.rejects(forgetSnapshots(catalogue, { last: 1 }), { code: "STORE_FAILED" });
    assert.deepEqual(catalogue.ages(), [3, 2, 1]);
  });

  it("decides again if somebody deletes a snapshot that it has listed", async () => {
    const [catalogue, , , , newest = assert.fail()] = withSnapshots(4, 3, 2, 1);
    catalogue.onRequest = (verb) => verb === "read" && catalogue.objects.delete(newest.name);
    await forgetSnapshots(catalogue, { last: 2 });
    assert.deepEqual(catalogue.ages(), [3, 2]);
  });

  for (const by of ["policy", "person"]) {
    it(`RP-26: goes on where the store refuses, and notes what a ${by} does not want`, async () => {
      const [catalogue, locked = assert.fail(), free = assert.fail()] = withSnapshots(3, 2, 1);
      catalogue.fail("delete", locked.name, "DELETION_REFUSED");
      const decisions = await forgetSnapshots(
        catalogue,
        by === "policy" ? { last: 1 } : { only: [locked.id, free.id] },
      );
      assert.deepEqual(catalogue.ages(), [3, 1]);
      assert.deepEqual(
        decisions.map(({ reasons }) => reasons.length),
        [1, 0, 1],
      );
      const notes = (await readUnwanted(catalogue)).map((note) => [note.by, note.names]);
      assert.deepEqual(notes, [[by, [locked.name]]]);
    });
  }
});

describe("what no policy forgets", () => {
  /** The streams of each snapshot, by its age. */
  function withStreams(snapshots: Readonly<Record<number, readonly StreamEntry[]>>): PlainCatalogue {
    const catalogue = new PlainCatalogue();
    for (const [age, streams] of Object.entries(snapshots)) catalogue.addSnapshot(Number(age), { streams });
    return catalogue;
  }

  it("RP-53: is the newest snapshot with the last backup of each stream", async () => {
    const catalogue = withStreams({
      6: [entryOf("REPEATED", 6)],
      5: [entryOf("REPEATED", 6)],
      4: [entryOf("OVERLAPPED", 4), entryOf("ORDERS", 4)],
      3: [entryOf("OVERLAPPED", 5)],
      2: [entryOf("ORDERS", 2, { account: "OTHER" })],
      1: [entryOf("ORDERS", 1)],
    });
    assert.deepEqual(await forget(catalogue, keepNone), [5, 4, 2, 1]);
  });

  it("RP-54: is the last backup of a vanished stream, until a release covers it", async () => {
    const catalogue = withStreams({ 3: [entryOf("GONE", 3, { vanishedAt: hoursAgo(2) })], 1: [entryOf("ORDERS", 1)] });
    await writeRelease(catalogue, { account: "APP", stream: "GONE", until: hoursAgo(4) });
    await writeRelease(catalogue, { account: "OTHER", stream: "GONE", until: hoursAgo(3) });
    assert.deepEqual(await forget(catalogue, keepNone), [3, 1]);
    await writeRelease(catalogue, { account: "APP", stream: "GONE", until: hoursAgo(3) });
    assert.deepEqual(await forget(catalogue, keepNone), [1]);
  });

  it("RP-54: is the backup before each open loss of each stream, also if it is named", async () => {
    const catalogue = withStreams({
      8: [entryOf("ORDERS", 8), entryOf("BILLS", 7), entryOf("ORDERS", 7, { account: "OTHER" })],
      7: [entryOf("ORDERS", 7)],
      6: [entryOf("ORDERS", 6, { beforeLosses: [hoursAgo(7), hoursAgo(8)] })],
      5: [entryOf("ORDERS", 5)],
      4: [entryOf("BILLS", 4)],
      3: [entryOf("BILLS", 3)],
      1: [
        entryOf("ORDERS", 1, { beforeLosses: [hoursAgo(5), hoursAgo(7)] }),
        entryOf("BILLS", 1, { beforeLosses: [hoursAgo(4)] }),
        entryOf("ORDERS", 1, { account: "OTHER" }),
      ],
    });
    assert.deepEqual(await forget(catalogue, keepNone), [7, 5, 4, 1]);
    assert.deepEqual(
      await forget(catalogue, { only: (await catalogue.snapshots()).map(({ id }) => id) }),
      [7, 5, 4, 1],
    );
  });

  it("RP-97: is the backup before a safety snapshot", async () => {
    const catalogue = withStreams({
      3: [entryOf("ORDERS", 3), entryOf("BILLS", 3)],
      2: [entryOf("ORDERS", 2), entryOf("BILLS", 2)],
      1: [entryOf("ORDERS", 1, { isSafety: true }), entryOf("BILLS", 2)],
    });
    assert.deepEqual(await forget(catalogue, keepNone), [2, 1]);
  });

  it("is the last snapshot of a shard without streams, unless it is named", async () => {
    const catalogue = new PlainCatalogue();
    const [, , last = assert.fail()] = ["0/2", "1/2", "0/2"].map((shard, at) =>
      catalogue.addSnapshot(3 - at, { shard: parseShard(shard), streams: [] }),
    );
    assert.deepEqual(await forget(catalogue, keepNone), [2, 1]);
    assert.deepEqual(await forget(catalogue, { only: [last.id] }), [2]);
    assert.deepEqual(await forget(withStreams({ 1: [] }), keepNone), []);
  });

  it("is the last snapshot of displaced servers that claim the site back, unless it is named", async () => {
    const claimed = (question: Partial<Question> | undefined): PlainCatalogue => {
      const catalogue = Object.assign(withSnapshots(5, 4, 3, 1)[0], { site: { id: "ours" } });
      catalogue.put(noteName({ number: 1, version: 1 }), { site: { id: "ours" } });
      catalogue.put(noteName({ number: 2, version: 1 }), { site: { id: "theirs", question } });
      return catalogue;
    };
    const claim = { site: "ours", displacedAt: hoursAgo(3) };
    assert.deepEqual(await forget(claimed(claim), keepNone), [4, 1]);
    for (const other of [undefined, { site: "ours" }, { ...claim, site: "third" }])
      assert.deepEqual(await forget(claimed(other), keepNone), [1]);
    assert.deepEqual(await forget(Object.assign(claimed(claim), { site: undefined }), keepNone), [1]);
    const catalogue = claimed(claim);
    assert.deepEqual(await forget(catalogue, { only: (await catalogue.snapshots()).map(({ id }) => id) }), [1]);
  });
});

describe("forget, with followed moments", () => {
  /** Adds objects of one writer, each with a change of ORDERS, and returns their names. */
  const addLog = (catalogue: PlainCatalogue, ages: readonly number[], writer = "0000000a"): readonly string[] =>
    ages.map((age, at) => catalogue.put(logName(start - age * hourMs, writer, at + 1), [entryOf("ORDERS", age)]));

  it("FO-10: keeps two days of them, or the given time, and the snapshots around them", async () => {
    const [catalogue] = withSnapshots(70, 60, 48.5, 40, 30, 1);
    const log = addLog(catalogue, [49, 48, 35]);
    assert.deepEqual(await forget(catalogue, { only: [] }), [70, 60, 48.5, 40, 30, 1]);
    assert.deepEqual(catalogue.names("logs/"), log);
    assert.deepEqual(await forget(catalogue, { last: 1 }), [48.5, 40, 30, 1]);
    assert.deepEqual(catalogue.names("logs/"), log.slice(1));
    assert.deepEqual(await forget(catalogue, { last: 1, momentsMs: 36 * hourMs }), [40, 30, 1]);
    assert.deepEqual(catalogue.names("logs/"), log.slice(2));
  });

  it("keeps old ones that are newer than the last backup of their stream", async () => {
    const [catalogue] = withSnapshots(80, 70);
    const log = addLog(catalogue, [75, 60]);
    assert.deepEqual(await forget(catalogue, { last: 1 }), [70]);
    assert.deepEqual(catalogue.names("logs/"), log.slice(1));
  });

  it("RT-69: keeps no backup of another stream for them, with a policy per stream", async () => {
    const catalogue = new PlainCatalogue();
    for (const age of [80, 70, 1])
      catalogue.addSnapshot(age, { streams: [entryOf("ORDERS", 80), entryOf("USERS", age)] });
    addLog(catalogue, [75]);
    const policy = { last: 1, momentsMs: 0, streams: ["USERS"] };
    const state = await readRetentionState(catalogue, policy);
    const users = planRetention(state, policy).streams.find(({ stream }) => stream === "USERS");
    assert.deepEqual([[...(users?.kept ?? [])], state.expiredLog], [[[3, 3]], []]);
  });

  it("leaves no hole where the store refuses, and keeps the snapshots that the rest builds on", async () => {
    const [catalogue, , ...around] = withSnapshots(90, 80, 70, 60, 1);
    const [, ...left] = addLog(catalogue, [85, 75, 65]);
    addLog(catalogue, [84], "0000000b");
    catalogue.fail("delete", left[0] ?? "", "DELETION_REFUSED");
    const decisions = await forgetSnapshots(catalogue, { last: 1 });
    assert.deepEqual(catalogue.names("logs/"), left);
    assert.deepEqual(catalogue.ages(), [80, 70, 60, 1]);
    assert.equal(decisions.filter(({ reasons }) => reasons.length > 0).length, 4);
    const [note] = await readUnwanted(catalogue);
    assert.deepEqual(note?.names, [...left, ...around.slice(0, -1).map(({ name }) => name)]);
  });

  it("deletes a merged object only after those that it covers", async () => {
    const [catalogue] = withSnapshots(1);
    const [first = "", second = ""] = addLog(catalogue, [85, 75]);
    const merged = catalogue.put(`${first}-0000000002-${hoursAgo(75).replace(/[-:]/g, "")}-0000000f`);
    catalogue.fail("delete", second, "DELETION_REFUSED");
    await forgetSnapshots(catalogue, { last: 1 });
    assert.deepEqual(catalogue.names("logs/"), [merged, second]);
    catalogue.onRequest = () => {};
    await forgetSnapshots(catalogue, { last: 1 });
    assert.deepEqual(catalogue.names("logs/"), []);
  });
});
