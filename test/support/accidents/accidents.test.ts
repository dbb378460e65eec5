import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { LeaderContents } from "../ask-leader.ts";
import { testedCases } from "../tested-versions.ts";
import { type Evidence, judgeStream } from "./judge-round.ts";
import { planRound, type Round } from "./plan-round.ts";
import { playRounds, tellRound } from "./play-rounds.ts";

const purge: Round = {
  seed: 0,
  number: 1,
  setting: { version: "2.15", servers: 1 },
  accident: "purge",
  messages: 40,
  config: { storage: "file" },
  retries: true,
  controllerMs: undefined,
  witness: "none",
  command: "undo",
  workers: [{ name: "worker", filter: undefined, isPush: false, progress: 30, holdsEvery: 0, resumes: "end" }],
  kill: undefined,
  isRepeated: false,
};

describe("random accidents", () => {
  it("are the same for a seed, and 60 have each accident on each setting, once with a kill", () => {
    const rounds = Array.from({ length: 60 }, (_, index) => planRound(7, index + 1));
    assert.deepEqual(rounds[12], planRound(7, 13));
    const cases = rounds.map(({ setting, accident, kill }) => JSON.stringify([setting, accident, kill !== undefined]));
    assert.equal(new Set(cases).size, 60);
  });

  it("are judged by a reader that notices a missing, a doubled and a moved message", () => {
    const sent = ["a", "b"].map((text, at) => ({
      text,
      subject: "S",
      seq: at + 1,
      firstBegan: 2 * at,
      began: 2 * at,
      ended: 2 * at + 1,
      outcome: "acknowledged" as const,
    }));
    const times = { backupBegan: 10, accidentBegan: 11, accidentEnded: 12, undoEnded: 13, uncounted: [] };
    const evidence: Evidence = { round: purge, sent, workers: [], seen: [], ...times };
    const judged = (...texts: readonly string[]): string => {
      const messages = texts.map((text, at) => ({ seq: at + 1, subject: "S", time: "", data: btoa(text) }));
      return judgeStream(evidence, { info: { config: {}, state: {} }, messages } as unknown as LeaderContents).join();
    };
    assert.equal(judged("a", "b"), "");
    assert.match(judged("a"), /missing: b/);
    assert.match(judged("a", "b", "a"), /doubled: a/);
    assert.match(judged("b", "a"), /sequences changed.*sent after them/);
  });

  it("MG-20: are undone while publishers and consumers run, also after a kill", async () => {
    const queue: Round = {
      ...purge,
      number: 2,
      accident: "deletion",
      config: { storage: "file", retention: "workqueue" },
      workers: purge.workers.map((worker) => ({ ...worker, resumes: "undo" })),
      kill: { after: "open", requests: 0, isSent: true },
    };
    const killed: Round = { ...purge, kill: { after: "delete", requests: 0, isSent: true } };
    const appended: Round = {
      ...purge,
      number: 3,
      appends: true,
      kill: { after: "append", requests: 5, isSent: true },
    };
    for (const played of await playRounds(testedCases([killed], queue, appended)))
      assert.deepEqual([played.faults, played.wasKilled], [[], true], tellRound(played).join("\n"));
  });
});
