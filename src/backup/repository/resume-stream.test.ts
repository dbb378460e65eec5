import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { sketchEntry } from "../../../test/support/sketch-backup.ts";
import { Run } from "../../repository/runs/run.ts";
import type { RunProgress } from "../../repository/runs/run-progress.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { ProgressNotes } from "./progress-notes.ts";
import { resumeFull, resumeIncremental } from "./resume-stream.ts";
import type { StoreContext } from "./store-context.ts";

/** A backup up to sequence 11, a checkpoint that adds 12 in a second pack, and a stream that ends at 13. */
async function interruptBackup(scene: BackupScene) {
  const { server, repository } = scene;
  const backUpOneMore = async (): Promise<StreamRecord> => {
    server.publish("S", 1, "x".repeat(40_000));
    await scene.backUp();
    return await scene.record();
  };
  const backup = await backUpOneMore();
  const checkpoint = await backUpOneMore();
  server.publish("S", 1);
  const run = await Run.begin(repository);
  const now = (): string => new Date().toISOString();
  const progress = new ProgressNotes(run, {}, () => true);
  const inputs = (part: StreamRecord | undefined, fields: object = {}) => {
    run.findPart = (account, stream) => (account === "APP" && stream === "S" ? part : undefined);
    const context = {
      session: server.session,
      account: "APP",
      repository,
      run,
      progress,
      now,
      damaged: new Set(),
      ...fields,
    };
    return [context as unknown as StoreContext, { info: server.streamInfo("S"), takenAt: now() }] as const;
  };
  return { backup, checkpoint, inputs };
}

const withOtherMessages = (record: StreamRecord): StreamRecord => ({
  ...record,
  marks: record.marks.map(({ sequence }) => ({ sequence, mark: "other" })),
});

describe("a checkpoint", () => {
  it("is resumed if the server confirms it", async () => {
    using scene = await BackupScene.start();
    const { backup, checkpoint, inputs } = await interruptBackup(scene);
    const stored = { through: 13, added: { messages: 1 }, segments: checkpoint.segments };
    assert.partialDeepStrictEqual(await resumeIncremental(...inputs(checkpoint), backup), { kind: "stored", stored });
    assert.partialDeepStrictEqual(await resumeFull(...inputs(checkpoint), undefined), stored);
    assert.partialDeepStrictEqual(await resumeFull(...inputs(checkpoint), { ...backup, segments: [] }), stored);
  });

  it("is discarded if any of its packs is damaged or being repacked, or if it is of another stream", async () => {
    using scene = await BackupScene.start();
    const { backup, checkpoint, inputs } = await interruptBackup(scene);
    const assertDiscarded = async (...args: Parameters<typeof inputs>): Promise<void> => {
      assert.equal(await resumeIncremental(...inputs(...args), backup), undefined);
      assert.equal(await resumeFull(...inputs(...args), undefined), undefined);
    };
    const packs = new Set(checkpoint.segments.map(({ pack }) => pack));
    assert.equal(packs.size, 2);
    for (const pack of packs) {
      await assertDiscarded(checkpoint, { damaged: new Set([pack]) });
      await assertDiscarded(checkpoint, { leaving: { packs: new Set([pack]) } });
    }
    await assertDiscarded(undefined);
    await assertDiscarded({ ...checkpoint, created: new Date().toISOString() });
    await assertDiscarded(withOtherMessages(checkpoint));
  });

  it("must be ahead of the last backup, and neither hides nor continues a diverged one", async () => {
    using scene = await BackupScene.start();
    const { backup, checkpoint, inputs } = await interruptBackup(scene);
    assert.equal(await resumeIncremental(...inputs(checkpoint), checkpoint), undefined);
    assert.equal((await resumeIncremental(...inputs(checkpoint), withOtherMessages(backup)))?.kind, "diverged");
    assert.equal(await resumeFull(...inputs(checkpoint), backup), undefined);
  });
});

it("a checkpoint has no finished entry for a stream with a finding, or from unconfirmed servers", async () => {
  let saved: RunProgress | undefined;
  let isConfirmed = true;
  const run = {
    end: async (progress: Promise<RunProgress>) => {
      saved = await progress;
    },
  } as unknown as Run;
  const progress = new ProgressNotes(run, {}, () => isConfirmed);
  progress.stored(1024 * 1024);
  progress.finish(sketchEntry(), false);
  progress.finish(sketchEntry({ stream: "PURGED" }), true);
  isConfirmed = false;
  progress.finish(sketchEntry({ stream: "ELSEWHERE" }), false);
  await progress.end();
  assert.deepEqual(saved?.entries, [sketchEntry()]);
});

it("the next run reports a loss that an interrupted run has found", async () => {
  using scene = await BackupScene.start();
  scene.server.purge("S");
  scene.server.publish("S", 2, "x".repeat(600_000));
  // The reconnection comes after the stream is finished, so only its finding keeps it out of the checkpoint.
  const interruption = { onResult: () => scene.server.restart(), confirmSite: () => Promise.reject(new Error("stop")) };
  await assert.rejects(scene.backUp(interruption), /stop/);
  assert.deepEqual(await scene.backUp(), ["APP/S messages-lost"]);
});
