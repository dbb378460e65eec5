import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { RelightError } from "../../errors.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { systemClock } from "../../system/clock.ts";
import { dayMs, hourMs } from "../../time/duration.ts";
import { hashOf, type RunTarget, type Times } from "./run-place.ts";
import { RunRecord } from "./run-record.ts";
import type { StreamLine } from "./stream-line.ts";

const account: RunTarget = { server: { name: "n1", address: "127.0.0.1:4222", api: "$JS.API" }, account: "APP" };
const line = (state: StreamLine["state"]): StreamLine => ({ stream: "A", as: "A", state }) as StreamLine;
const denied = (): Promise<never> => Promise.reject(new RelightError("STORE_DENIED", "denied"));

interface Command {
  readonly host?: string;
  readonly typed?: string;
  readonly times?: Times;
  readonly target?: RunTarget;
  readonly laterMs?: number;
}

async function newScene(context: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "relight-record-"));
  context.after(() => rmSync(directory, { recursive: true }));
  const store = new DiskStore(join(directory, "repository"));
  const repository = await Repository.init(store, undefined);
  const open = ({ host = "first", typed = "2h", times = {}, target = account, laterMs = 0 }: Command = {}) =>
    RunRecord.open(
      { clock: { ...systemClock, now: () => Date.now() + laterMs } },
      {
        words: { keyWith: ({ at }) => at ?? typed, times },
        target: async () => target,
        repository,
        directory: join(directory, host),
      },
    );
  /** Begins a run that is interrupted. Returns whether the repository has it. */
  const interrupt = async (lines: readonly StreamLine[] = [], command: Command = {}): Promise<boolean> => {
    await using record = await open({ times: { at: "noon" }, ...command });
    record.times = { ...record.times, latestAt: "morning" };
    const isShared = await record.begin();
    record.add(lines);
    await record.end([new RelightError("CANCELLED", "cancelled")]);
    return isShared;
  };
  const count = async (command?: Command): Promise<number> => (await open(command)).earlier.length;
  return { directory, store, repository, open, interrupt, count };
}

describe("the record of a run", () => {
  it("lets another host continue with the same times, and leaves nothing when the run has ended", async (context) => {
    const { open, interrupt, store } = await newScene(context);
    assert.equal(await interrupt([line("finished")]), true);
    await using record = await open({ host: "second", times: { at: "evening" } });
    assert.equal(record.earlier[0]?.lines[0]?.state, "finished");
    record.resume(() => true);
    assert.deepEqual(record.times, { at: "noon", latestAt: "morning" });
    await record.begin();
    const [only, ...others] = (await open({ host: "third" })).earlier;
    assert.deepEqual([only?.head.since, others], [record.continues, []]);
    await record.end([new RelightError("STREAM_EXISTS", "in the way")]);
    assert.deepEqual(await store.list("restores/"), []);
  });

  it("is found by the command with the time in place of its word, and only for the same target", async (context) => {
    const { interrupt, count } = await newScene(context);
    await interrupt();
    assert.deepEqual([await count({ typed: "noon" }), await count({ typed: "3h" })], [1, 0]);
    assert.equal(await count({ target: { ...account, account: "OTHER" } }), 0);
    assert.equal(await count({ target: { ...account, server: { address: "other:4222", api: "$JS.API" } } }), 0);
    assert.equal(await count({ target: { site: ["n1"] } }), 0);
  });

  it("keeps a moment for an hour if nothing was finished, but not what latest meant", async (context) => {
    const { open, interrupt } = await newScene(context);
    await interrupt([line("creating")]);
    for (const [laterMs, at] of [
      [0, "noon"],
      [2 * hourMs, "evening"],
    ] as const) {
      const record = await open({ laterMs, times: { at: "evening" } });
      record.resume(() => false);
      assert.deepEqual([record.times, record.continues], [{ at }, undefined]);
    }
  });

  it("does not count after a day without a write", async (context) => {
    const { interrupt, count, store, directory } = await newScene(context);
    await interrupt();
    const then = new Date(Date.now() - 2 * dayMs);
    for (const { name } of await store.list("restores/")) utimesSync(join(directory, "repository", name), then, then);
    assert.equal(await count(), 0);
  });

  it("is on the host if the repository cannot be written, and is left to a process that still runs", async (context) => {
    const { interrupt, count, store, directory } = await newScene(context);
    context.mock.method(store, "put", denied);
    assert.equal(await interrupt(), false);
    assert.deepEqual([await count(), await count({ host: "second" })], [1, 0]);
    const path = join(directory, "first", readdirSync(join(directory, "first"))[0] ?? "");
    writeFileSync(path, readFileSync(path, "utf8").replace(/"pid":[^}]+/, `"pid":${process.ppid}`));
    assert.equal(await count(), 0);
  });

  for (const [why, remove] of [
    ["locks its objects", () => Promise.reject(new RelightError("DELETION_REFUSED", "locked"))],
    ["refuses to delete", denied],
  ] as const) {
    it(`RN-3: ends in a store that ${why}`, async (context) => {
      const { open, interrupt, count, store } = await newScene(context);
      context.mock.method(store, "delete", remove);
      await interrupt();
      await using record = await open();
      await record.begin();
      assert.equal(await count(), 1);
      await record.end([]);
      assert.equal(await count(), 0);
    });
  }

  it("ends the restore of a site that an earlier release has reported as begun", async (context) => {
    const { open, count, repository } = await newScene(context);
    const target = { site: ["east"] };
    await writeReport(repository, "site-restore", { command: hashOf("2h"), ...target, at: "noon", hasEnded: false });
    assert.equal(await count({ target: { site: ["west"] } }), 0);
    await using record = await open({ target });
    record.resume(() => true);
    assert.deepEqual(record.times, { at: "noon" });
    await record.end([]);
    assert.equal(await count({ target }), 0);
  });
});
