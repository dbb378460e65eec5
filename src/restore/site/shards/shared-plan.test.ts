import assert from "node:assert/strict";
import { mkdtempSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { Repository } from "../../../repository/repository.ts";
import { pruneRepository } from "../../../repository/retention/prune.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import type { StreamState } from "../../../source/choose-state.ts";
import { dayMs, hourMs } from "../../../time/duration.ts";
import { type JoinOptions, RestoreShard } from "./restore-shard.ts";

/** A repository, and servers that are only a set of names. The facts of a plan count how many were made. */
async function newScene(context: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "relight-plan-"));
  context.after(() => rmSync(directory, { recursive: true }));
  const repository = await Repository.init(new DiskStore(directory), undefined);
  const streams = ["A", "B", "C"].map((key) => ({ key, bytes: 1, origins: [], state: {} as StreamState }));
  const onServers = new Set<string>();
  let plans = 0;
  const joinAs = (index: number, more: Partial<JoinOptions<number>> = {}): Promise<RestoreShard<number>> =>
    RestoreShard.join({}, repository, {
      shard: { index, count: 3 },
      words: [],
      site: ["prod"],
      keepsTogether: false,
      inherits: false,
      waitMs: 0,
      select: async () => ({ streams, facts: ++plans }),
      findStream: async ({ name }) => (onServers.has(name) ? ({ created: "then" } as StreamInfo) : undefined),
      ...more,
    });
  /** Runs a shard, and returns the number of its plan. */
  const run = async (
    index: number,
    { restores = true, ...more }: Partial<JoinOptions<number>> & { restores?: boolean } = {},
  ) => {
    await using shard = await joinAs(index, more);
    for (const { key } of restores ? shard.part : []) {
      onServers.add(key);
      shard.ready({ key, onServer: { name: key, created: "then" } });
    }
    await shard.end([]);
    return shard.plan.facts;
  };
  const pause = async (ms: number): Promise<void> => {
    for (const { name, modified } of await repository.store.list("restores/"))
      utimesSync(join(directory, name), modified, new Date(Number(modified) - ms));
  };
  return { repository, onServers, joinAs, run, pause };
}

describe("the plan that shards share", () => {
  it("SH-10: lasts through a pause, for a day, or for an hour if nothing is done", async (context) => {
    const { run, pause, joinAs } = await newScene(context);
    await (await joinAs(0))[Symbol.asyncDispose]();
    await pause(2 * hourMs);
    assert.equal(await run(1, { restores: false }), 2);
    await pause(20 * hourMs);
    assert.equal(await run(2), 2);
    await pause(2 * dayMs);
    assert.equal(await run(0), 3);
  });

  it("SH-11: is not shared with other servers, and an id outlasts everything but a week's prune", async (context) => {
    const { run, pause, onServers, repository } = await newScene(context);
    assert.deepEqual([await run(0), await run(0, { site: ["test"] }), await run(1)], [1, 2, 1]);
    assert.equal(await run(0, { id: "job" }), 3);
    onServers.clear();
    await pause(8 * dayMs);
    assert.equal(await run(1, { id: "job", site: ["test"] }), 3);
    await pruneRepository(repository, { graceMs: 0 });
    assert.equal((await repository.store.list("restores/")).filter(({ name }) => name.endsWith("-plan")).length, 1);
  });

  it("SH-10: a shard that the others have left behind does not succeed", async (context) => {
    const { run, joinAs, onServers } = await newScene(context);
    await run(0);
    await using slow = await joinAs(1);
    onServers.clear();
    assert.equal(await run(2), 2);
    await assert.rejects(slow.end([]), { code: "LOCKED" });
  });

  it("says how to go on if it is damaged", async (context) => {
    const { run, repository } = await newScene(context);
    await run(0);
    const { name } =
      (await repository.store.list("restores/")).find((one) => one.name.endsWith("-plan")) ?? assert.fail();
    await repository.store.delete(name);
    await repository.store.put(name, new Uint8Array(9));
    await assert.rejects(run(1), { code: "REPOSITORY_DAMAGED", hint: /--restore-id/ });
    assert.equal(await run(1, { id: "again" }), 2);
  });

  it("is not given up for a stream that does not answer", async (context) => {
    const { run } = await newScene(context);
    await run(0);
    await assert.rejects(run(1, { findStream: () => Promise.reject(new Error("no leader")) }), /no leader/);
    assert.equal(await run(1), 1);
  });
});
