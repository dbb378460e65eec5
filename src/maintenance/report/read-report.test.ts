import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import * as fc from "fast-check";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { entryOf, hourMs, hoursAgo, start } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { dayOf, type FollowedSpan, mergeRecords, RunState } from "../../repository/daily/daily-record.ts";
import { addToDailyRecord } from "../../repository/daily/update-daily-records.ts";
import { noteOperation } from "../../repository/history/operation.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { Targets } from "../../repository/reports/targets.ts";
import { Repository } from "../../repository/repository.ts";
import { forgetBackups } from "../../repository/retention/forget.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { copyHistory } from "../copy/copy-history.ts";
import { targetsWithoutAgent } from "../overview/judged-facts.ts";
import { buildReport } from "./build-report.ts";
import type { PeriodReport } from "./period-report.ts";
import { readPeriodReport } from "./read-report.ts";
import { renderReportHtml } from "./report-html.ts";

const at = (age: number): number => start - age * hourMs;
const ageOf = (time: number): number => Math.round((100 * (start - time)) / hourMs) / 100;

/** The gaps of a stream, with ages in hours. */
const gapsOf = ({ streams }: PeriodReport, name = "ORDERS"): readonly string[] | undefined =>
  streams
    .find(({ stream }) => stream === name)
    ?.timeline.filter(({ verdict }) => verdict !== "met")
    .map(({ from, until, verdict }) => `${verdict} ${ageOf(from)} to ${ageOf(until)}`);

/** The RPO is 25 hours until `promise` says otherwise. */
async function setUp(context: TestContext) {
  const scene = await RepositoryScene.start(context);
  let previous: string | null = null;
  const backUp = async (age: number, streams?: readonly StreamEntry[], fields?: Partial<Snapshot>): Promise<string> => {
    previous = await scene.snapshot(age, streams, { previous, ...fields });
    return previous;
  };
  const promise = (age: number, targets: Partial<Targets>): Promise<unknown> =>
    scene.at(age, () =>
      writeReport(scene.repository, "targets", { ...targetsWithoutAgent([entryOf("", 0)], {}), ...targets }),
    );
  const report = (since: number, until?: number, repository = scene.repository): Promise<PeriodReport> =>
    readPeriodReport(repository, {
      since: new Date(at(since)),
      until: until === undefined ? until : new Date(at(until)),
    });
  return { scene, backUp, promise, report };
}

