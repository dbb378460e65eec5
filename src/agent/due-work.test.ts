import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type CopyReport,
  copyReport,
  noFacts,
  type Reported,
  type RepositoryFacts,
} from "../maintenance/overview/facts.ts";
import { overviewOf } from "../maintenance/overview/overview.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { readSettings } from "./configuration/settings.ts";
import { type DueWork, dueWork } from "./due-work.ts";

const settings = readSettings(
  "server: nats://127.0.0.1:4999\nrepository: /backups\ncopies: {near: {repository: /a, every: 1h}, far: {repository: /b}}\n",
  "/relight.yaml",
);
const accounts = [
  { label: "context app", name: "APP" },
  { label: "context new", name: null },
];
const now = new Date("2026-12-18T10:00:00Z");
const before = (minutes: number): string => new Date(now.getTime() - minutes * 60_000).toISOString();

const entry = (stream: string, minutes: number): StreamEntry => ({
  account: "APP",
  stream,
  record: { pack: "", offset: 0, length: 0 },
  packs: [],
  messages: 1,
  lastSequence: 1,
  takenAt: before(minutes),
  vanishedAt: null,
});

function due(streams: readonly StreamEntry[], more: Partial<RepositoryFacts> = {}): DueWork {
  const targets = { at: before(0), content: { ...settings.targets, accounts } };
  const facts = { ...noFacts, streams, newest: { targets }, ...more };
  return dueWork(settings, accounts, facts, overviewOf(facts, now));
}

