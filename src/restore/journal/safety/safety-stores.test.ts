import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../../test/support/memory-store.ts";
import { FakeServer, permissionError, streamInfo, withState } from "../../../../test/support/swap-model/fake-server.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { safetyName } from "../../../archive/safety-name.ts";
import { Repository } from "../../../repository/repository.ts";
import { readHolds } from "../../../repository/retention/holds.ts";
import { inDirectories } from "./in-directories.ts";
import { inRepository } from "./in-repository.ts";
import { SafetyBackups } from "./safety-backups.ts";
import { SafetyPlace } from "./safety-place.ts";
import type { SavedStream } from "./saved-stream.ts";

describe("a safety snapshot", () => {
  async function newScene() {
    const store = new MemoryStore();
    const repository = await Repository.init(store, undefined);
    const server = new FakeServer().put(
      withState(streamInfo(), { messages: 0, first_seq: 6 }),
      streamInfo({ name: "OTHER" }, 0),
    );
    const safety = new SafetyBackups([inRepository(server.session, { repository, tool: "test" })]);
    return { store, repository, server, safety };
  }

  it("must be held before its stream is deleted, even if the first attempt to hold it fails", async (t) => {
    const { store, repository, server, safety } = await newScene();
    await safety.saveAhead({}, [server.get("OTHER"), server.get()]);
    assert.deepEqual(await readHolds(repository), []);
    const put = t.mock.method(store, "put", () => Promise.reject(permissionError()));
    await assert.rejects(safety.save({}, server.get()), { code: "PERMISSION_DENIED" });
    put.mock.restore();
    const { place, entry, messages, streamLastSequence } = await safety.save({}, server.get());
    const [hold] = await readHolds(repository);
    assert.deepEqual([place, hold?.streams?.toSorted()], [{ snapshot: hold?.snapshot }, ["APP/OTHER", "APP/S"]]);
    assert.deepEqual([entry?.stream, messages, streamLastSequence], ["S", 0, 5]);
  });

  it("fails if one of its streams cannot be backed up", async () => {
    const { server, safety } = await newScene();
    server
      .put(withState(server.get(), { consumer_count: 1 }))
      .fail("CONSUMER.", permissionError())
      .fail("STREAM.INFO.S", permissionError());
    await assert.rejects(safety.saveAhead({}, [server.get("OTHER"), server.get()]), { code: "PERMISSION_DENIED" });
  });
});

it("discarding or releasing a safety directory leaves the other backups of its run", () =>
  inTemporaryDirectory(async (directory) => {
    const run = join(directory, safetyName("all", new Date(0)));
    for (const path of ["A/data", "AB/data", "EMPTY"]) mkdirSync(join(run, path), { recursive: true });
    const place = new SafetyPlace({});
    const store = inDirectories(new FakeServer().session, { tool: "test", place });
    await store.discard({ place: { directory: join(run, "A") } } as SavedStream);
    for (const name of ["AB", "EMPTY"]) await place.release(join(run, name));
    assert.deepEqual(readdirSync(run), ["AB"]);
  }));