describe("the RPO in a report", () => {
  it("shows an outage, also after retention has deleted its snapshots, and from a copy", async (context) => {
    const { scene, backUp, report } = await setUp(context);
    for (const age of [240, 216, 192, 96, 72, 48, 24, 1]) await backUp(age);
    const before = await report(230);
    assert.deepEqual([before.verdict, gapsOf(before)], ["missed", ["missed 167 to 96"]]);
    assert.deepEqual([before.streams[0]?.days.met.length, before.streams[0]?.days.missed.length], [7, 4]);
    await forgetBackups(scene.repository, { last: 1 });
    assert.equal((await scene.repository.snapshots()).length, 1);
    assert.deepEqual(await report(230), before);
    assert.equal((await report(90)).verdict, "met");
    assert.deepEqual(gapsOf(await report(130, 120)), ["missed 130 to 120"], "a period inside the outage");

    const copy = await Repository.init(new MemoryStore(), undefined);
    await copyHistory(scene.repository, copy, {});
    scene.advance(100 * hourMs);
    assert.deepEqual(gapsOf(await report(230, undefined, copy)), ["missed 167 to 96", "unknown -24 to -100"]);
    assert.deepEqual(gapsOf(await report(230)), ["missed 167 to 96", "missed -24 to -100"]);
    assert.equal((await report(90, -1, copy)).verdict, "unknown", "an accident may have happened since the copy");
    assert.equal((await report(90, 0, copy)).verdict, "met");
  });

  it("is unknown before the first backup, and where snapshots were deleted unrecorded", async (context) => {
    const { scene, backUp, report } = await setUp(context);
    assert.equal((await report(100)).verdict, "unknown");
    const ids = await Array.fromAsync([80, 60, 40, 20, 0], (age) => backUp(age));
    await scene.memory.delete(`snapshots/${ids[2]}`);
    const result = await report(100);
    assert.deepEqual([result.verdict, gapsOf(result)], ["unknown", ["unknown 100 to 80", "unknown 35 to 20"]]);
    assert.equal((await report(100, 90)).verdict, "unknown");
  });

  it("is unknown between the snapshots of an earlier release, unless they are close enough", async (context) => {
    const { scene, report } = await setUp(context);
    for (const age of [80, 60, 20, 0]) await scene.snapshot(age);
    assert.deepEqual(gapsOf(await report(70)), ["unknown 35 to 20"]);
  });

  it("is unknown if a daily record is damaged", async (context) => {
    const { scene, backUp, report } = await setUp(context);
    for (const age of [72, 48, 24, 0]) await backUp(age);
    await forgetBackups(scene.repository, { last: 3 });
    const [name = ""] = await scene.names("daily/");
    await scene.damage(name);
    const { verdict, unreadable } = await report(40);
    assert.deepEqual([verdict, unreadable], ["unknown", [name]]);
  });

  it("judges each stream by its own backups, and each time by the targets of that time", async (context) => {
    const { backUp, promise, report } = await setUp(context);
    await promise(30, { loseAtMostMs: 12 * hourMs });
    await promise(5, {
      loseAtMostMs: 12 * hourMs,
      exclude: ["LOGS"],
      exceptions: [{ match: "ORDERS", loseAtMostMs: hourMs, backWithinMs: null }],
    });
    const failed = { unexpected: [{ account: "APP", stream: "NEVER", code: "failed", text: "" }] } as const;
    const gone = entryOf("TEMP", 30, { vanishedAt: hoursAgo(20) });
    await backUp(30, [entryOf("ORDERS", 30), entryOf("LOGS", 30), entryOf("TEMP", 30)], failed);
    for (const age of [20, 10])
      await backUp(age, [entryOf("ORDERS", age), entryOf("LOGS", 30), gone, entryOf("NEW", age)], failed);
    const result = await report(30);
    assert.deepEqual(
      ["ORDERS", "LOGS", "NEVER", "NEW", "TEMP"].map((stream) => gapsOf(result, stream)),
      [["missed 5 to 0"], ["missed 18 to 5"], ["unknown 30 to 18", "missed 18 to 0"], [], []],
    );
    assert.equal(gapsOf(await report(15), "TEMP"), undefined);
  });

  it("keeps the verdicts of the past if the configuration file is edited, and misses no stalled copy", async (context) => {
    const { scene, backUp } = await setUp(context);
    const copies = [{ name: "offsite", place: "/offsite", withinMs: hourMs }];
    const [strict, lax] = [10, 100].map((hours) => ({ loseAtMostMs: hours * hourMs, copies }));
    for (const [age, fileTargets] of [
      [60, strict],
      [40, strict],
      [35, lax],
      [0, lax],
    ] as const)
      await backUp(age, undefined, { fileTargets });
    await forgetBackups(scene.repository, { last: 1 });
    const result = await readPeriodReport(scene.repository, { since: new Date(at(55)), fileTargets: lax });
    assert.deepEqual([gapsOf(result), result.copies.map(({ verdict }) => verdict)], [["missed 50 to 40"], ["unknown"]]);
  });

  it("takes no run of another shard for a backup or a deletion", async (context) => {
    const { scene, report } = await setUp(context);
    const previous = [null, null] as (string | null)[];
    // ORDERS is in the second of two shards.
    for (const [age, index] of [
      [60, 1],
      [50, 0],
      [30, 0],
      [10, 1],
      [5, 0],
    ] as const) {
      const streams = index === 1 ? undefined : [];
      previous[index] = await scene.snapshot(age, streams, { shard: { index, count: 2 }, previous: previous[index] });
    }
    assert.deepEqual(gapsOf(await report(55)), ["missed 35 to 10"]);
  });

  it("needs a follower's spans for an RPO of seconds", async (context) => {
    const { scene, backUp, promise, report } = await setUp(context);
    await promise(11, { loseAtMostMs: 10_000 });
    await backUp(11);
    assert.deepEqual(gapsOf(await report(10)), ["unknown 10 to 0"]);
    const span = (from: number, until: number, fields?: Partial<FollowedSpan>): FollowedSpan => {
      return { account: "APP", stream: "ORDERS", from: at(from), until: at(until), maxLagMs: 2_000, ...fields };
    };
    const followed = [span(11, 8, { isClosed: true }), span(7, 5), span(3, 0.05)];
    await addToDailyRecord(scene.repository, { day: dayOf(start), record: { followed } });
    const result = await report(10);
    assert.deepEqual(gapsOf(result), ["missed 8 to 7", "unknown 5 to 4.91", "missed 4.91 to 3"]);
    assert.deepEqual([result.until, result.followedUntil], [start, at(0.05)], "accidents count up to now");
    assert.equal((await report(0.04)).streams[0]?.verdict, "unknown");
  });

  it("never says met or missed unless that is true of all runs, whichever of them are recorded", () => {
    const run = fc.record({
      pause: fc.integer({ min: 1, max: 9 }),
      length: fc.nat(3),
      isBackedUp: fc.nat(4).map(Boolean),
      isRecorded: fc.boolean(),
    });
    const property = fc.property(
      fc.array(run, { minLength: 1, maxLength: 12 }),
      fc.integer({ min: 1, max: 20 }),
      (steps, rpo) => {
        const minute = 60_000;
        let time = 0;
        const runs = steps.map((step, index) => {
          const started = time + step.pause * minute;
          time = started + step.length * minute;
          // The newest snapshot is always kept.
          return { ...step, started, finished: time, isRecorded: step.isRecorded || index === steps.length - 1 };
        });
        const period = { from: 0, until: time + 20 * minute };
        const recorded = runs.flatMap(({ started, finished, isBackedUp, isRecorded }, index) => {
          const states = isBackedUp ? RunState.backedUp : RunState.skipped;
          return isRecorded
            ? { id: `r${index}`, previous: index > 0 ? `r${index - 1}` : null, started, finished, states }
            : [];
        });
        const streams = [{ account: "APP", stream: "ORDERS" }];
        const evidence = {
          address: "",
          repositoryId: "",
          now: period.until,
          unreadable: [],
          operations: [],
          drills: new Map(),
          streams,
          days: [mergeRecords([{ streams, runs: recorded }])],
          fileTargets: { loseAtMostMs: rpo * minute },
        };
        const timeline = buildReport(evidence, period).streams[0]?.timeline ?? [];
        const firstBackup = runs.find(({ isBackedUp }) => isBackedUp)?.finished ?? period.until;
        for (let now = minute / 2; now < period.until; now += minute) {
          const isWithin = runs.some(
            ({ isBackedUp, started, finished }) => isBackedUp && finished <= now && now - started <= rpo * minute,
          );
          const { verdict } =
            timeline.find(({ from, until }) => from <= now && now < until) ?? assert.fail(`no verdict at ${now}`);
          assert.notEqual(verdict, isWithin ? "missed" : "met");
          if (now > firstBackup && runs.every(({ isRecorded }) => isRecorded)) assert.notEqual(verdict, "unknown");
        }
      },
    );
    fc.assert(property, { seed: 1, numRuns: 500 });
  });
});

