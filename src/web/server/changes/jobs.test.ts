import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { RelightError } from "../../../errors.ts";
import type { HistoryRecord } from "../../../repository/history/history-record.ts";
import type { HistoryStore } from "../../../repository/history/operation.ts";
import { Jobs } from "./jobs.ts";

const about = { user: "ann", kind: "restore", what: "Restore S", command: "relight restore" } as const;
const order = (work = async () => "Restored.") => ({ ...about, steps: [], work });
const denied = new RelightError("STORE_DENIED", "denied");

function newJobs(write: (record: HistoryRecord) => Promise<unknown>): Jobs {
  const repository = { store: { now: async () => new Date() }, writeNote: (_: string, record: never) => write(record) };
  return new Jobs({
    repository: repository as unknown as HistoryStore,
    signal: new AbortController().signal,
    onChange() {},
  });
}

describe("a job of the web UI", () => {
  it("is recorded with its user, and excludes other jobs until it ends", async () => {
    const result = Promise.withResolvers<string>();
    const records: HistoryRecord[] = [];
    const jobs = newJobs(async (record) => records.push(record));
    const { id } = jobs.begin(order(() => result.promise));
    assert.throws(() => jobs.begin(order()), { code: "LOCKED", message: /running: Restore S/ });
    assert.equal(await Promise.race([jobs.end(), turn("still running")]), "still running");
    result.resolve("Restored.");
    await jobs.end();
    assert.deepEqual(
      records.map(({ operation, by, result, web }) => [operation, by?.via, by?.user, result, web?.text]),
      [
        [id, "web", "ann", "started", ""],
        [id, "web", "ann", "ok", "Restored."],
      ],
    );
  });

  it("does not wait for the audit log, and succeeds if that cannot be written", async () => {
    const write = Promise.withResolvers<void>();
    const jobs = newJobs(() => write.promise);
    const { id } = jobs.begin(order());
    await turn();
    assert.equal(jobs.get(id).state, "done");
    write.reject(denied);
    await jobs.end();
    assert.equal(jobs.get(id).state, "done");
  });

  it("records its failure", async () => {
    const records: HistoryRecord[] = [];
    const jobs = newJobs(async (record) => records.push(record));
    const { id } = jobs.begin(order(() => Promise.reject(denied)));
    await jobs.end();
    assert.deepEqual([records.at(-1)?.result, records.at(-1)?.error], ["failed", "STORE_DENIED"]);
    assert.deepEqual([jobs.get(id).state, jobs.get(id).text], ["failed", "denied"]);
  });
});
