import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { RelightError } from "../../../errors.ts";
import type { Change } from "./change-log.ts";
import { Jobs, type JobsOptions } from "./jobs.ts";

const about = { user: "ann", what: "Restore S", command: "relight restore" };
const order = (work = async () => "Restored.") => ({ ...about, steps: [], work });
const newJobs = (note: JobsOptions["note"]) => new Jobs({ note, signal: new AbortController().signal, onChange() {} });
const denied = new RelightError("STORE_DENIED", "denied");

describe("a job of the web UI", () => {
  it("starts after its audit record is stored, and excludes other jobs until it ends", async () => {
    const stored = Promise.withResolvers<void>();
    const result = Promise.withResolvers<string>();
    const records: Change[] = [];
    const jobs = newJobs((change) => stored.promise.then(() => void records.push(change)));
    const work = mock.fn(() => result.promise);
    const starting = jobs.begin(order(work));
    const rejected = assert.rejects(jobs.begin(order(work)), { code: "LOCKED", message: /starting/ });
    await turn();
    assert.equal(work.mock.callCount(), 0);
    stored.resolve();
    await rejected;
    const { id } = await starting;
    await assert.rejects(jobs.begin(order(work)), { code: "LOCKED", message: /running: Restore S/ });
    assert.equal(await Promise.race([jobs.end(), turn("still running")]), "still running");
    result.resolve("Restored.");
    await jobs.end();
    assert.deepEqual(records, [
      { id, ...about, state: "begun", text: "" },
      { id, ...about, state: "done", text: "Restored." },
    ]);
    assert.equal(work.mock.callCount(), 1);
  });

  it("does not run without an audit record, but succeeds if only its result cannot be recorded", async () => {
    let failingState = "begun";
    const jobs = newJobs(async ({ state }) => {
      if (state === failingState) throw denied;
    });
    const work = mock.fn(async () => "");
    await assert.rejects(jobs.begin(order(work)), denied);
    assert.equal(work.mock.callCount(), 0);
    failingState = "done";
    const { id } = await jobs.begin(order(work));
    await jobs.end();
    assert.equal(jobs.get(id).state, "done");
  });

  it("records its failure before the next job starts", async () => {
    const states: string[] = [];
    const jobs = newJobs(async ({ state }) => {
      if (state !== "begun") await turn().then(() => turn());
      states.push(state);
    });
    const { id } = await jobs.begin(order(() => Promise.reject(denied)));
    await turn();
    await jobs.begin(order());
    await jobs.end();
    assert.deepEqual(states, ["begun", "failed", "begun", "done"]);
    assert.deepEqual([jobs.get(id).state, jobs.get(id).text], ["failed", "denied"]);
  });
});
