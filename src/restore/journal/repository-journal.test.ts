import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { FakeServer, permissionError, second, streamInfo } from "../../../test/support/swap-model/fake-server.ts";
import { TestClock } from "../../../test/support/test-clock.ts";
import { Repository } from "../../repository/repository.ts";
import { readMergeReports } from "../../repository/restores/merge-notes.ts";
import { OpenInBackups } from "../../repository/restores/open-in-backups.ts";
import { restorePrefix } from "../../repository/restores/restore-objects.ts";
import { recordRestore } from "../../repository/restores/restore-records.ts";
import { listProgress, ProgressWriter } from "./progress-objects.ts";
import { RepositoryJournal } from "./repository-journal.ts";
import type { SavedStream } from "./safety/saved-stream.ts";
import type { BegunSwap } from "./swap-journal.ts";

const swapOf = (name: string): BegunSwap => ({ config: { name }, backups: [] });
const savedAt = (seconds: number) =>
  ({ entry: { account: "APP", stream: "S", takenAt: second(seconds) } }) as SavedStream;

async function newScene() {
  const store = new MemoryStore();
  // Reports are named after the store's clock, and their order matters here.
  let time = Date.now();
  store.now = async () => {
    time += 1_000;
    return new Date(time);
  };
  const repository = await Repository.init(store, undefined);
  return {
    store,
    repository,
    open: (account = "APP") => RepositoryJournal.open(repository, new FakeServer({ account }).session),
    reports: async () =>
      (await readMergeReports(repository)).map(({ merges }) =>
        merges.map(({ account, stream }) => `${account}/${stream}`).join(),
      ),
    recordMerge: (account: string) =>
      recordRestore(repository, { account, stream: "S", action: "merge", after: {} } as never),
  };
}

describe("the journal in a repository", () => {
  it("SW-04: gives the next run of the same account every safety backup, oldest first", async () => {
    const { open } = await newScene();
    const journal = await open();
    await journal.noteSaved(swapOf("S"), savedAt(2));
    await journal.noteComplete(swapOf("S"), streamInfo());
    assert.equal((await (await open()).unfinished("S"))?.complete, second(100));
    await journal.noteSaved(swapOf("S"), savedAt(1));
    await journal.close();
    for (const reader of [journal, await open()]) {
      assert.deepEqual(reader.savedTimes("S"), [second(1), second(2)]);
      assert.equal((await reader.unfinished("S"))?.complete, undefined);
    }
    assert.equal(await (await open("APP2")).unfinished("S"), undefined);
  });

  it("fails if the note cannot be written", async () => {
    const { open, store } = await newScene();
    store.put = () => Promise.reject(permissionError());
    await assert.rejects((await open()).noteSaved(swapOf("S"), savedAt(1)), { code: "PERMISSION_DENIED" });
  });

  it("deletes a report only when all its merges have ended in this account", async () => {
    const { open, reports } = await newScene();
    await (await open("APP2")).begin([swapOf("S")]);
    const journal = await open();
    for (const names of [["S", "S2"], ["S"], ["AGAIN"]]) await journal.begin(names.map(swapOf));
    await journal.end("S");
    await journal.withdraw("AGAIN");
    await journal.begin([swapOf("AGAIN")]);
    await journal.close();
    assert.deepEqual(await reports(), ["APP2/S", "APP/S,APP/S2", "APP/AGAIN", "APP/AGAIN"]);
  });

  it("deletes the oldest report first, and stops at an error", async (t) => {
    const { open, reports, store } = await newScene();
    const journal = await open();
    for (const name of ["A", "B", "C"]) await journal.begin([swapOf(name)]).then(() => journal.end(name));
    t.mock.method(store, "delete").mock.mockImplementationOnce(() => Promise.reject(permissionError()), 1);
    await journal.close();
    assert.deepEqual(await reports(), ["APP/B", "APP/C"]);
  });

  it("deletes the report of another run only after a later restore in its account", async () => {
    const { open, reports, recordMerge } = await newScene();
    await recordMerge("APP");
    await (await open()).begin([swapOf("S")]);
    for (const [account, expected] of [
      ["APP2", ["APP/S"]],
      ["APP", []],
    ] as const) {
      await recordMerge(account);
      await (await open()).close();
      assert.deepEqual(await reports(), expected);
    }
  });

  it("keeps the report of a merge that was repaired by hand", async (t) => {
    const { open, reports, recordMerge } = await newScene();
    await recordMerge("APP");
    await (await open()).noteSaved(swapOf("S"), savedAt(1));
    await recordMerge("APP2");
    t.mock.method(OpenInBackups.prototype, "wasOpenAfter", async () => true);
    const journal = await open();
    await journal.close();
    assert.deepEqual([await journal.unfinished("S"), await reports()], [undefined, ["APP/S"]]);
  });

  it("SW-02: reports each write of another process once, for its stream and account", async () => {
    const { open, recordMerge } = await newScene();
    const journal = await open();
    const rival = await open();
    await journal.noteSaved(swapOf("S"), savedAt(1));
    await (await open("APP2")).begin([swapOf("S")]);
    await recordMerge("APP2");
    await rival.begin([swapOf("S2")]);
    assert.equal(await journal.hasNews("S"), false);
    await rival.noteSaved(swapOf("S"), savedAt(2));
    assert.deepEqual([await journal.hasNews("S"), await journal.hasNews("S")], [true, false]);
    assert.deepEqual(journal.savedTimes("S"), [second(1), second(2)]);
    await recordMerge("APP");
    assert.deepEqual([await journal.hasNews("S"), (await journal.unfinished("S"))?.isFinishedElsewhere], [true, true]);
    // The restore record must not end a note that is written after it.
    await journal.noteSaved(swapOf("S"), savedAt(3));
    assert.equal((await open()).savedTimes("S").length, 3);
  });
});

it("a progress writer deletes only its heartbeats, once a later object is stored", async (t) => {
  const { repository, store } = await newScene();
  const restore = `${restorePrefix}${"0".repeat(16)}-100000`;
  using writer = new ProgressWriter({ clock: new TestClock() }, repository, { restore, index: 0 });
  for (const note of [{ head: {} }, {}, { lines: [{}] }, { ready: [{}] }, {}]) {
    writer.add(note as never);
    await writer.flush();
  }
  t.mock.method(store, "put", () => Promise.reject(permissionError()));
  await assert.rejects(writer.flush(), { code: "PERMISSION_DENIED" });
  assert.deepEqual(
    (await listProgress(repository, restore, 0)).map(({ number }) => number),
    [1, 3, 4, 5],
  );
});
