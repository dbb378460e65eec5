import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { purgeStream } from "../../test/support/stream-setup.ts";
import { mergeOf, UndoScene } from "../../test/support/undo-scene.ts";
import { findInRepository } from "../cluster/apply/find-in-repository.ts";
import { copySnapshots } from "../maintenance/copy/copy-snapshots.ts";
import { Repository } from "../repository/repository.ts";
import { forgetSnapshots } from "../repository/retention/forget.ts";
import { idsToHold } from "../repository/retention/holds.ts";
import { pruneRepository } from "../repository/retention/prune.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import { RestoreLog } from "../restore/job/restore-log.ts";
import { takeSafetySnapshot } from "../restore/journal/safety/safety-snapshot.ts";
import { type Moment, readChosenStates } from "./choose-state.ts";
import { findStreams } from "./select-streams.ts";
import { StreamReader } from "./stream-reader.ts";

describe("RP-97: a safety snapshot", () => {
  let story: RepositoryStory;
  let scenes = 0;

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
  });
  after(() => story[Symbol.asyncDispose]());

  const newRepository = (): Promise<Repository> => Repository.init(new MemoryStore(), undefined);

  /** A stream with a backup of 30 messages. Then it was created again, and has 2. */
  async function createdAgain(repository?: Repository): Promise<UndoScene> {
    const scene = new UndoScene(`S${++scenes}`, story.server.session, repository ?? (await newRepository()));
    await (await scene.create()).publish(30);
    await scene.backUp();
    await scene.createAgain();
    await scene.publish(2);
    return scene;
  }

  async function save({ repository, session, name }: UndoScene): Promise<string> {
    return (await takeSafetySnapshot(repository, session, [await session.api.streamInfo(name)], { tool: "test" })).id;
  }

  /** How many messages a restore would give. */
  async function count({ repository, name }: Pick<UndoScene, "repository" | "name">, moment: Partial<Moment> = {}) {
    const [state = assert.fail()] = await findStreams(repository, { snapshot: "latest", streams: [name], ...moment });
    return (await (await StreamReader.open(repository, state)).sequences()).count;
  }

  it("is not latest or a later time, but its id, its own time and a merge find it", async () => {
    const scene = await createdAgain();
    const { repository } = scene;
    const backup = await findSnapshot(repository, "latest");
    await save(scene);
    const id = await save(scene);
    const { time } = await findSnapshot(repository, id);
    const later = new Date(time.getTime() + 1_500);
    assert.deepEqual([await count(scene), await count(scene, { at: later })], [30, 30]);
    for (const moment of [{ snapshot: id }, { at: time }, { withSafety: true }, { at: later, withSafety: true }])
      assert.equal(await count(scene, moment), 2, JSON.stringify(moment));
    for (const wanted of ["latest", later.toISOString()])
      assert.deepEqual(await findSnapshot(repository, wanted), backup);
    const found = (await findInRepository(repository)).backups.map(({ backup }) => [backup.role, backup.messages]);
    assert.deepEqual(found, [
      ["single", 30],
      ["superseded", 2],
    ]);
  });

  it("is continued by the next backup, which is latest although nothing has changed", async () => {
    const scene = await createdAgain();
    await save(scene);
    const { results } = await story.backUp(scene.repository, { streams: [scene.name] });
    assert.deepEqual([results.map((one) => "how" in one && one.how), await count(scene)], [["unchanged"], 2]);
  });

  it("stays skipped when backups repeat its entry, also after forget, prune and copy", async () => {
    const scene = await createdAgain();
    const { repository, name } = scene;
    const backup = await findSnapshot(repository, "latest");
    await save(scene);
    await scene.session.api.deleteStream(name);
    const other = await createdAgain(repository);
    for (let run = 0; run < 6; run++) await story.backUp(repository, { streams: [name, other.name] }).catch(() => {});
    const { entry } = (await readChosenStates(repository, { snapshot: "latest" })).get(`$G/${name}`) ?? assert.fail();
    assert.deepEqual([entry.messages, entry.vanishedAt === null], [30, false]);
    assert.ok((await idsToHold(repository, "latest")).includes(backup.id));
    for (const chosen of [{ snapshots: ["latest"] }, { policy: { last: 1 } }]) {
      const copy = await newRepository();
      await copySnapshots(repository, copy, { ...chosen, tool: "test" });
      assert.equal(await count({ repository: copy, name }), 30, JSON.stringify(chosen));
    }
    await forgetSnapshots(repository, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
    assert.equal(await count(scene), 30);
  });

  it("does not let forget take the backup before it, also if nothing was lost", async () => {
    const scene = await createdAgain();
    await scene.backUp();
    await scene.publish(3);
    await save(scene);
    await forgetSnapshots(scene.repository, { last: 1 });
    assert.equal(await count(scene), 2);
  });

  it("gives no latest to a stream that has no backup", async () => {
    const scene = await new UndoScene("UNSAVED", story.server.session, await newRepository()).create();
    await scene.publish(3);
    const id = await save(scene);
    await assert.rejects(count(scene), { code: "SNAPSHOT_NOT_FOUND", hint: new RegExp(id) });
    await createdAgain(scene.repository);
    await assert.rejects(count(scene), { code: "STREAM_NOT_FOUND", message: /UNSAVED exists only in a safety backup/ });
    assert.deepEqual([await count(scene, { snapshot: id }), await count(scene, { withSafety: true })], [3, 3]);
  });

  it("is recognised if bd56c26f wrote it, although the next one repeats its entry without a mark", async () => {
    const first = await createdAgain();
    const { repository } = first;
    const second = await createdAgain(repository);
    for (const scene of [first, second]) await save(scene);
    for (const name of (await repository.snapshots()).slice(-2)) {
      const { streams, ...snapshot } = await repository.readSnapshot(name);
      await repository.deleting.delete(name.name);
      await repository.writeSnapshot({ ...snapshot, streams: streams.map((one) => ({ ...one, isSafety: undefined })) });
    }
    const reopened = await Repository.open(repository.store, {});
    for (const { name } of [first, second]) assert.equal(await count({ repository: reopened, name }), 30);
  });

  it("leaves a warning on latest after an undo without a backup, and a merge gets all messages back", async () => {
    const scene = await new UndoScene("UNDONE", story.server.session, await newRepository()).create();
    const texts = await scene.publish(30);
    await scene.backUp();
    await purgeStream(scene.nc, scene.name);
    texts.push(...(await scene.publish(4)));
    {
      // Without a tool name, the log takes no backup afterwards, as earlier releases did.
      await using log = new RestoreLog(scene.session, { repository: scene.repository });
      mergeOf(await scene.undo({ log }));
    }
    const warnings = async (): Promise<string> =>
      String((await readChosenStates(scene.repository, { snapshot: "latest" })).get("$G/UNDONE")?.warnings ?? "");
    assert.equal(await count(scene), 30);
    assert.match(await warnings(), /taken before the undo or merge at .* To include them, pass --if-exists merge/);
    await scene.session.api.deleteStream(scene.name);
    mergeOf(await scene.mergeLatest());
    assert.deepEqual(await scene.texts(), texts);
    await scene.backUp();
    assert.deepEqual([await count(scene), await warnings()], [34, ""]);
  });

  it("is not what is taken after keys were written", async () => {
    const scene = new UndoScene("KV_conf", story.server.session, await newRepository());
    await scene.create({ subjects: ["$KV.conf.>"], max_msgs_per_subject: 1 });
    const put = (key: string) => scene.nc.request(`$KV.conf.${key}`, key);
    await put("old");
    await scene.backUp();
    await purgeStream(scene.nc, scene.name);
    for (const key of ["new", "newer"]) await put(key);
    assert.equal((await scene.undo()).status, "restored");
    assert.equal(await count(scene), 3);
  });
});
