import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { permissionError, streamInfo, timedOut, withState } from "../../../../test/support/swap-model/fake-server.ts";
import { SafetyBackups, type SafetyRules, type SafetyStore } from "./safety-backups.ts";
import type { SavedStream } from "./saved-stream.ts";

const info = streamInfo();

/** Its backups are numbered from 1. */
function loggingStore(log: string[], errors: Error[] = []): SafetyStore {
  let count = 0;
  return {
    isIncremental: false,
    async save(_, live, { earlier }) {
      if (errors.length > 0) throw errors.shift();
      log.push(earlier ? `save after ${earlier.messages}` : "save");
      return live.map(() => ({ messages: ++count }) as SavedStream);
    },
    keep: async ({ messages }) => void log.push(`keep ${messages}`),
    discard: async ({ messages }) => void log.push(`discard ${messages}`),
  };
}

describe("safety backups", () => {
  it("reuse an early backup only for the same unchanged stream", async () => {
    const superseded = ["save after 2", "discard 2", "keep 3"];
    const cases = [
      [info, ["keep 2"]],
      [withState(info, { last_seq: 6 }), superseded],
      [withState(info, { messages: 4 }), superseded],
      [withState(info, { consumer_count: 1 }), superseded],
      [streamInfo({}, 5, 100.5), ["save", "keep 3"]],
      [streamInfo({ name: "SKIPPED" }), ["save", "keep 3"]],
    ] as const;
    for (const [current, expected] of cases) {
      const log: string[] = [];
      const safety = new SafetyBackups([loggingStore(log)], {
        isWorthSavingAhead: ({ config }) => config.name !== "SKIPPED",
      });
      await safety.saveAhead(
        {},
        ["SKIPPED", "OTHER", "S"].map((name) => streamInfo({ name })),
      );
      await safety.save({}, current);
      assert.deepEqual(log, ["save", ...expected]);
    }
  });

  it("take no early backup if no stream is worth it, and are incremental if their first store is", async () => {
    assert.deepEqual(await new SafetyBackups([], { isWorthSavingAhead: () => false }).saveAhead({}, [info]), []);
    assert.equal(new SafetyBackups([]).isIncremental, false);
    assert.equal(
      new SafetyBackups([{ ...loggingStore([]), isIncremental: true }, loggingStore([])]).isIncremental,
      true,
    );
  });

  it("never discard a backup that a journal may refer to, or whose successor failed", async () => {
    const log: string[] = [];
    const errors: Error[] = [];
    const safety = new SafetyBackups([loggingStore(log, errors)]);
    await safety.saveAhead({}, [info]);
    errors.push(timedOut());
    await assert.rejects(safety.save({}, streamInfo({}, 6)), { code: "TIMEOUT" });
    await safety.save({}, info);
    safety.outdate("S");
    await safety.save({}, info);
    safety.forget("S");
    await safety.save({}, info);
    assert.deepEqual(log, ["save", "keep 1", "save after 1", "keep 2", "save", "keep 3"]);
  });

  it("fall back to the next store only after an allowed error", async () => {
    const log: string[] = [];
    const rules: SafetyRules = { passesOver: ({ code }) => code === "TIMEOUT" };
    const failing = (error = timedOut()) => loggingStore([], [error]);
    const save = (stores: SafetyStore[], context = {}) => new SafetyBackups(stores, rules).save(context, info);
    await save([failing(), loggingStore(log)]);
    await assert.rejects(save([failing(permissionError()), loggingStore(log)]), { code: "PERMISSION_DENIED" });
    await assert.rejects(save([failing(), loggingStore(log)], { signal: AbortSignal.abort() }), { code: "CANCELLED" });
    await assert.rejects(new SafetyBackups([failing(), loggingStore(log)]).save({}, info), { code: "TIMEOUT" });
    await assert.rejects(save([failing(), failing()]), { code: "TIMEOUT" });
    await assert.rejects(save([]), { code: "INTERNAL" });
    assert.deepEqual(log, ["save", "keep 1"]);
  });
});
