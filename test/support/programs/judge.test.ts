import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Evidence, type Job, judge, type Run } from "./judge.ts";

const job = (name: string, at: number): Job => ({ name, sentAt: at, acceptedAt: at + 1 });
const runs = (at: number, ...names: string[]): Run[] => names.map((name) => ({ name, at }));

/** The backup is at 20, the accident at 40, and the operator works from 60 to 80. */
const well: Evidence = {
  jobs: [job("saved", 10), job("unsaved", 30), job("later", 50), job("fresh", 90)],
  runs: [...runs(55, "saved", "unsaved", "later"), ...runs(95, "fresh")],
  backedUpAt: 20,
  changedAt: 60,
  recoveredAt: 80,
  gaps: [],
  announcedRepeats: 0,
  alarms: ["JOBS has lost data"],
  expected: "a loss",
  openAlarms: [],
};
const faultsWith = (changes: Partial<Evidence>): string => judge({ ...well, ...changes }).faults.join("\n");
const without = (name: string): Partial<Evidence> => ({ runs: well.runs.filter((run) => run.name !== name) });

describe("the judge of real programs", () => {
  it("accepts a recovery after which every job was done once", () => {
    assert.deepEqual(judge(well), { faults: [], excused: 0, repeats: 0 });
  });

  it("excuses a lost job only inside a gap that Relight has reported", () => {
    const gaps = [{ from: 20, until: 40, messages: 1 }];
    assert.match(faultsWith(without("unsaved")), /^1 of 4 jobs were not done \(unsaved\); 0 of them/);
    assert.deepEqual(judge({ ...well, ...without("unsaved"), gaps }), { faults: [], excused: 1, repeats: 0 });
    assert.match(faultsWith({ ...without("later"), gaps }), /not done \(later\)/);
  });

  it("fails if more jobs are lost than Relight has counted", () => {
    const gaps = [{ from: 20, until: 55, messages: 1 }];
    assert.equal(faultsWith({ runs: runs(95, "saved", "fresh"), gaps }), "2 jobs are lost, and the result said 1");
  });

  it("lets no gap excuse a job that the backup has, or that came after the recovery", () => {
    const gaps = [{ from: 0, until: 100, messages: Infinity }];
    assert.match(faultsWith({ ...without("saved"), gaps }), /not done \(saved\); 1 of them are in the backup/);
    assert.match(faultsWith({ ...without("fresh"), gaps }), /not done \(fresh\)/);
  });

  it("allows as many repeats as the plan said, and ignores those from before the operator came", () => {
    const repeated = { runs: [...well.runs, ...runs(96, "saved", "later")] };
    assert.match(faultsWith({ ...repeated, announcedRepeats: 1 }), /^2 jobs were done again .* the plan said 1$/);
    assert.equal(faultsWith({ ...repeated, announcedRepeats: 2 }), "");
    assert.equal(faultsWith({ runs: [...runs(15, "saved"), ...well.runs] }), "");
  });

  it("fails a worker that hangs, and a producer that is refused", () => {
    assert.match(faultsWith(without("fresh")), /^none of the 1 jobs that came after the recovery was done/);
    assert.equal(faultsWith({ jobs: well.jobs.slice(0, 3) }), "no job was accepted after the recovery");
  });

  it("fails an accident for which Relight prints no command", () => {
    const silence = { changedAt: undefined, alarms: [] };
    assert.equal(faultsWith({ ...silence, expected: "a command" }), "Relight has printed no command");
    assert.equal(faultsWith({ ...silence, expected: "nothing" }), "");
  });

  it("fails an alarm after an ordinary event, and one that stays open", () => {
    assert.equal(faultsWith({ expected: "nothing" }), "false alarm: JOBS has lost data");
    assert.equal(faultsWith({ openAlarms: well.alarms }), "still open: JOBS has lost data");
  });
});
