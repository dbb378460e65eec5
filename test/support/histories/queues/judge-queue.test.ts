import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type JobRecord, judgeQueue, type PurgeRecord, type QueueObservation } from "./judge-queue.ts";

const repairAt = 30_000;
const alarm = { at: 12_000, text: "JOBS was purged", hasEnded: true };
const purge: PurgeRecord = {
  request: { filter: "JOBS.image.>" },
  answeredAt: 10_000,
  removed: 10,
  remaining: 90,
  wasAgentListening: true,
  backedUpSequence: 5,
  followedUntil: 0,
};
const unheard = { ...purge, wasAgentListening: false };
const askedForTime = { exitCode: 3, output: "relight undo JOBS --at 14:02" };

function job(kind: string, sequence: number, ...runTimes: readonly number[]): JobRecord {
  const runs = [runTimes.map((at) => ({ at, confirmedAt: at }))];
  return { id: sequence, subject: `JOBS.${kind}.usual`, sequence, sentAt: 1_000, storedAt: 1_000, runs };
}

const cases: readonly (readonly [title: string, Partial<QueueObservation>, violations: readonly string[]])[] = [
  [
    "accepts a restored job, and a lost one that no backup had",
    { jobs: [job("image", 5, 31_000), job("image", 6)] },
    [],
  ],
  ["reports a lost job of the backup", { jobs: [job("image", 5)] }, ["lost jobs"]],
  [
    "reports a lost job of the follower",
    { jobs: [job("image", 6)], purge: { ...purge, followedUntil: 5_000 } },
    ["lost jobs"],
  ],
  ["reports a lost job that was not purged", { jobs: [job("mail", 6)] }, ["lost jobs"]],
  ["reports a repeated survivor", { jobs: [job("mail", 1, 20_000, 31_000)] }, ["repeated jobs"]],
  [
    "accepts the repeat of a job that was finished right after the purge",
    { jobs: [job("mail", 1, 10_500, 31_000)] },
    [],
  ],
  ["reports a missing alarm", { alarm: undefined }, ["no alarm"]],
  ["reports a late alarm", { alarm: { ...alarm, at: 60_000 } }, ["no alarm"]],
  ["reports an alarm that stays", { alarm: { ...alarm, hasEnded: false } }, ["open alarm"]],
  ["reports an alarm about a small purge", { purge: { ...purge, removed: 9 } }, ["false alarm"]],
  ["reports a listed healthy queue", { purge: undefined, alarm: undefined, wasListed: true }, ["listed"]],
  ["accepts a request for a time after downtime", { purge: unheard, undo: askedForTime, jobs: [job("image", 1)] }, []],
  [
    "reports a partial undo after downtime",
    { purge: unheard, undo: { ...askedForTime, exitCode: 0 }, jobs: [job("image", 1), job("image", 2, 31_000)] },
    ["lost jobs"],
  ],
];

describe("the oracle of the queue histories", () => {
  for (const [title, changes, expected] of cases) {
    it(title, () => {
      const undo = { exitCode: 0, output: "" };
      const { violations } = judgeQueue({ jobs: [], purge, alarm, wasListed: false, repairAt, undo, ...changes });
      assert.deepEqual(
        violations.map(({ kind }) => kind),
        expected,
      );
    });
  }
});
