import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { Repository } from "../repository.ts";
import { latestEntries } from "./latest-entries.ts";
import { snapshotId } from "./snapshot.ts";

it("reads the snapshots before the newest one only if their runs overlap with it", async () => {
  let reads = 0;
  const store = watchedStore(new MemoryStore(), ({ kind, name }, work) => {
    if (kind === "get" && name.startsWith("snapshots/")) reads++;
    return work();
  });
  const repository = await Repository.init(store, undefined);
  const beginMs = Date.now() - 1_000;
  const write = async (stream: string, startedMs: number, finishedMs: number): Promise<void> => {
    const [started, finished] = [new Date(beginMs + startedMs).toISOString(), new Date(beginMs + finishedMs)];
    const record = { pack: "a".repeat(32), offset: 0, length: 1 };
    const entry = { account: "A", stream, record, packs: [], messages: 1, lastSequence: 1, takenAt: started };
    await repository.writeSnapshot({
      id: snapshotId(finished),
      started,
      finished: finished.toISOString(),
      tool: "test",
      server: "",
      addedBytes: 0,
      unexpected: [],
      streams: [{ ...entry, vanishedAt: null }],
    });
  };
  const latest = async (): Promise<readonly unknown[]> => {
    reads = 0;
    return [[...(await latestEntries(repository)).keys()], reads];
  };
  await write("FIRST", 0, 10);
  await write("SECOND", 20, 30);
  assert.deepEqual(await latest(), [["A/SECOND"], 1]);
  await write("OVERLAPPING", 30, 40);
  assert.deepEqual(await latest(), [["A/SECOND", "A/OVERLAPPING"], 3]);
});