describe("the work that is due", () => {
  it("is a backup of each account that has none, and nothing else before there is one", () => {
    assert.deepEqual(due([]), {
      backups: ["context app", "context new"],
      verification: false,
      retention: false,
      drills: [],
      copies: [],
    });
  });

  it("is no retention if the configuration turns it off", () => {
    const disabled = readSettings("server: nats://127.0.0.1:4999\nrepository: /b\nretention: false", "/relight.yaml");
    const facts = { ...noFacts, streams: [entry("ORDERS", 1)] };
    assert.equal(dueWork(settings, accounts, facts, overviewOf(facts, now)).retention, true);
    assert.equal(dueWork(disabled, accounts, facts, overviewOf(facts, now)).retention, false);
  });

  it("is a backup of accounts whose last one is old or failed long ago", () => {
    assert.deepEqual(due([entry("ORDERS", 1)]).backups, ["context new"]);
    assert.deepEqual(due([entry("ORDERS", 9)]).backups, ["context app", "context new"]);
    const failure = { account: "context new", stream: "*", code: "failed", text: "", at: before(1) } as const;
    assert.deepEqual(due([entry("ORDERS", 1)], { unexpected: [failure] }).backups, []);
  });

  it("is a backup of the account, even if a person has just backed up one of its streams", () => {
    assert.ok(due([entry("ORDERS", 0), entry("LOGS", 9)]).backups.includes("context app"));
  });

  it("is one backup and a verification if the last ones are dated in the future", () => {
    const streams = [entry("ORDERS", -600)];
    const targets = { at: before(0), content: { ...settings.targets, accounts } };
    const content = { snapshots: 1, packs: 1, read: 0, messages: 0, damages: [] };
    const newest = { targets, verification: { at: before(-600), content } };
    const { backups, verification } = due(streams, { newest });
    assert.deepEqual([backups, verification], [["context app", "context new"], true]);
    const facts = { ...noFacts, streams, newest };
    const tried = accounts.map((account) => ({ ...account, triedAt: before(1) }));
    assert.deepEqual(dueWork(settings, tried, facts, overviewOf(facts, now)).backups, []);
  });

  it("is no backup right after one that stored nothing", () => {
    const tried = accounts.map((account) => ({ ...account, triedAt: before(1) }));
    assert.deepEqual(dueWork(settings, tried, noFacts, overviewOf(noFacts, now)).backups, []);
  });

  it("is no drill that did not end, until a growing pause has passed, and then only of that stream", () => {
    const targets = { at: before(0), content: { ...settings.targets, accounts } };
    const drillsOf = (names: readonly string[], minutes: number, count: number): readonly string[] => {
      const attempts = ["APP/A", "APP/B"].map((stream) => ({ stream, at: before(minutes), count }));
      const newest = { targets, "drill-attempts": { at: before(minutes), content: { attempts } } };
      return due(
        names.map((name) => entry(name, 1)),
        { newest },
      ).drills;
    };
    assert.deepEqual(drillsOf(["A", "B", "C"], 61, 1), ["APP/C"]);
    assert.deepEqual(drillsOf(["A", "B"], 59, 1), []);
    assert.equal(drillsOf(["A", "B"], 61, 1).length, 1);
    assert.deepEqual(drillsOf(["A", "B"], 200, 2), []);
  });

  it("is a drill of the latest backup, an hour after a drill of an old one", () => {
    const dueAfter = (minutes: number, backupMinutes: number): readonly string[] => {
      const backup = { at: before(backupMinutes), ageMs: (backupMinutes - minutes) * 60_000 };
      const proven = { at: before(minutes), backup, messages: 20, restoreMs: 1 };
      const drills = new Map([["APP/FILES", { lastAt: proven.at, hasFailed: false, proven }]]);
      return due([entry("FILES", 1)], { drills }).drills;
    };
    const old = 24 * 24 * 60;
    assert.deepEqual([dueAfter(61, old), dueAfter(59, old), dueAfter(61, 70)], [["APP/FILES"], [], []]);
  });

  it("is an early drill of a stream that has grown tenfold", () => {
    const proven = { at: before(90), messages: 20, restoreMs: 1 };
    const drills = new Map([["APP/FILES", { lastAt: before(90), hasFailed: false, proven }]]);
    assert.deepEqual(due([{ ...entry("FILES", 1), messages: 200 }], { drills }).drills, []);
    assert.deepEqual(due([{ ...entry("FILES", 1), messages: 201 }], { drills }).drills, ["APP/FILES"]);
  });

  it("is a few drills a week for many streams, not one for each", () => {
    const streams = Array.from({ length: 100 }, (_, index) => entry(`S${index}`, 1));
    const done = (lastAt: string) => ({ lastAt, hasFailed: false, proven: null });
    const drills = new Map(streams.map(({ stream }) => [`APP/${stream}`, done(before(0))]));
    const targets = { at: before(0), content: { ...settings.targets, accounts } };
    const facts = { ...noFacts, streams, drills, newest: { targets } };
    for (let hour = 0; hour < 14 * 24; hour += 2) {
      const overview = overviewOf(facts, new Date(before(-60 * hour)));
      for (const key of dueWork(settings, accounts, facts, overview).drills) drills.set(key, done(overview.at));
    }
    const moments = new Set([...drills.values()].map(({ lastAt }) => lastAt));
    assert.ok(moments.size > 10 && moments.size <= 28, `${moments.size} drills`);
  });

  it("is a copy to each repository whose last one succeeded long ago", () => {
    const copy = (place: string, minutes: number, more: Partial<CopyReport> = {}): Reported<CopyReport> => ({
      at: before(0),
      content: { ...copyReport({}, { name: "", place }), doneAt: before(minutes), ...more },
    });
    const copies = (newest: Partial<RepositoryFacts["newest"]>): readonly string[] => {
      const targets = { at: before(0), content: { ...settings.targets, accounts } };
      return due([entry("ORDERS", 1)], { newest: { targets, ...newest } }).copies;
    };
    assert.deepEqual(copies({}), ["near", "far"]);
    assert.deepEqual(copies({ "copy-near": copy("/a", 10), "copy-far": copy("/b", 600) }), []);
    assert.deepEqual(copies({ "copy-near": copy("/a", 10), "copy-far": copy("/other", 600) }), ["far"]);
    assert.deepEqual(copies({ "copy-near": copy("/a", 120), "copy-far": copy("/b", 600) }), ["near"]);
    const byHand = copy("/a", 10, { agentDoneAt: before(120) });
    assert.deepEqual(copies({ "copy-near": byHand, "copy-far": copy("/b", 600) }), ["near"]);
    const failed = copy("/b", 3_000, { failure: { text: "", hint: "" } });
    assert.deepEqual(copies({ "copy-near": copy("/a", 10), "copy-far": failed }), ["far"]);
  });

  it("is a drill of those streams that had none for longest, some at a time", () => {
    const streams = Array.from({ length: 120 }, (_, index) => entry(`S${index}`, 1));
    const drill = (minutes: number) => ({ lastAt: before(minutes), hasFailed: false, proven: null });
    const drills = new Map(streams.map(({ stream }, index) => [`APP/${stream}`, drill(30 * 24 * 60 - index)]));
    const { drills: first } = due(streams, { drills });
    assert.deepEqual([first.length, first[0], first.at(-1)], [50, "APP/S0", "APP/S49"]);
    drills.delete("APP/S100");
    assert.equal(due(streams, { drills }).drills[0], "APP/S100");
  });
});