describe("the other targets in a report", () => {
  const lost = (age: number, user = "deploy"): readonly StreamEntry[] => {
    const audit = { kind: "purge", at: hoursAgo(19), messages: 5, client: { user } } as const;
    const loss = {
      backupAt: hoursAgo(20),
      seenAt: hoursAgo(18),
      detectedAt: hoursAgo(18),
      kind: "messages-lost",
      text: "",
      audit,
    } as const;
    return [entryOf("ORDERS", age, { beforeLosses: [hoursAgo(20)], losses: [loss] })];
  };
  const outcomesOf = ({ streams }: PeriodReport): unknown =>
    streams[0]?.accidents.map(({ entry, outcome, recoveryMs, verdict }) => [
      entry.client?.user,
      outcome,
      recoveryMs && recoveryMs / hourMs,
      verdict,
    ]);
  const restored = {
    account: "APP",
    stream: "ORDERS",
    action: "merge",
    returned: 5,
    after: { messages: 5 },
    undoes: [hoursAgo(20)],
  };

  for (const [rto, verdict] of [
    [4, "met"],
    [2, "missed"],
  ] as const) {
    it(`an RTO of ${rto} h is ${verdict} by the undo that ended the accident after 3 h`, async (context) => {
      const { scene, backUp, promise, report } = await setUp(context);
      await promise(21, { backWithinMs: rto * hourMs });
      await backUp(20);
      await backUp(18, lost(18));
      assert.deepEqual(outcomesOf(await report(20)), [["deploy", "open", undefined, "missed"]]);
      await scene.at(17, () =>
        writeReport(scene.repository, "restore", { streams: [{ ...restored, isElsewhere: true }] }),
      );
      await scene.at(16, () => writeReport(scene.repository, "restore", { streams: [restored] }));
      await backUp(15);
      await forgetBackups(scene.repository, { last: 1 });
      const result = await report(20);
      assert.deepEqual([result.verdict, outcomesOf(result)], [verdict, [["deploy", "recovered", 3, verdict]]]);
      assert.deepEqual(outcomesOf(await report(10)), []);
    });
  }

  it("an RTO is unknown if the accident may have happened long before its detection", async (context) => {
    const { scene, backUp, promise, report } = await setUp(context);
    await promise(21, { backWithinMs: 3 * hourMs });
    await backUp(20);
    await backUp(
      18,
      lost(18).map((entry) => ({ ...entry, losses: entry.losses?.map(({ audit: _audit, ...loss }) => loss) })),
    );
    await scene.at(16, () => writeReport(scene.repository, "restore", { streams: [restored] }));
    assert.deepEqual(outcomesOf(await report(20)), [[undefined, "recovered", 2, "unknown"]]);
  });

  it("an accident that is released is accepted, and not recovered", async (context) => {
    const { scene, backUp, report } = await setUp(context);
    await backUp(20);
    await backUp(18, lost(18, "<script>alert(1)</script>"));
    await scene.at(17, () => noteOperation({ repository: scene.repository, kind: "release" }, { streams: lost(18) }));
    const result = await report(20);
    assert.deepEqual(outcomesOf(result), [["<script>alert(1)</script>", "accepted", 2, undefined]]);
    const html = renderReportHtml(result, { names: AccountNames.none, tool: "relight" });
    assert.match(html, /&#60;script&#62;alert/);
    assert.doesNotMatch(html, /<script|<link|<img|https?:/);
  });

  it("drills and verifications must pass, and often enough", async (context) => {
    const { scene, backUp, promise, report } = await setUp(context);
    await promise(61, { provenWithinMs: 20 * hourMs, verifiedWithinMs: 30 * hourMs });
    for (const age of [60, 40, 20, 0]) await backUp(age);
    const verdicts = async (since: number, until?: number): Promise<unknown> => {
      const { streams, verifications } = await report(since, until);
      return [streams[0]?.drills.verdict, verifications.verdict];
    };
    assert.deepEqual(await verdicts(59, 50), ["unknown", "unknown"]);
    for (const [age, differences] of [
      [55, []],
      [40, []],
      [10, []],
      [5, ["a message differs"]],
    ] as const) {
      const streams = [{ account: "APP", stream: "ORDERS", differences, backedUpAt: hoursAgo(age + 1) }];
      await scene.at(age, () => writeReport(scene.repository, "drill-restore", { streams }));
      await scene.at(age, () =>
        writeReport(scene.repository, "verification", { snapshots: 1, packs: 1, read: 1, damages: [] }),
      );
    }
    assert.deepEqual(await verdicts(50, 25), ["met", "met"]);
    assert.deepEqual(await verdicts(30, 8), ["missed", "met"]);
    assert.deepEqual(await verdicts(9), ["missed", "met"]);
    assert.equal((await report(9)).verdict, "missed");
  });

  it("a copy's lag is the longest time that a backup has waited", async (context) => {
    const { scene, backUp, promise, report } = await setUp(context);
    await promise(61, { copies: ["offsite", "idle"].map((name) => ({ name, place: name, withinMs: 24 * hourMs })) });
    const copy = await Repository.init(new MemoryStore(), undefined);
    for (const [age, copiedAt] of [[60, 59], [40], [20, 10], [5, 4]] as const) {
      const id = await backUp(age);
      if (copiedAt === undefined) continue;
      await copy.writeNote(`snapshots/${id}`, (await scene.repository.readNote(`snapshots/${id}`)) as object);
      await scene.at(copiedAt, () => copyHistory(scene.repository, copy, { name: "offsite" }));
    }
    const lags = async (since: number): Promise<unknown> =>
      (await report(since)).copies.map(({ name, maxLag, verdict }) => [name, maxLag && maxLag.ms / hourMs, verdict]);
    assert.deepEqual(await lags(58), [
      ["offsite", 30, "missed"],
      ["idle", undefined, "unknown"],
    ]);
    assert.deepEqual(await lags(9), [
      ["offsite", 1, "met"],
      ["idle", undefined, "unknown"],
    ]);
    assert.equal((await report(9)).verdict, "unknown");
  });
});
